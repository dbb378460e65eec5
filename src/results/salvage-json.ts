import type { SalvageReport } from "../formats/salvage/salvage-report.ts";

/** A damaged archive of gigabytes can have more damages than anybody reads. */
const listedDamages = 1000;

/** What was lost of a damaged archive, and where. */
export interface SalvageJson {
  readonly lost_messages: number;
  /** Runs of lost sequences: the first and the last of each. */
  readonly lost: readonly (readonly [number, number])[];
  /** False: sequences that were deleted before the backup may be among them. */
  readonly lost_is_exact: boolean;
  /** An unknown number of messages after the last readable one may be lost as well. */
  readonly open_end: boolean;
  /** The first thousand. `offset` counts in the decoded archive, `encoded_offset` in the file. */
  readonly damages: readonly {
    readonly what: string;
    readonly entry: string | null;
    readonly offset: number | null;
    readonly encoded_offset: number | null;
    readonly bytes: number | null;
  }[];
  readonly notes: readonly string[];
}

export function salvageJson({ lost, lostIsExact, openEnd, damages, notes }: SalvageReport): SalvageJson {
  return {
    lost_messages: lost.count,
    lost: [...lost],
    lost_is_exact: lostIsExact,
    open_end: openEnd,
    damages: damages.slice(0, listedDamages).map(({ what, entry, offset, encodedOffset, bytes }) => ({
      what,
      entry: entry ?? null,
      offset: offset ?? null,
      encoded_offset: encodedOffset ?? null,
      bytes: bytes ?? null,
    })),
    notes,
  };
}

/** True when the salvaged part is less than what was backed up. */
export function isIncomplete({ lost, openEnd, notes }: SalvageReport): boolean {
  return lost.count > 0 || openEnd || notes.length > 0;
}
