import { Flag } from "../../../hints/flag.ts";
import type { MergedConsumer } from "../../../source/merge/merge-consumers.ts";
import { type GoBackReason, maxPending } from "../../../source/merge/rewind-reason.ts";
import { countText, groupDigits } from "../../../text/text.ts";
import { caution, details, inSection, inTwoLengths, type PlanLine } from "./plan-lines.ts";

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
  /** The stream will copy from its origins what it had lost since the backup. No bound includes those messages. */
  readonly copiesAgain?: boolean;
}

function planLine(consumer: MergedConsumer, { copiesAgain }: LineOptions): PlanLine {
  const { name, from, gets, redelivered, goesBack, liveRepeats } = consumer;
  const who = `Consumer "${name}"${from === "backup" ? " will be recreated and" : ""}`;
  const duplicates = doubtsOf(consumer);
  const lines = [`${who} will receive ${gets === 0 ? "no restored messages" : countText(gets, "restored message")}.`];
  const effects: string[] = [];
  if (goesBack) effects.push(...goBackLines("The consumer will be rewound", goesBack));
  if (duplicates > 0)
    effects.push(`Up to ${countText(duplicates, goesBack ? "other message" : "message")} may be delivered twice.`);
  else if (!goesBack && !copiesAgain) effects.push("No messages will be delivered twice.");
  if (copiesAgain) effects.push("Messages that the stream copies from its origin again may be delivered twice.");
  if (liveRepeats)
    effects.push("Acknowledged messages may be redelivered if the consumer was rolled back or recreated.");
  if (goesBack && mayBeReordered(consumer))
    effects.push(
      "If the consumer catches up before the stream is rebuilt, restored messages will arrive after newer messages instead.",
    );
  if (!goesBack && redelivered) effects.push("Restored messages will arrive after newer messages.");
  const hasSideEffects = duplicates > 0 || Boolean(goesBack || copiesAgain || liveRepeats || redelivered);
  return caution([...lines, ...effects].join("\n  "), hasSideEffects);
}

/** It has no tense, so a result can tell whether the plan has said the same. */
function briefLine({ name, from, gets, twice, goesBack }: MergedConsumer, { copiesAgain }: LineOptions): string {
  const changes = [...(from === "backup" ? ["recreated"] : []), ...(goesBack ? ["rewound"] : [])];
  const who = `Consumer "${name}"${changes.length > 0 ? ` (${changes.join(", ")})` : ""}`;
  const restored = gets === 0 ? "no restored messages" : countText(gets, "restored message");
  const bound = twice === 0 ? "no duplicates" : `up to ${countText(twice, "duplicate")}`;
  return `${who}: ${restored}, ${bound}${copiesAgain ? " apart from messages that the stream copies from its origin again" : ""}.`;
}

const isOutOfOrder = ({ redelivered, goesBack }: MergedConsumer): boolean => Boolean(redelivered) && !goesBack;

const briefOrderOffer = `Restored messages will arrive after newer ones, unless you pass ${Flag.keepOrder}.`;

/** Describes the effect of a merge on the consumers of one stream. Pure. */
export const consumerLines = (consumers: readonly MergedConsumer[], options: LineOptions): PlanLine[] =>
  inSection(
    "consumers",
    inTwoLengths({
      brief: [
        ...shown(consumers, (consumer) => [briefLine(consumer, options)]),
        ...(consumers.some(isOutOfOrder) ? [briefOrderOffer] : []),
      ],
      full: [
        ...shown(consumers, (consumer) => [planLine(consumer, options)]),
        ...(consumers.some(mayBeReordered) ? [caution(orderOffer)] : []),
      ],
    }),
  );

/**
 * Workers keep running after the plan, so a swap may repeat more messages than `planned` said, or choose another order.
 * The brief lines state only such differences. Pure.
 */
export function consumerOutcomeLines(
  consumers: readonly MergedConsumer[],
  planned: readonly MergedConsumer[],
  options: LineOptions,
): PlanLine[] {
  const plannedByName = new Map(planned.map((consumer) => [consumer.name, consumer]));
  const changed = consumers.filter((consumer) => {
    const expected = plannedByName.get(consumer.name);
    if (!expected) return true;
    // The plan's bound still holds for fewer duplicates.
    const twice = Math.max(consumer.twice, expected.twice);
    return briefLine({ ...consumer, twice }, options) !== briefLine(expected, options);
  });
  const isNewlyReordered = consumers.some(isOutOfOrder) && !planned.some(isOutOfOrder);
  const brief = [
    ...shown(changed, (consumer) => [briefLine(consumer, options)]),
    ...(isNewlyReordered ? ["Restored messages will arrive after newer messages."] : []),
  ];
  return inSection("consumers", inTwoLengths({ brief, full: orderResultLines(consumers) }));
}

/** A plan counts duplicates from the current positions, and workers keep moving those until the swap. Pure. */
export const runningWorkersLines = (consumers: readonly MergedConsumer[]): PlanLine[] =>
  consumers.some(({ from }) => from !== "backup")
    ? inSection(
        "consumers",
        details([caution("More duplicates are possible if consumers keep running until the stream is rebuilt.")]),
      )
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
  const cautions = (applies: boolean, text: string): PlanLine[] => (applies ? [caution(text)] : []);
  const causes = [...new Set(back.map(({ because }) => because))];
  return inSection("consumers", [
    ...cautions(
      back.length > 0,
      `${countText(back.length, "consumer")} will be rewound, so ${againText(repeats, isExact)}.`,
    ),
    ...details(causes.map((because) => caution(`Reason for rewinding: ${reasons[because]}.`))),
    ...cautions(
      doubts > 0,
      `Up to ${countText(doubts, back.length > 0 ? "other message" : "message")} may be delivered twice.`,
    ),
    ...cautions(
      reordered > 0,
      `${countText(reordered, "consumer")} will receive restored messages after newer messages.`,
    ),
    ...cautions(reordered > 0, orderOffer),
  ]);
}
