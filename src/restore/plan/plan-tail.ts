import { Flag } from "../../hints/flag.ts";
import type { Amount, StreamStart, Tail, WholeReason } from "../../source/tail/stream-start.ts";
import { countText, formatBytes, groupDigits } from "../../text/text.ts";
import { spanText } from "../../time/duration.ts";
import { consumerNames } from "./consumer-names.ts";
import { restoreSeconds } from "./restore-seconds.ts";

export interface TimedAmount extends Amount {
  /** An estimate of how long its restore takes. */
  readonly seconds: number;
}

/** What `--tail`, `--first-seq` or `--after` means for one stream. */
export interface TailPlan extends StreamStart {
  readonly restored: TimedAmount;
  /** What stays in the backup. It has no messages if the stream is restored whole. */
  readonly history: TimedAmount;
}

/** Pure. */
export function planTail(tail: Tail, isClustered: boolean): TailPlan {
  const timed = (amount: Amount): TimedAmount => ({
    ...amount,
    seconds: amount.messages > 0 ? restoreSeconds(amount, isClustered) : 0,
  });
  return { ...tail, restored: timed(tail.restored), history: timed(tail.history) };
}

/** The time for less than this is not worth a warning. */
const noticeableBytes = 1024 * 1024;

/** Pure. */
export function tailWarnings({ reason, name, skipping = [], restored, history }: Tail): readonly string[] {
  const isHeldBack = reason === "consumer" && restored.bytes > history.bytes;
  const skippers = consumerNames(skipping.map((one) => ({ name: one })));
  return [
    isHeldBack &&
      history.messages > 0 &&
      restored.bytes >= noticeableBytes &&
      `consumer "${name}" is so far behind that the tail is most of the stream; if nobody uses it, name a start with ${Flag.after} in place of ${Flag.tail}`,
    restored.messages === 0 && history.messages > 0 && "the start is after its last message, so no message is restored",
    skipping.length > 0 && `${skippers} may not have had all messages before the start, and will skip those`,
    history.messages > 0 &&
      "until the history is back, a consumer that wants all messages gets too few, so a tail does not suit event sourcing",
  ].filter((text) => text !== false);
}

const wholeTexts: Readonly<Record<Exclude<WholeReason, "origin">, string>> = {
  "key-value": "the old messages of a KV bucket are the values of its keys",
  objects: "the old messages of an object store are its objects",
  mqtt: "the streams of MQTT hold sessions and retained messages",
  counters: "old messages hold the totals of its counters",
  schedules: "old messages are its schedules",
  rollups: "it allows rollups, so an old message can be the state of a subject",
  "per-subject": "it has a limit per subject, so an old message can be the state of a subject",
  mirror: "it is a mirror, and has to match its origin",
  sources: "it has sources, and would copy again what is left out",
  queue: "it keeps only messages that are not acknowledged yet",
  sealed: "it is sealed, so the history could not be added later",
  "no-consumer": `no durable consumer tells which messages are needed; ${Flag.after} or ${Flag.firstSeq} names a start`,
};

/** Why nothing stays in the backup. Pure. */
export function wholeText({ reason, name }: StreamStart): string {
  if (reason === "origin") return `"${name}" copies from it`;
  if (reason === "consumer") return `consumer "${name}" may still need its first message`;
  if (reason === "duplicate-window") return "no message is older than its duplicate window";
  return reason === "chosen" ? "no message is before the start" : wholeTexts[reason];
}

export const secondsText = ({ seconds }: TimedAmount): string => spanText(seconds * 1_000, { roundUp: true });

/** The lines of a plan. `isDone`: those of a result, which has a measured time. Pure. */
export function tailLines(tail: TailPlan | undefined, isDone = false): readonly string[] {
  if (!tail) return [];
  const { restored, history, firstSequence, reason, name } = tail;
  const sized = (one: TimedAmount): string => `${countText(one.messages, "message")}, ${formatBytes(one.bytes)}`;
  const timed = (one: TimedAmount): string => `${sized(one)}, about ${secondsText(one)}`;
  if (history.messages === 0) {
    return restored.messages > 0 ? [`Whole, because ${wholeText(tail)}${isDone ? "" : ` (${timed(restored)})`}.`] : [];
  }
  const why =
    reason === "consumer"
      ? `the oldest that consumer "${name}" may still need`
      : reason === "chosen"
        ? "as requested"
        : "which covers the duplicate window and every consumer";
  const start = `The tail begins at sequence ${groupDigits(firstSequence)}, ${why}.`;
  return isDone ? [start] : [start, `Restored now: ${timed(restored)}.`, `Left in the backup: ${timed(history)}.`];
}
