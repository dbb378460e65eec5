import { removesAcknowledged } from "../../jetstream/limit-of.ts";
import type { Repository } from "../../repository/repository.ts";
import { hasExpiredFrom } from "../../repository/snapshots/kept-backups.ts";
import { keyOf, newestRuns, readableSnapshots } from "../../repository/snapshots/latest-entries.ts";
import { isInShard } from "../../repository/snapshots/shard.ts";
import { observedAt, type Snapshot, type StreamEntry, wasMissing } from "../../repository/snapshots/snapshot.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import type { StreamState } from "../../source/choose-state.ts";
import { mixedRunsWarning } from "../plan/mixed-runs-warning.ts";
import { readRecords } from "../plan/read-records.ts";
import { withRemarkCodes } from "../plan/remarks.ts";

/** The part of a snapshot that tells which streams its run has read. */
type Run = Pick<Snapshot, "started" | "finished" | "shard">;

/**
 * Only the streams of one run are consistent with each other: see `readOrder`. Adds a warning to each stream that ends
 * before the newest consumer positions of the restore were read. A merge adds the streams that were already deleted by
 * then: no later snapshot can contain them, and the loss report has their gap. Throws the store's errors.
 */
export async function warnOfMixedRuns(
  repository: Repository,
  states: readonly StreamState[],
  { isMerge }: { readonly isMerge: boolean },
): Promise<readonly StreamState[]> {
  // A merge keeps the live consumers of a stream that has a safety snapshot.
  const backups = states.filter(({ entry }) => !entry.isSafety);
  if (new Set(backups.map(({ entry }) => entry.takenAt)).size <= 1) return states;
  const newest = newestOf(backups);
  if (newest === undefined || (await findOlder(repository, backups, newest, isMerge)).length === 0) return states;
  const recordsWork = await readRecords(repository, backups, recordsAcknowledgements);
  const input = newestOf(backups.filter((state) => recordsWork.get(state)));
  if (input === undefined) return states;
  const older = new Set(await findOlder(repository, backups, input, isMerge));
  const warning = mixedRunsWarning(input.entry);
  return states.map((state) =>
    older.has(state)
      ? withRemarkCodes({ ...state, warnings: [...(state.warnings ?? []), warning.text] }, [warning])
      : state,
  );
}

const recordsAcknowledgements = ({ config, consumers }: Pick<StreamRecord, "config" | "consumers">): boolean =>
  removesAcknowledged(config) || consumers.some((consumer) => consumer.config.durable_name);

const newestOf = (states: readonly StreamState[]): StreamState | undefined =>
  states.reduce<StreamState | undefined>(
    (newest, state) => (newest && newest.entry.takenAt >= state.entry.takenAt ? newest : state),
    undefined,
  );

async function findOlder(
  repository: Repository,
  states: readonly StreamState[],
  input: StreamState,
  isMerge: boolean,
): Promise<readonly StreamState[]> {
  const run = input.entry.record.followed ? undefined : await findRun(repository, input);
  const isDeletedEarlier = ({ entry }: StreamState): boolean =>
    isMerge && wasMissing(entry) && observedAt(entry) <= (run?.finished ?? input.entry.takenAt);
  return states.filter((state) => state !== input && !isDeletedEarlier(state) && endsBefore(state, input.entry, run));
}

/** Whether a stream may end before the consumers of `input` were read. `run`: the one that has stored `input`. Pure. */
export function endsBefore(
  { entry, next, until }: Pick<StreamState, "entry" | "next" | "until">,
  input: StreamEntry,
  run: Run | undefined,
): boolean {
  // The next backup has the messages up to the moment of the restore.
  if (next !== undefined && until !== undefined) return false;
  // A restore takes a followed position only when all the follower's streams have caught up with it, also quiet ones.
  const scope = input.record.followed?.scope;
  if (scope === "accounts" || (scope === "account" && entry.account === input.account)) return false;
  if (entry.record.followed && input.record.followed) return false;
  if (run === undefined) return entry.takenAt < input.takenAt;
  return entry.takenAt < (isInShard(entry, run.shard) ? run.started : run.finished);
}

/** Undefined if its snapshot is forgotten or damaged, or the backup has expired from it. */
async function findRun(repository: Repository, { entry, isLatest }: StreamState): Promise<Run | undefined> {
  const names = (await repository.snapshots({ newest: isLatest })).filter(
    ({ time, shard }) => time.getTime() >= Date.parse(entry.takenAt) && isInShard(entry, shard),
  );
  for await (const snapshot of readableSnapshots(repository, names.slice(0, newestRuns))) {
    const hasEntry = snapshot.streams.some((one) => one.takenAt === entry.takenAt && keyOf(one) === keyOf(entry));
    if (hasEntry) return snapshot;
    if (hasExpiredFrom(snapshot, entry)) return undefined;
  }
  return undefined;
}
