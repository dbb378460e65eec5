// Applies the restores and releases that a repository has recorded to the ledger. Otherwise a probe would mistake these
// deliberate changes for data loss. A stream's "baseline" is its last known good state, which probes are compared with.

import { isDeepStrictEqual } from "node:util";
import type { Repository } from "../../repository/repository.ts";
import { onlyPublishes, type RestoreRecord, readRestores } from "../../repository/restores/restore-records.ts";
import { keyOf, latestEntries } from "../../repository/snapshots/latest-entries.ts";
import { type Release, readReleases } from "../../repository/snapshots/releases.ts";
import { type Ledger, type LedgerConsumer, type LedgerStream, withoutBaseline } from "../state/ledger.ts";
import { isBeingRestored } from "../state/stream-losses.ts";
import { changeLedgerFile, readLedgerFile } from "./ledger-file.ts";

/** What people have done to streams on purpose, as a repository has recorded it. */
export interface RecordedChanges {
  readonly releases: readonly Release[];
  /** Oldest first. */
  readonly restores: readonly RestoreRecord[];
  /** The keys of the streams that still have a backup. */
  readonly backedUp: ReadonlySet<string>;
}

/** Throws the store's errors. */
export async function readChanges(repository: Repository): Promise<RecordedChanges> {
  const releases = await readReleases(repository);
  const backedUp = new Set(releases.length === 0 ? [] : (await latestEntries(repository)).keys());
  return { releases, backedUp, restores: await readRestores(repository) };
}

/** Adds those changes to a ledger's file. Throws the errors of the store and of `changeLedgerFile`. */
export async function takeOverChanges(repository: Repository, path: string): Promise<void> {
  const changes = await readChanges(repository);
  const before = await readLedgerFile(path);
  if (before === undefined || isDeepStrictEqual(withChanges(before, changes), before)) return;
  await changeLedgerFile(path, (ledger) => withChanges(ledger, changes));
}

/** The ledger after those changes, which are no losses. Pure. */
export function withChanges(ledger: Ledger, { releases, restores, backedUp }: RecordedChanges): Ledger {
  const releasesOf = Map.groupBy(releases, keyOf);
  const restoresOf = Map.groupBy(restores, keyOf);
  const streams = ledger.streams.map((entry) => {
    const key = keyOf({ account: entry.account, stream: entry.name });
    const released = withReleases(entry, releasesOf.get(key) ?? [], backedUp.has(key));
    const restore = restoresOf.get(key)?.findLast((record) => replacesBaseline(record, released));
    if (restore) return withRestore(released, restore);
    const isSettled = (consumer: LedgerConsumer): boolean =>
      isPositionSettled(consumer, releasesOf.get(key) ?? [], restoresOf.get(key) ?? []);
    return { ...released, consumers: released.consumers.filter((consumer) => !isSettled(consumer)) };
  });
  return { ...ledger, streams };
}

/** Whether an undo has moved the consumer since its checkpoint, or a release has accepted its lost position. */
function isPositionSettled(
  { name, checkpoint, lostPosition }: LedgerConsumer,
  releases: readonly Release[],
  restores: readonly RestoreRecord[],
): boolean {
  if (checkpoint === undefined) return false;
  const isMoved = restores.some(
    ({ at, movedConsumers, isElsewhere }) => !isElsewhere && at > checkpoint.seenAt && movedConsumers?.includes(name),
  );
  const isReleased =
    lostPosition !== undefined && releases.some(({ writtenAt = "" }) => writtenAt > lostPosition.foundAt);
  return isMoved || isReleased;
}

/** A release marks a deleted stream as deleted on purpose, and accepts the loss of a stream that was rolled back. */
function withReleases(entry: LedgerStream, releases: readonly Release[], isBackedUp: boolean): LedgerStream {
  if (entry.owed || entry.goneOnRequestAt) return entry;
  const isCoveredByRelease = releases.some(({ until }) => Date.parse(entry.created ?? "") <= Date.parse(until));
  if (!isBackedUp && isCoveredByRelease) return { ...entry, goneOnRequestAt: entry.seenAt };
  return releases.some(({ writtenAt }) => isAfterLoss(writtenAt, entry)) ? withoutBaseline(entry) : entry;
}

const isAfterLoss = (time: string | undefined, { loss }: LedgerStream): boolean =>
  Date.parse(time ?? "") > Date.parse(loss?.until ?? "");

/** A restore can leave a stream with less than before, and an undo can give messages new sequences. */
function replacesBaseline(restore: RestoreRecord, entry: LedgerStream): boolean {
  if (restore.isElsewhere || isBeingRestored(entry)) return false;
  // Publishing old values again changes no baseline, unless it brings back what the loss took.
  if (onlyPublishes(restore) && restore.undoes.length === 0) return false;
  // If no probe has seen the loss yet, the next one must not report what this restore has already undone.
  if (onlyPublishes(restore) && entry.loss) return isAfterLoss(restore.at, entry);
  return Date.parse(restore.at) > Date.parse(entry.countersAt ?? "");
}

function withRestore(entry: LedgerStream, { at, after }: RestoreRecord): LedgerStream {
  const { created, messages, bytes = 0, firstSequence = 0, lastSequence, firstTime = null, lastTime } = after;
  const counters = { messages, bytes, firstSeq: firstSequence, lastSeq: lastSequence, firstTime, lastTime, deleted: 0 };
  const { restoredFrom = [], owedConsumers, goneOnRequestAt = null } = entry;
  return { ...withoutBaseline(entry), restoredFrom, owedConsumers, goneOnRequestAt, created, counters, countersAt: at };
}
