import { inEffect, type RestoreRecord } from "../../repository/restores/restore-records.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { FoundAccident } from "./accident.ts";

/** Adds to an accident what restores have brought back of it, if that was only a part. `restores`: oldest first. Pure. */
export function withRestoredParts(found: FoundAccident, restores: readonly RestoreRecord[]): FoundAccident {
  const times = found.states.map(({ entry }) => entry.takenAt);
  const partial = inEffect(restores.filter((one) => keyOf(one) === keyOf(found)))
    .flatMap(({ compared = [] }) => compared)
    .filter(({ backups, isPart }) => isPart && backups.some((time) => times.includes(time)));
  if (partial.length === 0) return found;
  const restoredParts = partial.flatMap(({ part }) => part ?? []);
  return { ...found, isPartlyRestored: true, states: found.states.map((one) => ({ ...one, restoredParts })) };
}
