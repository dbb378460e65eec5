/** What a restore has asked for, as far as it concerns the last backup before one loss. */
export interface LossCase {
  /** The restore has read all of that backup, and has counted what the stream lacks of it. */
  readonly isCounted: boolean;
  /** How many wanted messages that count has found absent. */
  readonly leftCount: number;
  /** The restore ends at a time or a sequence that a person has chosen, and that backup goes on after it. */
  readonly isAfterChosenEnd: boolean;
  /** The restore has taken only some subjects, keys or sequences, or could not write all keys. */
  readonly isPart: boolean;
}

/**
 * `back`: the counts show that the stream has all that is wanted of the backup. `incomplete`: they show that it has not.
 * `given-up`: what it lacks is newer than the chosen end. `compare`: it takes another comparison with the server to tell.
 */
export type LossVerdict = "back" | "incomplete" | "given-up" | "compare";

/** Pure. */
export function classifyLoss({ isCounted, leftCount, isAfterChosenEnd, isPart }: LossCase): LossVerdict {
  if (isPart) return "compare";
  if (isAfterChosenEnd) return "given-up";
  if (!isCounted) return "compare";
  return leftCount > 0 ? "incomplete" : "back";
}

/** The losses of a stream, and the point in time that a restore has chosen. */
export interface ChosenTime {
  readonly losses: readonly {
    /** The time of the last backup before the loss. */
    readonly backup: string;
    /** The restore has read that backup. */
    readonly isRead: boolean;
    /** When a backup last found an earlier loss or a restore of the stream, which may be closed by now. */
    readonly previousAt?: string | undefined;
  }[];
  readonly chosenAt: string | undefined;
  /** The whole stream goes back to that time. A merge does not: it adds what the stream had then. */
  readonly goesBack: boolean;
}

/**
 * The backups whose newer messages a person has given up by choosing an earlier time. A merge is about one loss, the
 * first after that time, and says nothing of later ones, also if it is repeated after it has closed that loss. Pure.
 */
export function givenUpByTime({ losses, chosenAt, goesBack }: ChosenTime): readonly string[] {
  if (chosenAt === undefined) return [];
  const later = losses.flatMap(({ backup, isRead }) => (!isRead && backup > chosenAt ? backup : [])).sort();
  if (goesBack) return later;
  const isAboutOtherLoss = losses.some(
    ({ backup, isRead, previousAt = "" }) => isRead || (backup === later[0] && previousAt > chosenAt),
  );
  return isAboutOtherLoss ? [] : later.slice(0, 1);
}
