import { inEffect, type RestoreRecord } from "../../repository/restores/restore-records.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { FoundAccident } from "./accident.ts";

/** Adds to an accident what restores have brought back of it, if that was only a part. `restores`: oldest first. Pure. */
export function withRestoredParts(found: FoundAccident, restores: readonly RestoreRecord[]): FoundAccident {
  const times = found.states.map(({ entry }) => entry.takenAt);
  const restoredParts = inEffect(restores.filter((one) => keyOf(one) === keyOf(found)))
    .flatMap(({ compared = [] }) => compared)
    .flatMap(({ backups, part }) => (part && backups.some((time) => times.includes(time)) ? part : []));
  if (restoredParts.length === 0) return found;
  return { ...found, isPartlyRestored: true, states: found.states.map((one) => ({ ...one, restoredParts })) };
}
