import { readDamageLog } from "../reports/damage-log.ts";
import { listReports, type ReportName, readIntactReport } from "../reports/reports.ts";
import type { Catalogue } from "../snapshots/catalogue.ts";
import { parseShard, realShard, type Shard } from "../snapshots/shard.ts";
import { newestCover } from "../snapshots/shard-cover.ts";
import type { Lifecycle } from "../store/lifecycle.ts";
import type { AcceptedDamage } from "./accept-damage.ts";
import type { Damage, Unavailable } from "./findings.ts";

export interface VerifiedRepository {
  readonly snapshots: number;
  readonly packs: number;
  /** Packs whose messages were read. */
  readonly read: number;
  readonly messages: number;
  readonly damages: readonly Damage[];
  /** Damage that a person has accepted. It is not among `damages`. Older reports lack this. */
  readonly accepted?: readonly AcceptedDamage[];
  /** Objects that are archived, or that the store refuses to give out. Older reports lack this. */
  readonly unavailable?: readonly Unavailable[];
  /** Only of a bucket. Older reports lack this. */
  readonly lifecycle?: Lifecycle | undefined;
}

/** The kind of a verification's report. */
export function verificationKind(shard?: Shard): string {
  const own = realShard(shard);
  return own ? `verification-${own.index}-of-${own.count}` : "verification";
}

/**
 * Packs that a command has failed to read, or that the last verification found damaged or could not get. A refusal of
 * this user does not count, because new packs would be refused too.
 */
export async function damagedPacks(
  repository: Catalogue,
  listed?: readonly ReportName[],
  shard?: Shard,
): Promise<ReadonlySet<string>> {
  const reports = listed ?? (await listReports(repository));
  const { damages = [], accepted = [], unavailable = [] } = (await lastVerification(repository, reports, shard)) ?? {};
  const objects = [
    ...(await readDamageLog(repository, reports)).packs,
    ...[...damages, ...accepted].map(({ object }) => object),
    ...unavailable.flatMap(({ code, objects }) => (code === "STORE_DENIED" ? [] : objects)),
  ];
  return new Set(objects.map((object) => object.replace(/^packs\//, "")));
}

/** The reports that have the last verification of each stream, or of a shard's. Oldest first. Pure. */
export function lastVerificationReports(reports: readonly ReportName[], shard?: Shard): readonly ReportName[] {
  const all = reports.flatMap((report) => {
    const [kind, index, count] = /^verification(?:-(\d+)-of-(\d+))?$/.exec(report.kind) ?? [];
    return kind ? [{ report, shard: parseShard(`${index}/${count}`) }] : [];
  });
  return newestCover(all, shard).items.map(({ report }) => report);
}

/** The last verification, or the sum of the last ones of all shards. Throws the store's errors. */
export async function lastVerification(
  repository: Catalogue,
  listed?: readonly ReportName[],
  shard?: Shard,
): Promise<VerifiedRepository | undefined> {
  const names = lastVerificationReports(listed ?? (await listReports(repository)), shard);
  const read = await Promise.all(names.map((name) => readIntactReport<VerifiedRepository>(repository, name)));
  return sumOfVerifications(read.filter((one) => one !== undefined));
}

/** What several shards share counts once for each, but is named only once as damaged. Pure. */
export function sumOfVerifications(parts: readonly VerifiedRepository[]): VerifiedRepository | undefined {
  if (parts.length <= 1) return parts[0];
  const sum = (field: "snapshots" | "packs" | "read" | "messages"): number =>
    parts.reduce((total, part) => total + part[field], 0);
  return {
    snapshots: sum("snapshots"),
    packs: sum("packs"),
    read: sum("read"),
    messages: sum("messages"),
    damages: [...new Map(parts.flatMap(({ damages }) => damages).map((one) => [one.object, one])).values()],
    accepted: parts.flatMap(({ accepted = [] }) => accepted),
    unavailable: parts.flatMap(({ unavailable = [] }) => unavailable),
    lifecycle: parts.findLast(({ lifecycle }) => lifecycle)?.lifecycle,
  };
}
