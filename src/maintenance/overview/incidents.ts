import { createHash } from "node:crypto";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { Unexpected } from "../../repository/snapshots/snapshot.ts";
import type { AlarmCode } from "./alarm.ts";

export interface FoundLoss extends Pick<Unexpected, "account" | "stream"> {
  readonly code: AlarmCode;
  /** When a backup found it; RFC 3339. */
  readonly at: string;
}

/** Losses that have one cause, as far as their kind and their time tell. */
export interface Incident {
  /** It holds the kind, the times and the account. So it still means the rest after some of its losses have ended. */
  readonly id: string;
  /** `tail`: a restore has left their history out. `mixed`: some streams are gone, and others were purged. */
  readonly kind: "gone" | "purged" | "mixed" | "tail";
  readonly streams: number;
}

/** What a lost disk does to a stream. A purge is none of these. */
const ofWholeStreams: readonly string[] = ["vanished", "created-anew", "went-back"] satisfies Unexpected["code"][];

function kindOf({ code }: FoundLoss): Exclude<Incident["kind"], "mixed"> {
  if (code === "tail") return code;
  return ofWholeStreams.includes(code) ? "gone" : "purged";
}

/** A few purges that are minutes apart may well have nothing to do with each other. */
const fewestStreams = { gone: 2, purged: 4, tail: 2 };

/** Shards and accounts are backed up at different moments, so they find one accident at different times. */
const togetherMs = 15 * 60_000;

const markOf = ({ account }: FoundLoss): string => createHash("sha256").update(account).digest("hex").slice(0, 6);

/** Losses of any kind that an agent finds this close together are one accident, such as a test run against production. */
const burstMs = 60_000;

export interface IncidentScope {
  /** One restore can take several accounts. */
  readonly isWholeSite: boolean;
  /** Without an agent, backups may be a day apart, so it means little that one of them has found two losses. */
  readonly hasAgent: boolean;
}

/** The incident of each loss that has one. Pure. */
export function incidentsOf<Loss extends FoundLoss>(
  losses: readonly Loss[],
  { isWholeSite, hasAgent }: IncidentScope,
): ReadonlyMap<Loss, Incident> {
  const sorted = losses.toSorted(byTime);
  const scopes = Map.groupBy(sorted, (loss) => `${kindOf(loss) === "tail"} ${isWholeSite ? "" : loss.account}`);
  const groups = [...scopes.values()].flatMap((ofScope) => {
    const alike = [...Map.groupBy(ofScope, kindOf).values()]
      .flatMap(byMoment)
      .flatMap((group) => (isEnough(group) ? [group] : group.map((loss) => [loss])));
    return hasAgent ? joinBursts(alike) : alike;
  });
  return new Map(
    groups.flatMap((group) => {
      const first = group[0] as Loss;
      const last = group.at(-1) as Loss;
      const kind = group.every((loss) => kindOf(loss) === kindOf(first)) ? kindOf(first) : "mixed";
      const streams = countStreams(group);
      const from = Date.parse(first.at);
      const times = [from, Date.parse(last.at) - from].map((ms) => ms.toString(36));
      const id = [kind, ...times, isWholeSite ? "all" : markOf(first)].join("-");
      return streams < 2 ? [] : group.map((loss) => [loss, { id, kind, streams }] as const);
    }),
  );
}

const byTime = (a: FoundLoss, b: FoundLoss): number => a.at.localeCompare(b.at);
const countStreams = (losses: readonly FoundLoss[]): number => new Set(losses.map(keyOf)).size;
const isEnough = (alike: readonly FoundLoss[]): boolean =>
  countStreams(alike) >= fewestStreams[kindOf(alike[0] as FoundLoss)];

/** Groups that overlap are joined too, because an id means all losses of its period. Each group is sorted by time. */
function joinBursts<Loss extends FoundLoss>(groups: readonly (readonly Loss[])[]): readonly (readonly Loss[])[] {
  const bursts: (readonly Loss[])[][] = [];
  let end = Number.NEGATIVE_INFINITY;
  for (const group of groups.toSorted((a, b) => byTime(a[0] as Loss, b[0] as Loss))) {
    if (Date.parse((group[0] as Loss).at) > end + burstMs) bursts.push([]);
    bursts.at(-1)?.push(group);
    end = Math.max(end, Date.parse((group.at(-1) as Loss).at));
  }
  return bursts.map((burst) => burst.flat().sort(byTime));
}

/** Pure. */
export function belongsTo(incident: string, loss: FoundLoss): boolean {
  const [kind, from = "", span = "", accounts] = incident.split("-");
  const laterMs = Date.parse(loss.at) - Number.parseInt(from, 36);
  const isThen = laterMs >= 0 && laterMs <= Number.parseInt(span, 36);
  const isOfKind = kind === "mixed" ? kindOf(loss) !== "tail" : kind === kindOf(loss);
  return isThen && isOfKind && (accounts === "all" || accounts === markOf(loss));
}

function byMoment<Loss extends FoundLoss>(sorted: readonly Loss[]): readonly (readonly Loss[])[] {
  const groups: Loss[][] = [];
  let end = Number.NEGATIVE_INFINITY;
  for (const loss of sorted) {
    if (Date.parse(loss.at) > end) {
      groups.push([]);
      end = Date.parse(loss.at) + togetherMs;
    }
    groups.at(-1)?.push(loss);
  }
  return groups;
}
