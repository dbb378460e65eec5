import { isBucketName } from "../../archive/read/bucket-content.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { isAlarming, lossStatusFinder } from "../../repository/losses/loss-status.ts";
import { isMergeRepaired } from "../../repository/restores/merge-notes.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { type StreamEntry, wasMissing } from "../../repository/snapshots/snapshot.ts";
import { stateOfNote } from "../journal/repository-journal.ts";
import { accident, type FoundAccident, isSameStart } from "./accident.ts";
import { accidentSinceBackup, hiddenRollback } from "./accident-since-backup.ts";
import { combineIncident, combineInterrupted, combineRollbackOfBucket } from "./combine-accidents.ts";
import { type Followed, reportedAccidents, restartAccident } from "./earlier-accidents.ts";
import { withRestoredParts } from "./restored-parts.ts";
import type { Search } from "./search.ts";
import { withLoadFailures } from "./with-load-failures.ts";

const precedesOpenLoss = (backup: StreamEntry, { statusOf }: Search): boolean =>
  statusOf(backup).losses.some((loss) => isAlarming(loss) && loss.backupAt === backup.takenAt);

const withoutEarlierUndos = (search: Search): Search => ({
  ...search,
  statusOf: lossStatusFinder(search.restores.map((restore) => ({ ...restore, undoes: [] }))),
});

/** Puts the latest loss first. It replaces a reported mass deletion that it continues. */
export function withLatest(latest: FoundAccident | undefined, earlier: readonly FoundAccident[]): FoundAccident[] {
  if (!latest) return [...earlier];
  const isPartOfLatest = (loss: FoundAccident): boolean =>
    Boolean(latest.deleted && loss.deleted && isSameStart(loss, latest));
  return [latest, ...earlier.filter((loss) => !isPartOfLatest(loss))];
}

/** An interrupted merge, or else the loss since the last backup followed by the reported ones. */
export async function currentLosses(
  search: Search,
  lastBackup: StreamEntry,
  info: StreamInfo | undefined,
  continuousBackups?: Followed,
): Promise<FoundAccident[]> {
  const unfinishedMerge = search.unfinishedMerges.get(keyOf(lastBackup));
  if (unfinishedMerge && !(await isMergeRepaired(search.repository, unfinishedMerge, info)))
    return [accident("unfinished", lastBackup, unfinishedMerge.backups.map(stateOfNote))];

  const latest = await lossSinceBackup(search, lastBackup, info);
  const losses = withLatest(latest, await reportedAccidents(search, lastBackup, continuousBackups));
  const annotated = info ? losses.map((loss) => withRestoredParts(loss, search.restores)) : losses;
  const combined = combineInterrupted(annotated, [unfinishedMerge, search.repairedMerges.get(keyOf(lastBackup))]);
  if (!info || !isBucketName(lastBackup.stream)) return combined;
  // In a crash loop, the last backup is from after the first restart.
  const restart = latest && losses.length === 1 ? await restartAccident(search, lastBackup) : undefined;
  if (restart) return combineIncident([...combined, restart]).filter((loss) => loss !== restart);
  return combineIncident(combineRollbackOfBucket(combined));
}

export async function lossesAndLoadFailures(
  search: Search,
  lastBackup: StreamEntry,
  info: StreamInfo | undefined,
): Promise<readonly FoundAccident[]> {
  return await withLoadFailures(search, await currentLosses(search, lastBackup, info), info ? [] : [lastBackup]);
}

/**
 * The open losses of a stream, without asking a server. `isRebuilt`: the stream has just been created or replaced,
 * which discards what earlier restores have recovered.
 */
export async function stillOpen(
  ofAccount: Search,
  lastBackup: StreamEntry,
  { isRebuilt = false } = {},
): Promise<readonly FoundAccident[]> {
  const search = isRebuilt ? withoutEarlierUndos(ofAccount) : ofAccount;
  const kind = wasMissing(lastBackup) ? "vanished" : "messages-lost";
  const latestLoss = precedesOpenLoss(lastBackup, search) ? [accident(kind, lastBackup, [{ entry: lastBackup }])] : [];
  const losses = [...latestLoss, ...(await reportedAccidents(search, lastBackup))];
  return losses.map((loss) => withRestoredParts(loss, search.restores));
}

async function lossSinceBackup(
  search: Search,
  lastBackup: StreamEntry,
  info: StreamInfo | undefined,
): Promise<FoundAccident | undefined> {
  const includeSmallLosses = false;
  const shownByCounters = await accidentSinceBackup(search, lastBackup, info, includeSmallLosses);
  if (shownByCounters) return shownByCounters;
  // A partial restore may have omitted too few messages for the counters to show it.
  const isPartlyRestored = info && precedesOpenLoss(lastBackup, search);
  if (isPartlyRestored) return accident("messages-lost", lastBackup, [{ entry: lastBackup }]);
  return info && (await hiddenRollback(search, lastBackup, info));
}
