import { limitOf } from "../../jetstream/limit-of.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { earlierStreams } from "../../source/backups-at.ts";
import { accident, type FoundAccident } from "./accident.ts";
import type { Search } from "./search.ts";

/**
 * The restart that has emptied a memory stream, after a backup has seen the empty stream. It is no open loss, and counts
 * until it is undone or released, or until `max_age` would have removed the messages. Throws the repository's read errors.
 */
export async function restartAccident(search: Search, last: StreamEntry): Promise<FoundAccident | undefined> {
  const { repository, restores } = search;
  const { before, config } = await repository.readRecord(last.record);
  const index = before.findIndex(({ isRestart }) => isRestart);
  const entry = index < 0 ? undefined : (await earlierStreams(repository, last)).toReversed()[index];
  if (!entry || entry.messages === 0) return undefined;
  const isUndone = restores.some(
    (restore) => keyOf(restore) === keyOf(last) && restore.at > entry.takenAt && restore.returned > 0,
  );
  const { state } = await repository.readRecord(entry.record);
  const ageNs = (Date.parse(last.takenAt) - Date.parse(state.last_ts)) * 1e6;
  if (isUndone || ageNs > limitOf(config.max_age)) return undefined;
  return { ...accident("created-anew", entry, [{ entry }]), isRestart: true };
}
