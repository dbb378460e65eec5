import { Flag } from "../../../hints/flag.ts";
import type { MergedConsumer } from "../../../source/merge/merge-consumers.ts";
import { type GoBackReason, maxPending } from "../../../source/merge/rewind-reason.ts";
import { countText, groupDigits } from "../../../text/text.ts";
import { caution, type PlanLine } from "./plan-lines.ts";

/** So many consumers get lines of their own. */
const shownConsumers = 8;

const reasons: Readonly<Record<GoBackReason, string>> = {
  "keep-order": `${Flag.keepOrder} was specified`,
  ack_policy: "the consumer's ack_policy does not support selective redelivery",
  max_ack_pending: "the consumer's max_ack_pending is too low for selective redelivery",
  max_deliver: "the consumer's max_deliver is too low for selective redelivery",
  mem_storage: "in-memory consumers (mem_storage) do not support selective redelivery",
  filter_subjects: "a purge can cause a consumer with filter_subjects to skip messages",
  "too-many": `the consumer missed more than ${groupDigits(maxPending)} messages`,
  restore: "the server cannot restore pending redeliveries for this stream",
  "new-consumer": "the consumer was created after the plan",
  "late-acks": "a late acknowledgement could apply to a restored message",
};

/** Empty for a reason of a later release. Pure. */
export const reasonLines = (because: string | undefined): string[] =>
  Object.entries(reasons).flatMap(([reason, text]) => (reason === because ? `Reason: ${text}.` : []));

const orderOffer = `To deliver messages in their original order, pass ${Flag.keepOrder}. Acknowledged messages will then be redelivered.`;

const repeatsOf = ({ goesBack }: MergedConsumer): number => goesBack?.repeats ?? 0;
/** The repeats that nobody can know of: a backup does not show what was acknowledged after it. */
const doubtsOf = (one: MergedConsumer): number => Math.max(0, one.twice - repeatsOf(one));
/** A worker that is busy now may have finished when the stream is swapped. */
const mayBeReordered = ({ redelivered, goesBack }: MergedConsumer): boolean =>
  Boolean(redelivered) || goesBack?.because === "late-acks";

const againText = (repeats: number, isExact: boolean): string =>
  `${isExact ? "" : "up to "}${countText(repeats, "message")} will be redelivered`;

const goBackLines = (
  rewind: string,
  { because, repeats, isExact }: NonNullable<MergedConsumer["goesBack"]>,
): string[] => [`${rewind}, so ${againText(repeats, isExact)}.`, ...reasonLines(because)];

function shown<Line>(
  consumers: readonly MergedConsumer[],
  linesOf: (one: MergedConsumer) => Line[],
): (Line | string)[] {
  const sorted = consumers.toSorted((a, b) => repeatsOf(b) - repeatsOf(a) || b.twice - a.twice || b.gets - a.gets);
  const more = sorted.length - shownConsumers;
  const lines = sorted.slice(0, shownConsumers).flatMap(linesOf);
  return [
    ...lines,
    ...(more > 0 ? [`${countText(more, "more consumer")} not shown (use ${Flag.json} for the full list).`] : []),
  ];
}

interface LineOptions {
  readonly isDone?: boolean;
  /** The stream will copy from its origins what it had lost since the backup. No bound includes those messages. */
  readonly copiesAgain?: boolean;
}

function planLine(consumer: MergedConsumer, { isDone, copiesAgain }: LineOptions): PlanLine {
  const { name, from, gets, redelivered, goesBack, liveRepeats } = consumer;
  const be = isDone ? "was" : "will be";
  const who = `Consumer "${name}"${from === "backup" ? ` ${be} recreated and` : ""}`;
  const duplicates = doubtsOf(consumer);
  const lines = [`${who} will receive ${gets === 0 ? "no restored messages" : countText(gets, "restored message")}.`];
  const details: string[] = [];
  if (goesBack) details.push(...goBackLines(`The consumer ${be} rewound`, goesBack));
  if (duplicates > 0)
    details.push(`Up to ${countText(duplicates, goesBack ? "other message" : "message")} may be delivered twice.`);
  else if (!goesBack && !copiesAgain) details.push("No messages will be delivered twice.");
  if (copiesAgain) details.push("Messages that the stream copies from its origin again may be delivered twice.");
  if (liveRepeats)
    details.push("Acknowledged messages may be redelivered if the consumer was rolled back or recreated.");
  if (goesBack && mayBeReordered(consumer))
    details.push(
      "If the consumer catches up before the stream is rebuilt, restored messages will arrive after newer messages instead.",
    );
  if (!goesBack && redelivered) details.push("Restored messages will arrive after newer messages.");
  const hasSideEffects = duplicates > 0 || Boolean(goesBack || copiesAgain || liveRepeats || redelivered);
  return caution([...lines, ...details].join("\n  "), hasSideEffects);
}

/** Describes the effect of a merge on the consumers of one stream. Pure. */
export const consumerLines = (consumers: readonly MergedConsumer[], options: LineOptions): PlanLine[] => [
  ...shown(consumers, (consumer) => [planLine(consumer, options)]),
  ...(consumers.some(mayBeReordered) ? [caution(orderOffer)] : []),
];

/** A plan counts duplicates from the current positions, and workers keep moving those until the swap. Pure. */
export const runningWorkersLines = (consumers: readonly MergedConsumer[]): PlanLine[] =>
  consumers.some(({ from }) => from !== "backup")
    ? [caution("More duplicates are possible if consumers keep running until the stream is rebuilt.")]
    : [];

/** Which consumers a swap has set back, and which get redeliveries. Pure. */
export const orderResultLines = (consumers: readonly MergedConsumer[]): string[] =>
  shown(
    consumers.filter(({ redelivered, goesBack }) => redelivered || goesBack),
    ({ name, redelivered = 0, goesBack }) =>
      goesBack
        ? goBackLines(`Consumer "${name}" was rewound`, goesBack)
        : [`Consumer "${name}" will receive ${countText(redelivered, "restored message")} after newer messages.`],
  );

/** One line for each consumer that may receive duplicates, for a report that has shown no plan. Pure. */
export const duplicateLines = (consumers: readonly MergedConsumer[]): string[] =>
  shown(
    consumers.filter(({ twice }) => twice > 0),
    ({ name, twice }) => [`Up to ${countText(twice, "message")} may be delivered twice to consumer "${name}".`],
  );

/** What a plan says of the consumers of many streams. Pure. */
export function manyConsumersLines(consumers: readonly MergedConsumer[]): PlanLine[] {
  const back = consumers.flatMap(({ goesBack }) => goesBack ?? []);
  const repeats = back.reduce((sum, one) => sum + one.repeats, 0);
  const isExact = back.every((one) => one.isExact);
  const doubts = consumers.reduce((sum, one) => sum + doubtsOf(one), 0);
  const reordered = consumers.filter(mayBeReordered).length;
  return [
    ...(back.length > 0
      ? [`${countText(back.length, "consumer")} will be rewound, so ${againText(repeats, isExact)}.`]
      : []),
    ...[...new Set(back.map(({ because }) => because))].map((because) => `Reason for rewinding: ${reasons[because]}.`),
    ...(doubts > 0
      ? [`Up to ${countText(doubts, back.length > 0 ? "other message" : "message")} may be delivered twice.`]
      : []),
    ...(reordered > 0
      ? [`${countText(reordered, "consumer")} will receive restored messages after newer messages.`, orderOffer]
      : []),
  ].map((text) => caution(text));
}
