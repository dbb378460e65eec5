import { isBucketName } from "../../archive/read/bucket-content.ts";
import { hasRemovedMessages, limitsLowered, limitsToSetBack } from "../../backup/loss/limits-lowered.ts";
import { Flag } from "../../hints/flag.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { limitNames } from "../../jetstream/limit-of.ts";
import { pieceLocationKey } from "../../repository/packs/pack-writer.ts";
import type { Repository } from "../../repository/repository.ts";
import type { RestoreRecord } from "../../repository/restores/restore-records.ts";
import { snapshotsWithStream } from "../../repository/snapshots/kept-backups.ts";
import { keyOf, readableSnapshots } from "../../repository/snapshots/latest-entries.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { type StreamState, statesAt } from "../../source/choose-state.ts";
import { plainState } from "../../source/stream-state.ts";
import { currentDate } from "../../system/context.ts";
import { timeText } from "../../text/text.ts";
import { accident, type FoundAccident, inTimeOrder } from "./accident.ts";
import { lookAtLive } from "./accident-since-backup.ts";
import { backupsBetween } from "./deleted-keys.ts";
import type { Span } from "./losses-in-log.ts";
import { type Search, snapshotOf } from "./search.ts";

/**
 * A limit that was lowered and has removed messages. No backup reports that, because it is often meant. It ends with its
 * undo, and with that of a later loss, so that a repeated undo raises no limit. `isListed`: nobody needs its states.
 */
export async function limitAccident(
  search: Search,
  last: StreamEntry,
  info: StreamInfo | undefined,
  { isListed = false } = {},
): Promise<FoundAccident | undefined> {
  if (!info) return undefined;
  const { repository } = search;
  const base = await snapshotOf(search, last);
  const lowered = limitsLowered(base, info.config, currentDate().toISOString());
  if (!lowered) return undefined;
  // Retention may have deleted that backup, and kept an older one.
  const start =
    lowered.backup === base.entry.takenAt
      ? base.entry
      : (await statesAt(repository, new Date(lowered.backup), { withSafety: true })).get(keyOf(last))?.entry;
  if (!start || start.takenAt > lowered.backup) return undefined;
  const record = await repository.readRecord(start.record);
  const isEndedBy = ({ at, action, backups }: RestoreRecord): boolean =>
    at > lowered.backup &&
    (action === "create" || action === "replace" || (backups.toSorted()[0] ?? "") >= record.takenAt);
  if (search.restores.some((one) => keyOf(one) === keyOf(last) && isEndedBy(one))) return undefined;
  const later = await lookAtLive(search, last, base.record, info);
  const { live } = later;
  if (!live || !hasRemovedMessages(lowered, record, { info: later.info, live }, { now: () => later.at }))
    return undefined;
  const states = isListed ? [{ entry: start }] : await statesSince(search, { entry: start, record, later }, last);
  const limits = limitsToSetBack(lowered, info.config);
  return {
    ...accident("messages-lost", start, states),
    lowered: limitNames.filter((name) => name in lowered.to),
    limits,
  };
}

/** The backup before the change, and all later backups and followed states that have other messages. Oldest first. */
async function statesSince(
  { repository, log }: Search,
  span: Span,
  last: StreamEntry,
): Promise<readonly StreamState[]> {
  const { entries, isCut } = await log.statesWithRemoved(span);
  const warning = `the continuous backup contains more messages that the limit removed after ${timeText(entries.at(-1)?.takenAt ?? "")}. To restore the messages from a specific point in time, add ${Flag.at} to the undo command`;
  return inTimeOrder([
    { ...plainState(span.entry), ...(isCut && { warnings: [warning] }) },
    ...entries.map(plainState),
    ...(await backupsAfter(repository, span.entry, last)),
    plainState(last),
  ]);
}

/** The backups between two others that alone have some messages, oldest first. Under a low limit that may be each. */
async function backupsAfter(repository: Repository, start: StreamEntry, last: StreamEntry): Promise<StreamState[]> {
  // Each backup of a bucket is read whole.
  if (isBucketName(start.stream)) return await backupsBetween(repository, start, last.takenAt);
  const names = (await snapshotsWithStream(repository, start)).filter(({ time }) => time.toISOString() > start.takenAt);
  const entries = new Map<string, StreamEntry>();
  for await (const { streams } of readableSnapshots(repository, names)) {
    const entry = streams.find((one) => keyOf(one) === keyOf(start) && one.takenAt > start.takenAt);
    if (entry && entry.takenAt < last.takenAt) entries.set(pieceLocationKey(entry.record), entry);
  }
  const sequencesOf = async ({ record }: StreamEntry) => (await repository.readRecord(record)).live;
  const between = [...entries.values()];
  const needed: StreamState[] = [];
  let covered = await sequencesOf(start);
  for (const [at, entry] of between.entries()) {
    const own = await sequencesOf(entry);
    if (own.difference(covered).difference(await sequencesOf(between[at + 1] ?? last)).count === 0) continue;
    covered = covered.union(own);
    needed.push(plainState(entry));
  }
  return needed;
}
