import { isBucketName } from "../../archive/read/bucket-content.ts";
import { ignoring } from "../../errors.ts";
import { removesAcknowledged } from "../../jetstream/limit-of.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { StreamState } from "../../source/choose-state.ts";
import { fetchLeaderInfo } from "../swap/leader-info.ts";
import { type FoundAccident, markAfterLoss, withBaseline } from "./accident.ts";
import { accidentSinceBackup } from "./accident-since-backup.ts";
import { checkQueue, shallowSearch } from "./check-queue.ts";
import { combineIncident, withLoweredLimit, withoutReported } from "./combine-accidents.ts";
import { stillOpen, withLatest } from "./current-losses.ts";
import { restartAccident } from "./earlier-accidents.ts";
import { removalAccidents } from "./removal-accidents.ts";
import { lastStates, type Search } from "./search.ts";

export interface MergeSearch {
  /** Sends no request, and so may miss the purge of a queue. */
  readonly isOffline?: boolean;
  /** Also looks for a mass deletion or a rollback in a live bucket that no backup has seen yet. */
  readonly inspectsBuckets?: boolean;
  /** Leaves out the losses that raise no alarm: the unreported purge of a queue, and the restart of a memory stream. */
  readonly isAlarmingOnly?: boolean;
}

/**
 * The states that a merge of `latest` reads, oldest first: the latest backup, the last backup before each open loss,
 * and that before a queue's latest confirmed purge.
 */
export async function latestStates(
  search: Search,
  state: StreamState,
  options: MergeSearch = {},
): Promise<readonly StreamState[]> {
  const { isOffline = false, inspectsBuckets = false, isAlarmingOnly = false } = options;
  const lastBackup = state.entry;
  const keyLoss = inspectsBuckets ? await keyLossSinceBackup(search, lastBackup) : undefined;
  const open = withLatest(keyLoss, await stillOpen(search, lastBackup));
  const { config, lowered } = await search.repository.readRecord(lastBackup.record);
  const mayJoinLimit = lowered !== undefined && open.length > 0;
  const needsLiveState = (removesAcknowledged(config) || mayJoinLimit) && !isOffline;
  const info = needsLiveState ? await fetchLeaderInfo(search.session, lastBackup.stream) : undefined;
  // Only an undo raises a limit, but one that is raised again is undone with the loss before it.
  const limit = mayJoinLimit ? (await removalAccidents(search, lastBackup, info, { losses: open })).lowered : undefined;
  const losses = withLoweredLimit(open, limit).filter((loss) => loss !== limit);
  const queue = isAlarmingOnly ? undefined : await checkQueue(search, lastBackup, info, shallowSearch);
  const [newestPurge, earlierPurge] = combineIncident(withoutReported(queue?.purges ?? [], losses));
  const toUndo = newestPurge ? [...losses.toReversed(), newestPurge] : losses.toReversed();
  // As in an undo, alarming losses come first.
  const restart = !isAlarmingOnly && toUndo.length === 0 ? await restartAccident(search, lastBackup) : undefined;
  if (restart) toUndo.push(restart);
  const statesBeforeLosses = toUndo.flatMap(({ states }) => states);
  const [incident] = combineIncident(toUndo.toReversed());
  const states = withBaseline(await withLastBackup(search, statesBeforeLosses, state), incident);

  // The report must mention a purge that this merge does not undo.
  const possiblePurge = statesBeforeLosses.length === 0 ? queue?.unproven : undefined;
  const remainingPurge = earlierPurge ?? possiblePurge;
  if (!remainingPurge?.backup) return states;
  const unclear = { backup: remainingPurge.backup, isProven: earlierPurge !== undefined };
  return states.map((toMerge) => ({ ...toMerge, unclear }));
}

/**
 * The mass deletion or rollback that a live bucket shows against its last backup. A merge must know of it: otherwise it
 * takes the delete markers for ordinary writes, and its record then hides the loss from the next backup.
 */
async function keyLossSinceBackup(search: Search, lastBackup: StreamEntry): Promise<FoundAccident | undefined> {
  if (!isBucketName(lastBackup.stream)) return undefined;
  const inspect = async (): Promise<FoundAccident | undefined> => {
    const info = await fetchLeaderInfo(search.session, lastBackup.stream);
    const includeSmallLosses = false;
    return info && (await accidentSinceBackup(search, lastBackup, info, includeSmallLosses));
  };
  // One unreadable bucket must not stop the merge of other streams. Its plan reads it again, and reports the error.
  const loss = await inspect().catch(ignoring());
  return loss?.deleted || loss?.kind === "went-back" ? loss : undefined;
}

/** Oldest first. The last backup may itself precede a loss, and must then appear only once. */
async function withLastBackup(
  search: Search,
  statesBeforeLosses: readonly StreamState[],
  lastState: StreamState,
): Promise<StreamState[]> {
  const lastBackup = lastState.entry;
  const duplicate = statesBeforeLosses.find(({ entry }) => entry.takenAt === lastBackup.takenAt);
  const earlierStates = statesBeforeLosses.filter((state) => state !== duplicate);
  const isLostSince = search.statusOf(lastBackup).losses[0]?.backupAt === lastBackup.takenAt;
  const precedesLoss = duplicate !== undefined || isLostSince;
  // If a merge has followed the last backup, the messages that it restored are only in older backups.
  const mergedSinceBackup = (await lastStates(search, lastBackup)).slice(0, -1);
  const last: StreamState = { ...lastState, ...duplicate, ...(precedesLoss && { relation: "before" }) };
  const states = [...earlierStates, ...mergedSinceBackup, last];
  return markAfterLoss(states.sort((a, b) => Date.parse(a.entry.takenAt) - Date.parse(b.entry.takenAt)));
}
