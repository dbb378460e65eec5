import { isDeepStrictEqual } from "node:util";
import type { LossesInLog, Span } from "../../backup/loss/losses-in-log.ts";
import type { Session } from "../../jetstream/session.ts";
import type { LossStatusFinder } from "../../repository/losses/loss-status.ts";
import type { Repository } from "../../repository/repository.ts";
import type { MergeNote } from "../../repository/restores/merge-notes.ts";
import type { RestoreRecord, restoresSince } from "../../repository/restores/restore-records.ts";
import { snapshotsWithStream } from "../../repository/snapshots/kept-backups.ts";
import { keyOf, readUndamaged, unlessOutOfReach } from "../../repository/snapshots/latest-entries.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { type StreamState, statesAt } from "../../source/choose-state.ts";
import { plainState } from "../../source/stream-state.ts";

/** What the search for the accidents of one account knows. Its functions throw the errors of repository and API. */
export interface Search {
  readonly repository: Repository;
  readonly session: Session;
  /** Those that were made on these servers. */
  readonly restores: readonly RestoreRecord[];
  readonly since: ReturnType<typeof restoresSince>;
  readonly statusOf: LossStatusFinder;
  readonly log: LossesInLog;
  /** Whether the agent's configuration lists the stream under `expect_purges`. */
  readonly expectsPurges: (stream: StreamEntry) => Promise<boolean>;
  /** The interrupted merges, by "ACCOUNT/STREAM". */
  readonly unfinishedMerges: ReadonlyMap<string, MergeNote>;
  /** Those whose stream accepts messages again without a restore. */
  readonly repairedMerges: ReadonlyMap<string, MergeNote>;
}

/** The time of the backup that a followed state builds on, or else of the backup itself. Pure. */
export const baseTimeOf = ({ record, takenAt }: StreamEntry): string => record.followed?.since ?? takenAt;

/** The backup that a followed state builds on. */
export async function snapshotOf(
  search: Pick<Search, "repository">,
  last: StreamEntry,
): Promise<Pick<Span, "entry" | "record">> {
  const { followed, ...place } = last.record;
  const record = await search.repository.readRecord(place);
  const own = { record: place, messages: record.live.count, lastSequence: record.through };
  return { record, entry: followed ? { ...last, ...own, takenAt: followed.since } : last };
}

/**
 * The distinct backups of a stream in the last `maxSnapshots` snapshots. It starts with the one that `last` builds on.
 * An older one that cannot be read is left out, like an expired one, so that it blocks no undo from an intact backup.
 */
export async function* backupsNewestFirst(
  search: Pick<Search, "repository">,
  last: StreamEntry,
  maxSnapshots: number,
): AsyncGenerator<Pick<Span, "entry" | "record">> {
  const { repository } = search;
  let later = await snapshotOf(search, last);
  yield later;
  const names = await snapshotsWithStream(repository, last);
  for (const name of names.slice(-maxSnapshots).reverse()) {
    const entry = (await readUndamaged(repository, name))?.streams.find((stream) => keyOf(stream) === keyOf(last));
    if (!entry || entry.takenAt >= later.entry.takenAt || isDeepStrictEqual(entry.record, later.entry.record)) continue;
    const record = await repository.readRecord(entry.record).catch(unlessOutOfReach);
    if (!record) continue;
    later = { entry, record };
    yield later;
  }
}

/** Until a backup follows a merge, the last backup has only what the stream had before it. */
export async function lastStates(search: Search, last: StreamEntry): Promise<StreamState[]> {
  const later = search.restores.filter((one) => keyOf(one) === keyOf(last) && one.at > last.takenAt);
  const times = [...new Set(later.flatMap(({ backups }) => backups))].filter((time) => time < last.takenAt).sort();
  const states = await Array.fromAsync(times, (time) => stateAt(search, last, time));
  return [...states.filter((state) => state !== undefined), plainState(last)];
}

const stateAt = async ({ repository }: Pick<Search, "repository">, stream: StreamEntry, time: string) =>
  (await statesAt(repository, new Date(time), { withSafety: true })).get(keyOf(stream));

/** The last backup or followed state up to a time. Retention may have deleted that of the time, and kept an older one. */
export async function entryAt(search: Pick<Search, "repository">, stream: StreamEntry, time: string) {
  const { entry } = (await stateAt(search, stream, time)) ?? {};
  return entry && entry.takenAt <= time ? entry : undefined;
}
