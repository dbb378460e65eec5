import { Flag } from "../../hints/flag.ts";
import type { Amount, StreamStart, Tail, WholeReason } from "../../source/tail/stream-start.ts";
import { countText, formatBytes, groupDigits } from "../../text/text.ts";
import { spanText } from "../../time/duration.ts";
import { formatConsumerNames } from "./consumer-names.ts";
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
  const skippers = formatConsumerNames(skipping.map((one) => ({ name: one })));
  return [
    isHeldBack &&
      history.messages > 0 &&
      restored.bytes >= noticeableBytes &&
      `consumer "${name}" is so far behind that most of the stream has to be restored. If the consumer is unused, ` +
        `choose a start time instead, with ${Flag.after} on the restore command`,
    restored.messages === 0 &&
      history.messages > 0 &&
      "no messages will be restored, because the requested start is after the last message",
    skipping.length > 0 && `${skippers} will skip any unprocessed messages before the requested start`,
    history.messages > 0 &&
      "consumers that replay the whole stream will miss the older messages until they are restored. Restore event-sourced streams in full",
  ].filter((text) => text !== false);
}

const wholeTexts: Readonly<Record<Exclude<WholeReason, "origin">, string>> = {
  "key-value": "old messages in a KV bucket can be current values",
  objects: "old messages in an object store can be current objects",
  mqtt: "MQTT streams contain sessions and retained messages",
  counters: "old messages contain counter totals",
  schedules: "old messages define message schedules",
  rollups: "the stream allows rollups, so an old message can be a subject's current state",
  "per-subject": "the stream has a per-subject limit, so an old message can be a subject's current state",
  mirror: "the stream is a mirror",
  sources: "the stream would copy the omitted messages from its sources again",
  queue: "the stream retains only unacknowledged messages",
  sealed: "older messages cannot be added to a sealed stream later",
  "no-consumer": "the stream has no durable consumer to determine the start",
};

/** Why nothing stays in the backup. Pure. */
export function wholeText({ reason, name }: StreamStart): string {
  if (reason === "origin") return `stream "${name}" mirrors or sources it`;
  if (reason === "consumer") return `consumer "${name}" may still need the first message`;
  if (reason === "duplicate-window") return "all messages are within the duplicate window";
  return reason === "chosen" ? "there are no messages before the requested start" : wholeTexts[reason];
}

export const secondsText = ({ seconds }: TimedAmount): string => spanText(seconds * 1_000, { roundUp: true });

/** The lines of a plan. `isDone`: those of a result, which has a measured time. Pure. */
export function tailLines(tail: TailPlan | undefined, isDone = false): readonly string[] {
  if (!tail) return [];
  const { restored, history, firstSequence, reason, name } = tail;
  const sized = (one: TimedAmount): string => `${countText(one.messages, "message")}, ${formatBytes(one.bytes)}`;
  const timed = (one: TimedAmount): string => `${sized(one)}, estimated restore time ${secondsText(one)}`;
  if (history.messages === 0) {
    return restored.messages > 0
      ? [`Full restore, because ${wholeText(tail)}${isDone ? "" : ` (${timed(restored)})`}.`]
      : [];
  }
  let why = "to include the duplicate window and all messages that consumers still need";
  if (reason === "consumer") why = `the oldest message that consumer "${name}" may still need`;
  else if (reason === "chosen") why = "as requested";
  const start = `The restore starts at sequence ${groupDigits(firstSequence)}, ${why}.`;
  return isDone ? [start] : [start, `To restore: ${timed(restored)}.`, `Left in the backup: ${timed(history)}.`];
}
