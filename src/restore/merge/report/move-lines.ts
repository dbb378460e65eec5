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
    if (keepsPosition) return `${who} ${isDone ? "has kept" : "keeps"} its position, and gets what it has missed`;
    const pending = kept.pending.reduce((count, [first, last]) => count + last - first + 1, 0);
    const target = `sequence ${groupDigits(kept.least + 1)}, with ${countText(pending, "earlier message")} pending`;
    if (isDone) return `${who} was set to ${target}`;
    const action = from === null ? "recreated at" : "set to";
    return `${who} will be ${action} ${target}${backup === null ? "" : `, as in its backup of ${timeText(backup)}`}`;
  }
  const next = `goes on at sequence ${groupDigits(position + 1)}`;
  if (isDone) return `${who} ${from === null ? "is back, and " : ""}${next}`;
  const source = backup === null ? "because no backup has its position" : `as in its backup of ${timeText(backup)}`;
  if (from === null) return `${who} is created again, and ${next}, ${source}`;
  if (cause === "ahead" && !isStateLost) return `${who} was ahead of the stream. It ${next}, ${source}`;
  return `${who} ${next} instead of ${groupDigits(from + 1)}, ${source}`;
}

const amount = (count: number, isBound: boolean): string => `${isBound ? "up to " : ""}${countText(count, "message")}`;

/** What the consumer gets because of its move. Pure. */
export function deliveryLines(move: ConsumerMove): string[] {
  const { missed, again, unsure, isEstimate, kept, because } = move;
  const repeats = `${capitalized(amount(again, isEstimate))} that it has had will be delivered again.`;
  return [
    ...(missed > 0
      ? [`It gets ${amount(missed, isEstimate)} that it has missed${move.cause === "time" ? "" : sequencesText(move)}.`]
      : []),
    ...(missed > 0 && kept?.pending.length
      ? [`They come after newer ones. To keep the order, add ${Flag.keepOrder}.`]
      : []),
    ...(again > 0 ? [repeats, ...reasonLines(because)] : []),
    ...(unsure > 0 ? [`It may get ${amount(unsure, true)} twice: no backup shows whether it has had them.`] : []),
    ...(again + unsure === 0 ? ["It gets no message again."] : []),
  ];
}

/** Pure. */
export const skippedLine = ({ skipped, isEstimate }: ConsumerMove): string =>
  skipped > 0 ? `It skips ${amount(skipped, isEstimate)} that it had acknowledged by then.` : "It skips no message.";

/** Pure. */
export const goneLine = ({ gone, mayBeFewerGone }: ConsumerMove): string =>
  gone > 0
    ? `The stream no longer has ${amount(gone, mayBeFewerGone)} that it should get.`
    : "The stream has all messages that it should get.";

function sequencesText({ kept }: ConsumerMove): string {
  const [first, last] = [kept?.pending[0]?.[0], kept?.pending.at(-1)?.[1]];
  if (first === undefined || last === undefined) return "";
  return first === last
    ? ` (sequence ${groupDigits(first)})`
    : ` (sequences ${groupDigits(first)} to ${groupDigits(last)})`;
}
