import { Flag } from "../../../hints/flag.ts";
import type { MergedConsumer } from "../../../source/merge/merge-consumers.ts";
import { type GoBackReason, mostPending } from "../../../source/merge/why-go-back.ts";
import { countText, groupDigits } from "../../../text/text.ts";

/** So many consumers get lines of their own. */
const shownConsumers = 8;

const reasons: Readonly<Record<GoBackReason, string>> = {
  "keep-order": `${Flag.keepOrder} asks for that`,
  ack_policy: "its ack_policy rules out redeliveries",
  max_ack_pending: "its max_ack_pending is too low for redeliveries",
  max_deliver: "its max_deliver is too low for redeliveries",
  mem_storage: "its mem_storage rules out redeliveries",
  filter_subjects: "with filter_subjects, a purge may have made it skip messages",
  "too-many": `it lacks more than ${groupDigits(mostPending)} messages`,
  restore: "the server restores this stream without redeliveries",
  "new-consumer": "it was created after the plan",
  "late-acks": "a late acknowledgement could count for an old message",
};

/** Empty for a reason of a later release. Pure. */
export const reasonLines = (because: string | undefined): string[] =>
  Object.entries(reasons).flatMap(([reason, text]) => (reason === because ? `The reason: ${text}.` : []));

const orderOffer = `To deliver in order, use ${Flag.keepOrder}. Acknowledged messages are then delivered again.`;

const repeatsOf = ({ goesBack }: MergedConsumer): number => goesBack?.repeats ?? 0;
/** The repeats that nobody can know of: a backup does not show what was acknowledged after it. */
const doubtsOf = (one: MergedConsumer): number => Math.max(0, one.twice - repeatsOf(one));
/** A worker that is busy now may have finished when the stream is swapped. */
const mayBeReordered = ({ redelivered, goesBack }: MergedConsumer): boolean =>
  Boolean(redelivered) || goesBack?.because === "late-acks";

const againText = (repeats: number, isExact: boolean): string =>
  `${isExact ? "" : "up to "}${countText(repeats, "message")} will be delivered again`;

const goBackLines = (who: string, { because, repeats, isExact }: NonNullable<MergedConsumer["goesBack"]>): string[] => [
  `${who} goes back, so ${againText(repeats, isExact)}.`,
  ...reasonLines(because),
];

function shown(consumers: readonly MergedConsumer[], linesOf: (one: MergedConsumer) => readonly string[]): string[] {
  const sorted = consumers.toSorted((a, b) => repeatsOf(b) - repeatsOf(a) || b.twice - a.twice || b.gets - a.gets);
  const more = sorted.length - shownConsumers;
  const lines = sorted.slice(0, shownConsumers).flatMap(linesOf);
  return [...lines, ...(more > 0 ? [`${countText(more, "more consumer")}: see ${Flag.json}.`] : [])];
}

function planLines(one: MergedConsumer): string[] {
  const { name, from, gets, redelivered, goesBack, liveRepeats } = one;
  const setBack = liveRepeats ? ["It was rolled back or recreated, so it may also repeat acknowledged messages."] : [];
  const who = `Consumer "${name}"${from === "backup" ? " comes back, and" : from === "live" ? " stays, and" : ""}`;
  const head = `${who} gets ${gets === 0 ? "none" : groupDigits(gets)} of the old messages.`;
  const doubts = doubtsOf(one);
  if (goesBack) {
    return [
      head,
      ...goBackLines("It", goesBack),
      ...(doubts > 0 ? [`It may get up to ${countText(doubts, "other message")} twice.`] : []),
      ...setBack,
      ...(mayBeReordered(one) ? ["If it catches up before the swap, old messages come after newer ones instead."] : []),
    ];
  }
  return [
    `${head} ${doubts > 0 ? `It may get up to ${countText(doubts, "message")} twice.` : "It gets none twice."}`,
    ...setBack,
    ...(redelivered ? ["It keeps its position, so old messages come after newer ones."] : []),
  ];
}

/** What a plan says of the consumers of one stream. Pure. */
export const consumerLines = (consumers: readonly MergedConsumer[]): string[] => [
  ...shown(consumers, planLines),
  ...(consumers.some(mayBeReordered) ? [orderOffer] : []),
];

/** A plan counts duplicates from the current positions, and workers keep moving those until the swap. Pure. */
export const runningWorkersLines = (consumers: readonly MergedConsumer[]): string[] =>
  consumers.some(({ from }) => from !== "backup")
    ? ["More duplicates are possible if workers keep running until the swap."]
    : [];

/** Which consumers a swap has set back, and which get redeliveries. Pure. */
export const orderResultLines = (consumers: readonly MergedConsumer[]): string[] =>
  shown(
    consumers.filter(({ redelivered, goesBack }) => redelivered || goesBack),
    ({ name, redelivered = 0, goesBack }) =>
      goesBack
        ? goBackLines(`Consumer "${name}"`, goesBack)
        : [`Consumer "${name}" gets ${countText(redelivered, "old message")} after newer ones.`],
  );

/** What a plan says of the consumers of many streams. Pure. */
export function manyConsumersLines(consumers: readonly MergedConsumer[]): string[] {
  const back = consumers.flatMap(({ goesBack }) => goesBack ?? []);
  const repeats = back.reduce((sum, one) => sum + one.repeats, 0);
  const isExact = back.every((one) => one.isExact);
  const doubts = consumers.reduce((sum, one) => sum + doubtsOf(one), 0);
  const reordered = consumers.filter(mayBeReordered).length;
  return [
    ...(back.length > 0
      ? [`Going back: ${countText(back.length, "consumer")}, so ${againText(repeats, isExact)}.`]
      : []),
    ...[...new Set(back.map(({ because }) => because))].map((because) => `A reason: ${reasons[because]}.`),
    ...(doubts > 0
      ? [`Consumers may get up to ${countText(doubts, back.length > 0 ? "other message" : "message")} twice.`]
      : []),
    ...(reordered > 0
      ? [`For ${countText(reordered, "consumer")}, old messages come after newer ones.`, orderOffer]
      : []),
  ];
}
