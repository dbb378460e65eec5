import { defaultCompareWithinMs } from "../../backup/repository/comparison-slice.ts";
import { RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import type { Repository } from "../../repository/repository.ts";
import type { BackupHistories } from "../../repository/retention/backup-histories.ts";
import { keepLatest, publishEarlier } from "../../repository/retention/keep-latest.ts";
import type { ForgetPolicy } from "../../repository/retention/policy.ts";
import { Run } from "../../repository/runs/run.ts";
import { isArchived } from "../../repository/runs/usable-packs.ts";
import { copySiteRecords } from "../../repository/sites/site-upkeep.ts";
import type { SnapshotName } from "../../repository/snapshots/catalogue.ts";
import { findSnapshots } from "../../repository/snapshots/find-snapshots.ts";
import { isDamage, mergeEntries, readableSnapshots } from "../../repository/snapshots/latest-entries.ts";
import { SegmentSieve } from "../../repository/snapshots/segment-sieve.ts";
import { newestCover } from "../../repository/snapshots/shard-cover.ts";
import type { Snapshot } from "../../repository/snapshots/snapshot.ts";
import { lastVerification } from "../../repository/verify/verification-reports.ts";
import type { Context } from "../../system/context.ts";
import { CopiedPieces } from "./copied-pieces.ts";
import { copyLog } from "./copy-log.ts";
import { copyReleases } from "./copy-releases.ts";
import { repackCopy, repackTurns } from "./repack-copy.ts";
import { copyPieces, planSnapshotCopy, type SnapshotCopyPlan } from "./snapshot-copy.ts";
import { findWantedBackups } from "./wanted-backups.ts";

export interface CopyOptions extends Context {
  /** Ids or unique parts of them, or "latest". Default: all. */
  readonly snapshots?: readonly string[] | undefined;
  /** Skip the backups that this policy would remove at once. */
  readonly policy?: ForgetPolicy | undefined;
  /** Kept by a caller that copies often with a policy, so that each copy reads only the new snapshots. */
  readonly histories?: BackupHistories | undefined;
  /** The snapshots are no part of the site's history, so `latest` stays as it is. */
  readonly areSetAside?: boolean | undefined;
  readonly tool: string;
  readonly dryRun?: boolean | undefined;
  /** Write a checkpoint after this many bytes, so that a killed copy can resume. */
  readonly noteAfterBytes?: number | undefined;
  readonly onBytes?:
    | ((progress: { readonly id: string; readonly done: number; readonly total: number }) => void)
    | undefined;
  readonly onResult?: ((result: CopiedSnapshot) => void) | undefined;
}

export type CopiedSnapshot =
  | { readonly id: string; readonly status: "copied" | "planned"; readonly streams: number; readonly bytes: number }
  /** The snapshot needs an object that is damaged or missing in the source. */
  | { readonly id: string; readonly status: "failed"; readonly error: RelightError };

export interface CopyResult {
  readonly results: readonly CopiedSnapshot[];
  /** Snapshots that the target had already. */
  readonly there: number;
  /** Older snapshots that cannot be copied, because they have damage that a person has accepted. */
  readonly leftOut: number;
}

const defaultNoteAfterBytes = 128 * 1024 * 1024;

/**
 * Copies snapshots to another repository, oldest first, and checks every message against its hash. Data that the target
 * already has is not read again, and a message that no copied snapshot has is left out.
 *
 * Throws SNAPSHOT_NOT_FOUND, USAGE for the same repository, PACKS_PRUNED, CANCELLED, and the errors of both stores.
 */
export async function copySnapshots(source: Repository, target: Repository, options: CopyOptions): Promise<CopyResult> {
  if (source.config.id === target.config.id) {
    throw new RelightError("USAGE", `${source.store.address} and ${target.store.address} are the same repository`, {
      hint: `Create a second repository with \`relight init\`, and pass its location with ${Flag.toRepository}.`,
    });
  }
  if (!options.dryRun) await copyCorrections(source, target);
  await using run = options.dryRun ? undefined : await Run.begin(target);
  const wanted = options.policy && (await findWantedBackups(source, options.policy, options.histories));
  const { missing, there, near, leftOut } = await chooseSnapshots(source, target, options.snapshots, wanted?.snapshots);
  const readWanted = async (name: SnapshotName): Promise<Snapshot> => {
    const snapshot = await source.readSnapshot(name);
    return wanted?.filter(snapshot) ?? snapshot;
  };
  const results: CopiedSnapshot[] = [];
  const settle = (result: CopiedSnapshot): void => {
    results.push(result);
    options.onResult?.(result);
  };
  const copied = new CopiedPieces(source, target, async (packs) => {
    const usable = await run?.findUsable(packs);
    return new Set([...packs].filter((pack) => !usable || (usable.has(pack) && !isArchived(usable.get(pack)))));
  });
  for (const name of near) await copied.compare(name);
  await copied.continue();
  if (run === undefined) {
    for (const name of missing)
      await eachSnapshot(source, name, settle, async () => {
        const plan = await planSnapshotCopy(source, await readWanted(name), copied);
        markAsCopied(copied, plan);
        return { id: name.id, status: "planned", streams: plan.snapshot.streams.length, bytes: plan.bytes };
      });
    return { results, there: there.length, leftOut };
  }
  const dropped = await copyReleases(source, target);
  const { signal, noteAfterBytes = defaultNoteAfterBytes } = options;
  const damagedSites = new Set<string>();
  const copySites = (moments: Parameters<typeof copySiteRecords>[2]): Promise<void> =>
    copySiteRecords(source, target, moments, (id, error) => {
      if (!damagedSites.has(id)) settle({ id, status: "failed", error });
      damagedSites.add(id);
    });
  const sieve = new SegmentSieve(source.hash, target.hash);
  const context = { source, target, run, copied, sieve, writer: run.messages, signal, noteAfterBytes };
  const now = run.started.getTime();
  const turns = await repackTurns({ source, target }, missing, { now, withinMs: defaultCompareWithinMs });
  for (const name of missing)
    await eachSnapshot(source, name, settle, async () => {
      const { id } = name;
      const plan = await planSnapshotCopy(source, await readWanted(name), copied);
      if (plan.snapshot.expired) await target.enablePerStreamRetention();
      const onBytes = (done: number): void => options.onBytes?.({ id, done, total: plan.bytes });
      const entries = await copyPieces({ ...context, onBytes }, plan);
      const turn = turns.get(id);
      const streams = turn ? await repackCopy(context, { snapshot: plan.snapshot, entries }, turn) : entries;
      const { siteRecord } = plan.snapshot;
      if (siteRecord !== undefined) await copySites([{ time: name.time, siteRecord }]);
      const { addedBytes: bytes } = await publishEarlier(run, { ...plan.snapshot, streams }, dropped);
      return { id, status: "copied", streams: streams.length, bytes };
    });
  // An older version copies snapshots without their site records.
  await copySites([...missing, ...there]);
  await copyCorrections(source, target);
  const chosen = new Set([...missing, ...there].map(({ id }) => id));
  const newest = newestCover((await target.snapshots()).filter(({ id }) => chosen.has(id))).items;
  const streams = [...mergeEntries(await Array.fromAsync(readableSnapshots(target, newest))).values()];
  if (!options.areSetAside) await keepLatest(run, target, { streams, tool: options.tool, dropped });
  await copied.finish();
  if (options.snapshots?.includes("latest") ?? true) {
    const since = wanted?.logSince ?? 0;
    await copyLog(source, target, { since, signal, onDamaged: (id, error) => settle({ id, status: "failed", error }) });
  }
  return { results, there: there.length, leftOut };
}

/** Gives the target's snapshots the times that were corrected in the source, so that both have the same order. */
async function copyCorrections(source: Repository, target: Repository): Promise<void> {
  await source.snapshots();
  const moves = (await target.snapshots()).flatMap((name) => {
    const time = source.timeline.corrections.ofId(name.id);
    return time === undefined || time.getTime() === name.time.getTime() ? [] : [{ name, time }];
  });
  await target.timeline.correct(moves);
}

/** A damaged snapshot does not stop the others from being copied. */
async function eachSnapshot(
  source: Repository,
  { id }: SnapshotName,
  settle: (result: CopiedSnapshot) => void,
  copy: () => Promise<CopiedSnapshot>,
): Promise<void> {
  try {
    settle(await copy());
  } catch (error) {
    if (!isDamage(error)) throw error;
    // It was forgotten meanwhile.
    if (!(await source.snapshots()).some((one) => one.id === id)) return;
    settle({ id, status: "failed", error });
  }
}

interface ChosenSnapshots {
  /** Snapshots that the target lacks, oldest first. */
  readonly missing: readonly SnapshotName[];
  readonly there: readonly SnapshotName[];
  /** Snapshots in both repositories that are next to a missing one, oldest first. They share the most data with it. */
  readonly near: readonly SnapshotName[];
  readonly leftOut: number;
}

async function chooseSnapshots(
  source: Repository,
  target: Repository,
  wanted: CopyOptions["snapshots"],
  kept: ReadonlySet<string> | undefined,
): Promise<ChosenSnapshots> {
  const all = await source.snapshots();
  const copies = new Set((await target.snapshots()).map(({ id }) => id));
  const named =
    wanted && new Set((await Promise.all(wanted.map((one) => findSnapshots(source, one)))).flat().map(({ id }) => id));
  const chosen = all.filter(({ id }) => (named?.has(id) ?? true) && (kept?.has(id) ?? true));
  const lacking = chosen.filter(({ id }) => !copies.has(id));
  const missing = named ? lacking : await withoutAcceptedDamage(source, lacking, newestCover(all).items);
  const there = chosen.filter(({ id }) => copies.has(id));
  const both = all.filter(({ id }) => copies.has(id));
  const near = new Set(
    missing.flatMap(({ time, shard }) => [
      ...newestCover(
        both.filter((one) => one.time <= time),
        shard,
      ).items,
      ...newestCover(both.filter((one) => one.time > time).reverse(), shard).items,
    ]),
  );
  return { missing, there, near: both.filter((one) => near.has(one)), leftOut: lacking.length - missing.length };
}

/**
 * Leaves out the snapshots with accepted damage, which would fail every copy.
 * The `newest` snapshots stay in, because a copy that lacks the last backup is no success.
 */
async function withoutAcceptedDamage(
  source: Repository,
  names: readonly SnapshotName[],
  newest: readonly SnapshotName[],
): Promise<readonly SnapshotName[]> {
  if (names.every((name) => newest.includes(name))) return names;
  const damaged = new Set((await lastVerification(source))?.accepted?.flatMap(({ snapshots }) => snapshots));
  return names.filter((name) => !damaged.has(name.id) || newest.includes(name));
}

/** Marks a plan's pieces as copied, so that a dry run does not count them again for the next snapshot. */
function markAsCopied({ records, segments, marks }: CopiedPieces, plan: SnapshotCopyPlan): void {
  for (const [place, record] of plan.records) {
    records.set(place, { record: { pack: "", offset: 0, length: 0 }, packs: [] });
    for (const { mark } of record.marks) marks.set(mark, mark);
  }
  for (const { key, segment, live, isThere } of plan.segments)
    if (!isThere) segments.set(key, { copy: segment, only: live });
}
