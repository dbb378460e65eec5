import { isDeepStrictEqual } from "node:util";
import type { Repository } from "../../repository/repository.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { plainState, type StreamState } from "../../source/stream-state.ts";
import { inTimeOrder, markAfterLoss } from "./accident.ts";
import type { Accidents } from "./find-accidents.ts";
import { statesWithDamage } from "./states-with-damage.ts";

/** What a cluster recovery knows of a lost stream. Its ledger can show a loss that no backup has seen. */
export interface RecoveredLoss {
  /** The backup that the recovery's plan relies on. */
  readonly planned: StreamEntry;
  /** The operator has asked for the stream. Otherwise purges and earlier losses stay open. */
  readonly isRequested: boolean;
  /** Backups that the recovery has found unusable, and has reported. */
  readonly excluded: readonly StreamEntry[];
  /** Shared by the streams of an account, because opening it reads the record of every restore. */
  readonly accidents: Accidents;
}

const isSameBackup = (left: StreamEntry, right: StreamEntry): boolean => isDeepStrictEqual(left.record, right.record);

/** The states that a merge of `latest` reads, and the planned backup. Oldest first. Throws the repository's read errors. */
export async function recoveryStates(
  repository: Repository,
  latest: StreamState,
  loss: RecoveredLoss,
): Promise<readonly StreamState[]> {
  const { planned, excluded } = loss;
  // A merge renumbers messages, but a mirror must keep the sequences of its origin.
  const { config } = await repository.readRecord(planned.record);
  const merged = config.mirror
    ? []
    : await statesOfMerge(latest, loss).catch((error: unknown) => statesWithDamage(repository, latest, error));
  const plannedState = merged.find(({ entry }) => isSameBackup(entry, planned)) ?? plainState(planned);
  // The backup of an empty placeholder would only turn a restore into a merge.
  const others = merged.filter(
    ({ entry }) => entry.messages > 0 && ![planned, ...excluded].some((other) => isSameBackup(entry, other)),
  );
  const states = inTimeOrder([...others, { ...plannedState, relation: "before" }]);
  // The workers' latest results may have been lost too, so their latest acknowledgements do not count.
  return markAfterLoss(states).map((state) => ({ ...state, coveredAcksOnly: true }));
}

async function statesOfMerge(latest: StreamState, loss: RecoveredLoss): Promise<readonly StreamState[]> {
  const { planned, isRequested, accidents } = loss;
  if (isRequested) return await accidents.latestStates(latest, { inspectsBuckets: true });
  const unrequested = (await accidents.stillOpen(latest.entry))
    .filter(({ kind, backup }) => kind === "purged" || backup < planned.takenAt)
    .flatMap(({ states }) => states);
  const states = await accidents.latestStates(latest, { isOffline: true, isAlarmingOnly: true });
  return states.filter(
    ({ entry }) => isSameBackup(entry, latest.entry) || !unrequested.some((other) => isSameBackup(entry, other.entry)),
  );
}
