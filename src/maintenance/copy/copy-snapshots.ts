import { defaultCompareWithinMs } from "../../backup/repository/comparison-slice.ts";
import { RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { differenceKind } from "../../repository/reports/differences.ts";
import { restoreDrill } from "../../repository/reports/reports.ts";
import type { Repository } from "../../repository/repository.ts";
import type { BackupHistories } from "../../repository/retention/backup-histories.ts";
import { keepLatest, withOtherStreams } from "../../repository/retention/keep-latest.ts";
import type { ForgetPolicy } from "../../repository/retention/policy.ts";
import { Run } from "../../repository/runs/run.ts";
import { isArchived } from "../../repository/runs/usable-packs.ts";
import { copySiteRecords } from "../../repository/sites/site-upkeep.ts";
import type { SnapshotName } from "../../repository/snapshots/catalogue.ts";
import { isDamage, mergeEntries, readableSnapshots } from "../../repository/snapshots/latest-entries.ts";
import { SegmentSieve } from "../../repository/snapshots/segment-sieve.ts";
import { newestCover } from "../../repository/snapshots/shard-cover.ts";
import { listBack } from "../../repository/snapshots/shard-runs.ts";
import type { Snapshot } from "../../repository/snapshots/snapshot.ts";
import type { Context } from "../../system/context.ts";
import { chooseSnapshots } from "./choose-snapshots.ts";
import { CopiedPieces } from "./copied-pieces.ts";
import { copyHolds } from "./copy-holds.ts";
import { copyLog } from "./copy-log.ts";
import { copyReleases } from "./copy-releases.ts";
import { copyReports } from "./copy-reports.ts";
import { damagedStreamsError, PartialCopies, toPartialCopy } from "./partial-copies.ts";
import { repackCopy, repackTurns } from "./repack-copy.ts";
import { SnapshotBatch } from "./snapshot-batch.ts";
import { type CopiedStreams, copyPieces, planSnapshotCopy, type SnapshotCopyPlan } from "./snapshot-copy.ts";
import { SourceReader } from "./source-reader.ts";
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
  /** The snapshot needs an object that is damaged or missing in the source. `partialId`: the copy of its other streams. */
  | { readonly id: string; readonly status: "failed"; readonly error: RelightError; readonly partialId?: string };

export interface CopyResult {
  readonly results: readonly CopiedSnapshot[];
  /** Snapshots that the target had already. */
  readonly there: number;
  /** Older snapshots that cannot be copied in full, because they have damage that a person has accepted. */
  readonly leftOut: number;
}

const defaultNoteAfterBytes = 128 * 1024 * 1024;

/**
 * Copies snapshots to another repository, oldest first, and checks every message against its hash. Data that the target
 * already has is not read again, and a message that no copied snapshot has is left out. Of a damaged snapshot, the intact
 * streams are copied.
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
  const inTarget = await target.snapshots();
  const partials = new PartialCopies(target, inTarget);
  const selection = await chooseSnapshots({ source, inTarget, partials }, options, wanted?.snapshots);
  const { missing, there, near, accepted } = selection;
  let { leftOut } = selection;
  const results: CopiedSnapshot[] = [];
  const settle = (result: CopiedSnapshot): void => {
    if (result.status === "failed" && accepted.has(result.id)) {
      leftOut++;
      return;
    }
    results.push(result);
    options.onResult?.(result);
  };
  const copied = new CopiedPieces(source, target, async (packs) => {
    const usable = await run?.findUsable(packs);
    return new Set([...packs].filter((pack) => !usable || (usable.has(pack) && !isArchived(usable.get(pack)))));
  });
  for (const { name, partial } of near) await copied.compare(name, partial);
  await copied.continue();
  const filter = (snapshot: Snapshot): Snapshot => wanted?.filter(snapshot) ?? snapshot;
  using reader = new SourceReader(source, { names: missing, copied, filter, readsSegments: run !== undefined });
  const planCopy = async (name: SnapshotName): Promise<SnapshotCopyPlan> =>
    await planSnapshotCopy(reader, await reader.readSnapshot(name), copied);
  if (run === undefined) {
    for (const name of missing) {
      const result = await withDamageAsResult(source, name, async () => {
        const plan = await planCopy(name);
        markAsCopied(copied, plan);
        if (plan.damaged.size > 0) throw damagedStreamsError(plan.damaged, undefined);
        return { id: name.id, status: "planned", streams: plan.snapshot.streams.length, bytes: plan.bytes };
      });
      if (result) settle(result);
    }
    return { results, there: there.length, leftOut };
  }
  // If the copy fails, the target's retention still runs.
  if (missing.length > 0) await copyHolds(source, target);
  const dropped = await copyReleases(source, target);
  const { signal, noteAfterBytes = defaultNoteAfterBytes } = options;
  const damagedSites = new Set<string>();
  const copySites = (moments: Parameters<typeof copySiteRecords>[2]): Promise<void> =>
    copySiteRecords(source, target, moments, (id, error) => {
      if (!damagedSites.has(id)) settle({ id, status: "failed", error });
      damagedSites.add(id);
    });
  const sieve = new SegmentSieve(source.hash, target.hash);
  const context = { source: reader, target, run, copied, sieve, writer: run.messages, signal, noteAfterBytes };
  const now = run.started.getTime();
  let copiedByOthers = 0;
  const turns = await repackTurns({ source, inTarget }, missing, { now, withinMs: defaultCompareWithinMs });
  const batch = new SnapshotBatch({ run, copied, copySites, onResult: settle, onExists: () => copiedByOthers++ });
  let hasPerStreamMarker = false;
  /** Returns a result only for a partial copy. The batch reports the others. */
  const copySnapshot = async (name: SnapshotName): Promise<CopiedSnapshot | undefined> => {
    const { id } = name;
    const plan = await planCopy(name);
    const { snapshot } = plan;
    if (snapshot.expired && !hasPerStreamMarker) {
      await target.enablePerStreamRetention();
      hasPerStreamMarker = true;
    }
    // A snapshot with a turn is a batch by itself. The next copy would skip its repack if a kill left a later snapshot
    // without it. The newest snapshot has a turn, so it also appears only after all others.
    const turn = turns.get(id);
    if (turn) await batch.publish();
    await batch.makeRoom(name, plan);
    const onBytes = (done: number): void => options.onBytes?.({ id, done, total: plan.bytes });
    let copy = await copyPieces({ ...context, onBytes }, plan);
    const existing = copy.damaged.size > 0 ? await partials.covering(name, copy.damaged) : undefined;
    if (existing) return partlyCopied(id, copy, existing);
    if (turn) copy = await repackCopy(context, { snapshot, ...copy }, turn);
    if (copy.damaged.size === 0) {
      batch.add(name, plan, withOtherStreams(run, { ...snapshot, streams: copy.entries }, dropped));
      if (turn) await batch.publish();
      return undefined;
    }
    if (copy.entries.length === 0 || (await isForgotten(source, id)))
      throw damagedStreamsError(copy.damaged, undefined);
    // A partial copy repeats earlier backups, which it reads from the target.
    await batch.publish();
    const { siteRecord } = snapshot;
    if (siteRecord !== undefined) await copySites([{ time: name.time, siteRecord }]);
    const partial = await toPartialCopy(context, { name, snapshot }, copy);
    await batch.publishAlone(withOtherStreams(run, partial, dropped));
    return partlyCopied(id, copy, partial);
  };
  try {
    for (const name of missing) {
      signal?.throwIfAborted();
      const failure = await withDamageAsResult(source, name, () => copySnapshot(name));
      if (!failure) continue;
      // Results are reported in order.
      await batch.publish();
      settle(failure);
    }
  } catch (error) {
    // Keep the finished snapshots. Otherwise a copy that always fails at the same point would never store them.
    await batch.publish().catch(() => {});
    throw error;
  }
  await batch.publish();
  await copyHolds(source, target);
  // An older version copies snapshots without their site records.
  await copySites([...missing, ...there]);
  await copyCorrections(source, target);
  const chosen = new Set([...missing, ...there].map(({ id }) => id));
  const coverOf = (names: readonly SnapshotName[]) => newestCover(names.filter(({ id }) => chosen.has(id)));
  const listed = await listBack(target, await target.snapshots({ newest: true }), (names) => coverOf(names).isComplete);
  const newest = coverOf(listed).items;
  const streams = [...mergeEntries(await Array.fromAsync(readableSnapshots(target, newest))).values()];
  if (!options.areSetAside) await keepLatest(run, target, { streams, tool: options.tool, dropped });
  await copied.finish();
  const isUpToDate = options.snapshots?.includes("latest") ?? true;
  if (isUpToDate) {
    const since = wanted?.logSince ?? 0;
    await copyLog(source, target, { since, signal, onDamaged: (id, error) => settle({ id, status: "failed", error }) });
  }
  // Without its difference, a backup that the server has contradicted would restore from the copy without a warning.
  await copyReports({ signal, kinds: [differenceKind, ...(isUpToDate ? [restoreDrill] : [])] }, source, target);
  return { results, there: there.length + copiedByOthers, leftOut };
}

/** Gives the target's snapshots the times that were corrected in the source, so that both have the same order. */
async function copyCorrections(source: Repository, target: Repository): Promise<void> {
  await source.snapshots({ newest: true });
  // A short listing is enough to find the corrections that the target infers by itself.
  const moves = (await target.snapshots({ newest: source.timeline.corrections.isEmpty })).flatMap((name) => {
    const time = source.timeline.corrections.ofId(name.id);
    return time === undefined || time.getTime() === name.time.getTime() ? [] : [{ name, time }];
  });
  await target.timeline.correct(moves);
}

/** A damaged snapshot does not stop the others from being copied. */
async function withDamageAsResult(
  source: Repository,
  { id }: SnapshotName,
  copy: () => Promise<CopiedSnapshot | undefined>,
): Promise<CopiedSnapshot | undefined> {
  try {
    return await copy();
  } catch (error) {
    if (!isDamage(error)) throw error;
    return (await isForgotten(source, id)) ? undefined : { id, status: "failed", error };
  }
}

/** What a snapshot lacks is no damage if a concurrent `forget` has deleted it. */
const isForgotten = async (source: Repository, id: string): Promise<boolean> =>
  !(await source.snapshots()).some((name) => name.id === id);

const partlyCopied = (id: string, { damaged }: CopiedStreams, partial: Snapshot): CopiedSnapshot => ({
  id,
  status: "failed",
  error: damagedStreamsError(damaged, partial.id),
  partialId: partial.id,
});

/** Marks a plan's pieces as copied, so that a dry run does not count them again for the next snapshot. */
function markAsCopied({ backups, pinnable, segments, marks }: CopiedPieces, plan: SnapshotCopyPlan): void {
  const planned = { record: { pack: "", offset: 0, length: 0 }, packs: [] };
  for (const { place, record, isPinned } of plan.records) {
    pinnable.set(place, planned);
    if (!isPinned) backups.set(place, planned);
    for (const { mark } of record.marks) marks.set(mark, mark);
  }
  for (const { key, segment, live, isThere } of plan.segments)
    if (!isThere) segments.set(key, { copy: segment, only: live });
}
