import { type ComparedBackup, inEffect, type RestoreRecord } from "../../repository/restores/restore-records.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { FoundAccident } from "./accident.ts";

/** Adds to an accident what restores have brought back of it, if that was only a part. `restores`: oldest first. Pure. */
export function withRestoredParts(found: FoundAccident, restores: readonly RestoreRecord[]): FoundAccident {
  const times = found.states.map(({ entry }) => entry.takenAt);
  const partial = partsOf(inEffect(restores.filter((one) => keyOf(one) === keyOf(found))), times);
  if (partial.length === 0) return found;
  const restoredParts = partial.flatMap(({ part }) => part ?? []);
  return { ...found, isPartlyRestored: true, states: found.states.map((one) => ({ ...one, restoredParts })) };
}

/** What restores have noted of a loss, also those whose stream is gone again. `restores`: of its stream, oldest first. Pure. */
export function notedOfLoss(restores: readonly RestoreRecord[], { states }: Pick<FoundAccident, "states">) {
  const parts = partsOf(
    restores,
    states.map(({ entry }) => entry.takenAt),
  );
  return { lostBy: parts[0]?.lostBy, earlierTail: parts.at(-1)?.tail };
}

const partsOf = (restores: readonly RestoreRecord[], times: readonly string[]): readonly ComparedBackup[] =>
  restores
    .flatMap(({ compared = [] }) => compared)
    .filter(({ backups, isPart }) => isPart && backups.some((time) => times.includes(time)));
