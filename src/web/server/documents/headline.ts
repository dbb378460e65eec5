import { dayWords, spanText } from "../../../duration.ts";
import type { Alarm } from "../../../maintenance/overview/alarm.ts";
import type { OverviewTotal } from "../../../maintenance/overview/overview.ts";
import { groupDigits, shortNameList } from "../../../text.ts";

export interface HeadlineFacts {
  readonly now: Date;
  /** Worst first. */
  readonly alarms: readonly Pick<Alarm, "text" | "cure">[];
  readonly total: OverviewTotal | null;
  /** Streams with which nothing is wrong. */
  readonly safe: number;
  /** Streams that wait for their first backup. `total` does not count them. */
  readonly withoutBackup?: readonly string[];
  /** How many streams exist only in the repository. */
  readonly deleted?: number;
  /** A verification or a drill has found a backup that does not restore. */
  readonly mayNotRestore?: boolean;
}

/**
 * The page's first words: what is wrong and what to do, or that nothing is, and what a disaster would cost now. A
 * sentence each. Pure.
 */
export function headline(facts: HeadlineFacts): readonly string[] {
  const { now, alarms, total, safe, withoutBackup = [], deleted = 0, mayNotRestore = false } = facts;
  const [worst, ...others] = alarms;
  if (!worst && !total && withoutBackup.length === 0) {
    return deleted > 0
      ? ["The servers no longer have any of these streams.", "Open a stream to restore it from its last backup."]
      : ["Nothing is backed up here yet.", "Begin with: relight backup"];
  }
  const waiting = `${counted(withoutBackup.length, "stream has", "streams have")} no backup yet`;
  const isCostKnown = withoutBackup.length === 0 && !mayNotRestore;
  return [
    ...(worst ? [asSentence(worst.text), asSentence(worst.cure)] : []),
    ...(others.length > 0 ? [`${counted(others.length, "more thing is", "more things are")} wrong.`] : []),
    ...(withoutBackup.length > 0 ? [`${waiting} and would be lost completely: ${shortNameList(withoutBackup)}.`] : []),
    ...(total && safe > 0 ? [`${counted(safe, "stream is", "streams are")} safe.`] : []),
    ...(total && isCostKnown ? costOf(total, now) : []),
    ...(mayNotRestore ? ["If everything were lost now, some messages might not come back."] : []),
  ];
}

function costOf({ lossMs, restoreMs, provenAt }: OverviewTotal, now: Date): readonly string[] {
  const lost = `If everything were lost now, ${spanWords(lossMs)} of messages would be gone`;
  if (restoreMs === null) return [`${lost}.`, "The time to restore is unknown until every stream has had a drill."];
  const proof = provenAt === null ? "" : ` (proven ${dayWords(new Date(provenAt), now)})`;
  return [`${lost}, and you would be back in about ${spanWords(restoreMs)}${proof}.`];
}

const counted = (count: number, one: string, several: string): string =>
  `${groupDigits(count)} ${count === 1 ? one : several}`;

/** Names of streams stay as they are. */
function asSentence(text: string): string {
  const begun = text.replace(
    /^(?:account|the|a|no|nothing|server|stream)(?= )/,
    (word) => word[0]?.toUpperCase() + word.slice(1),
  );
  return /[.!?]$/.test(begun) ? begun : `${begun}.`;
}

const spanWords = (ms: number): string => spanText(ms, { roundUp: true, inWords: true });
