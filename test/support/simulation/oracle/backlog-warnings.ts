import { type Alarm, isCritical } from "./alarms.ts";
import { type Finding, listIds } from "./stream-ledger.ts";

export const isBacklogWarning = ({ kind }: Alarm): boolean => kind === "expired-backlog";

export function readWarning({ text }: Alarm): { readonly consumer: string; readonly count: number } {
  const [, count = "", consumer = ""] = /at least ([\d,]+) .* consumer "(\w+)"/.exec(text) ?? [];
  return { consumer, count: Number(count.replaceAll(",", "")) };
}

/**
 * Judges the warnings about one stream after a backup. `proven`: what each consumer has missed since the previous one.
 * `maxMissed`: how many messages a consumer can have missed at all. Pure.
 */
export function* judgeBacklogWarnings(
  warnings: readonly Alarm[],
  proven: ReadonlyMap<string, readonly number[]>,
  maxMissed: (consumer: string) => number,
): Generator<Finding> {
  for (const [consumer, missed] of proven) {
    const count = warnings.map(readWarning).find((warning) => warning.consumer === consumer)?.count ?? 0;
    const text = `a limit removed ${listIds(missed)} backed-up messages before ${consumer} got them, but the status counts ${count}`;
    if (count < missed.length) yield { invariant: 2, code: "expired-silently", text };
  }
  for (const warning of warnings) {
    const { consumer, count } = readWarning(warning);
    if (isCritical(warning)) yield { invariant: 7, code: "false-alarm", text: `critical: ${warning.text}` };
    if (count > maxMissed(consumer))
      yield { invariant: 4, code: "wrong-count", text: `at most ${maxMissed(consumer)} were missed: ${warning.text}` };
  }
}
