import { sequenceRangeText } from "../../../formats/sequence-text.ts";
import { Flag } from "../../../hints/flag.ts";
import type { ConsumerMove } from "../../../repository/restores/consumer-move.ts";
import { capitalized, countText, groupDigits, timeText } from "../../../text/text.ts";
import { reasonLines } from "./consumer-lines.ts";

/** Where a consumer goes, without a full stop. `isDone`: it has gone there. Pure. */
export function moveText(
  { name, from, position, backup, kept, cause, isStateLost }: ConsumerMove,
  isDone = false,
): string {
  const who = `Consumer "${name}"`;
  if (kept?.pending.length) {
    const keepsPosition = cause !== "time" && from !== null && from >= kept.least;
    if (keepsPosition)
      return `${who} ${isDone ? "kept" : "will keep"} its position and will receive the messages it missed`;
    const pending = kept.pending.reduce((count, [first, last]) => count + last - first + 1, 0);
    const target = `sequence ${groupDigits(kept.least + 1)}, with ${countText(pending, "earlier message")} pending`;
    if (isDone) return `${who} was set to ${target}`;
    const action = from === null ? "recreated at" : "set to";
    return `${who} will be ${action} ${target}${backup === null ? "" : ` (from the backup of ${timeText(backup)})`}`;
  }
  const next = `will resume at sequence ${groupDigits(position + 1)}`;
  if (isDone) return `${who} ${from === null ? "was recreated and " : ""}${next}`;
  const source = backup === null ? "(no backup contains its position)" : `(from the backup of ${timeText(backup)})`;
  if (from === null) return `${who} will be recreated and ${next} ${source}`;
  if (cause === "ahead" && !isStateLost) return `${who} was ahead of the stream and ${next} ${source}`;
  return `${who} ${next} instead of ${groupDigits(from + 1)} ${source}`;
}

const amount = (count: number, isBound: boolean, noun = "message"): string =>
  `${isBound ? "up to " : ""}${countText(count, noun)}`;

/** What the consumer gets because of its move. Pure. */
export function deliveryLines(move: ConsumerMove): string[] {
  const { missed, isEstimate, kept } = move;
  return [
    ...(missed > 0
      ? [
          `The consumer will receive ${amount(missed, isEstimate, "missed message")}${move.cause === "time" ? "" : sequencesText(move)}.`,
        ]
      : []),
    ...(missed > 0 && kept?.pending.length
      ? [`Missed messages will arrive after newer messages. To preserve the order, add ${Flag.keepOrder}.`]
      : []),
    ...repeatLines(move),
  ];
}

/** The same with one count of duplicates. Pure. */
export function briefDeliveryLines(move: ConsumerMove): string[] {
  const { missed, isEstimate, kept } = move;
  const missedText = missed > 0 ? `${amount(missed, isEstimate, "missed message")}, with ` : "";
  return [
    `The consumer will receive ${missedText}${duplicatesText(move)}.`,
    ...(missed > 0 && kept?.pending.length
      ? [`Missed messages will arrive after newer ones, unless you pass ${Flag.keepOrder}.`]
      : []),
  ];
}

/** Pure. */
export const duplicatesText = ({ again, unsure, isEstimate }: ConsumerMove): string =>
  again + unsure === 0 ? "no duplicates" : amount(again + unsure, isEstimate || unsure > 0, "duplicate");

/** Whether the consumer will get duplicates, or messages out of order. Pure. */
export const hasSideEffects = ({ again, unsure, missed, kept }: ConsumerMove): boolean =>
  again + unsure > 0 || (missed > 0 && Boolean(kept?.pending.length));

/** The bound on the consumer's duplicates. Pure. */
export function repeatLines({ again, unsure, isEstimate, because }: ConsumerMove): string[] {
  const repeats = `${capitalized(amount(again, isEstimate))} will be redelivered.`;
  return [
    ...(again > 0 ? [repeats, ...reasonLines(because)] : []),
    ...(unsure > 0
      ? [`${capitalized(amount(unsure, true))} may be delivered twice (delivery status not in any backup).`]
      : []),
    ...(again + unsure === 0 ? ["No messages will be redelivered."] : []),
  ];
}

/** Pure. */
export const skippedLine = ({ skipped, isEstimate }: ConsumerMove): string =>
  skipped > 0
    ? `${capitalized(amount(skipped, isEstimate, "previously acknowledged message"))} will be skipped.`
    : "No messages will be skipped.";

/** Pure. */
export const goneLine = ({ gone, mayBeFewerGone }: ConsumerMove): string =>
  gone > 0
    ? `${capitalized(amount(gone, mayBeFewerGone))} cannot be delivered (no longer in the stream).`
    : "All messages that the consumer needs are still in the stream.";

function sequencesText({ kept }: ConsumerMove): string {
  const first = kept?.pending[0]?.[0];
  const last = kept?.pending.at(-1)?.[1];
  if (first === undefined || last === undefined) return "";
  return ` (${sequenceRangeText(first, last, groupDigits)})`;
}
