import { countKeys, hasKeys, type KeyCount } from "../../backup/loss/count-keys.ts";
import { lastLevelOf, type MassDeletion, nextLevel } from "../../backup/loss/key-level.ts";
import { ignoring } from "../../errors.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { Session } from "../../jetstream/session.ts";
import { pieceLocationKey } from "../../repository/packs/pack-writer.ts";
import type { Repository } from "../../repository/repository.ts";
import { snapshotsWithStream } from "../../repository/snapshots/kept-backups.ts";
import { keyOf, readUndamaged } from "../../repository/snapshots/latest-entries.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { statesAt } from "../../source/choose-state.ts";
import { plainState, type StreamState } from "../../source/stream-state.ts";
import { currentDate } from "../../system/context.ts";

/** The keys of a live bucket. Undefined for other streams, and if nothing has changed. Throws what reading throws. */
export async function countLiveKeys(
  session: Session,
  known: StreamRecord,
  info: StreamInfo,
): Promise<KeyCount | undefined> {
  const isUnchanged = info.state.last_seq === known.through && info.state.messages === known.live.count;
  if (!hasKeys(info) || isUnchanged) return undefined;
  return await countKeys({}, session, known, { info }).catch(ignoring("STREAM_NOT_FOUND", "SNAPSHOT_UNSUPPORTED"));
}

/**
 * The mass deletion that the next backup would find. `isNamed`: somebody has named the bucket, so the end of a burst
 * counts too, and so do all of a few keys. Pure.
 */
export function deletionSince(
  { entry: backup, record }: { readonly entry: StreamEntry; readonly record: StreamRecord },
  count: KeyCount,
  isNamed: boolean,
): MassDeletion | undefined {
  const last = lastLevelOf({ entry: backup, record });
  const { level } = last;
  const usual = isNamed ? { keys: level.keys, since: backup.takenAt } : level.usual;
  const now = { ...count, at: currentDate().toISOString() };
  const { deletion } = nextLevel({ ...last, level: { ...level, usual } }, now);
  const deleted = Math.min(level.keys, count.deletions);
  const isEmptied = isNamed && count.keys === 0 && deleted >= 3;
  return deletion ?? (isEmptied ? { deleted, of: level.keys, backup, isReported: false } : undefined);
}

/** An undo reads each of them whole. For a mass deletion, `findUnreadWrites` adds what only the others have. */
const maxBetween = 8;

/**
 * Some backups of a bucket from the time of a slow deletion, oldest first. Only they have the keys that came meanwhile.
 * Throws the store's errors.
 */
export async function backupsBetween(
  repository: Repository,
  start: StreamEntry,
  until: string,
): Promise<StreamState[]> {
  const later = (await snapshotsWithStream(repository, start)).filter(({ time }) => time.toISOString() > start.takenAt);
  // A snapshot is dated after the backups in it.
  const count = later.findIndex(({ time }) => time.toISOString() >= until) + 1 || later.length;
  const step = Math.ceil(count / maxBetween);
  const found = new Map<string, StreamState>();
  for (const name of later.slice(0, count).filter((_, at) => (count - 1 - at) % step === 0)) {
    const entry = (await readUndamaged(repository, name))?.streams.find((one) => keyOf(one) === keyOf(start));
    if (entry && entry.takenAt <= until) found.set(pieceLocationKey(entry.record), plainState(entry));
  }
  found.delete(pieceLocationKey(start.record));
  return [...found.values()];
}

/** What a follower has stored of a bucket at these times, after the backup `start`. Throws the store's errors. */
export async function followedAround(
  repository: Repository,
  start: StreamEntry,
  moments: readonly string[] = [],
): Promise<StreamState[]> {
  const later = moments.filter((moment) => moment > start.takenAt);
  const states = await Array.fromAsync(later, async (moment) =>
    (await statesAt(repository, new Date(moment))).get(keyOf(start)),
  );
  return states.flatMap((state) =>
    state && (state.entry.record.followed || state.next?.record.followed) ? state : [],
  );
}
