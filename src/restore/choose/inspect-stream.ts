import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { fetchLeaderInfo } from "../swap/leader-info.ts";
import type { FoundAccident } from "./accident.ts";
import { accidentSinceBackup } from "./accident-since-backup.ts";
import { checkQueue, deepSearch, shallowSearch } from "./check-queue.ts";
import { combineIncident, withLoweredLimit, withPurges, withRemoval } from "./combine-accidents.ts";
import { lossesAndLoadFailures } from "./current-losses.ts";
import { restartAccident } from "./earlier-accidents.ts";
import type { UnprovenRemoval } from "./queue-purges.ts";
import { removalAccidents } from "./removal-accidents.ts";
import type { Search } from "./search.ts";
import { unreportedAccident } from "./unreported-accident.ts";

export interface InspectedStream {
  readonly accidents: readonly FoundAccident[];
  /** Set if a queue has no accident, but may have had one. */
  readonly unproven?: UnprovenRemoval | undefined;
}

const newestFirst = (accidents: readonly (FoundAccident | undefined)[]): FoundAccident[] =>
  accidents.filter((found) => found !== undefined).sort((a, b) => b.backup.localeCompare(a.backup));

/** The open accidents of a stream. If there are none, it also looks for losses too small to raise an alarm. */
export async function inspectStream(search: Search, lastBackup: StreamEntry): Promise<InspectedStream> {
  const info = await fetchLeaderInfo(search.session, lastBackup.stream);
  const losses = await lossesAndLoadFailures(search, lastBackup, info);
  const { unexplained, lowered, isLoweredNeeded } = await removalAccidents(search, lastBackup, info, {
    losses,
  });
  if (losses.length > 0) {
    const { purges } = await checkQueue(search, lastBackup, info, { ...shallowSearch, losses });
    // Open losses come first: the command in an alarm must undo that loss, and not an intentional limit.
    return {
      accidents: withRemoval(withLoweredLimit(withPurges(losses, purges), lowered), unexplained),
    };
  }
  const { purges, unproven } = await checkQueue(search, lastBackup, info, unexplained ? shallowSearch : deepSearch);
  // The same holds for the command in a warning.
  const warned = newestFirst([unexplained, isLoweredNeeded ? lowered : undefined]);
  const minorLoss = purges.length + warned.length > 0 ? undefined : await lossWithoutAlarm(search, lastBackup, info);
  const others = newestFirst([minorLoss, isLoweredNeeded ? undefined : lowered]);
  const accidents = [...combineIncident(purges), ...warned, ...others];
  return accidents.length === 0 ? { accidents, unproven } : { accidents };
}

async function lossWithoutAlarm(
  search: Search,
  lastBackup: StreamEntry,
  info: StreamInfo | undefined,
): Promise<FoundAccident | undefined> {
  const includeSmallLosses = true;
  return (
    (await restartAccident(search, lastBackup)) ??
    (await accidentSinceBackup(search, lastBackup, info, includeSmallLosses)) ??
    (await unreportedAccident(search, lastBackup, deepSearch.maxSnapshots))
  );
}
