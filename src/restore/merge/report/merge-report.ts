import { isBucketName } from "../../../archive/read/bucket-content.ts";
import { Flag } from "../../../hints/flag.ts";
import type { ConsumerMove } from "../../../repository/restores/consumer-move.ts";
import { capitalized, countText, groupDigits } from "../../../text/text.ts";
import { formatSeconds, spanText } from "../../../time/duration.ts";
import { consumerNames } from "../../plan/consumer-names.ts";
import { faultLines } from "../../plan/fault.ts";
import { tailLines } from "../../plan/plan-tail.ts";
import type { MergePlan, MessageSpan, RestorePlan } from "../../plan/restore-plan.ts";
import { roomText } from "../../plan/room-needed.ts";
import type { ExecutedRestore } from "../../send/execute-restore.ts";
import { consumerLines, orderResultLines, runningWorkersLines } from "./consumer-lines.ts";
import { deliveryLines, goneLine, moveText, skippedLine } from "./move-lines.ts";

const sequencesText = ({ firstSequence: first, lastSequence: last }: MessageSpan): string =>
  first === last ? `sequence ${groupDigits(first)}` : `sequences ${groupDigits(first)} to ${groupDigits(last)}`;

/** The form of a verb that fits a count: "1 stays", "2 stay". */
const verb = (count: number, plural: string): string => (count === 1 ? `${plural}s` : plural);

/** What a merge would do to a stream. */
export function mergePlanText(plan: RestorePlan, merge: MergePlan): string {
  const { stream, action, changes, warnings } = plan;
  const { returning, found } = merge;
  if (merge.moved?.isAlone) return movePlanText(plan, merge, merge.moved.moves[0]);
  if (action === "skip") {
    return block(`Stream "${stream}" is left as it is: nothing comes back.`, leftOutLines(merge));
  }
  const { messages } = returning;
  const moves = merge.moved?.moves ?? [];
  const isOnlyOpened =
    found !== "missing" && messages + moves.length === 0 && !merge.consumers.some(({ from }) => from === "backup");
  if (isOnlyOpened) return block(`Stream "${stream}" is complete, and is opened for its publishers again.`, []);
  const isAppend = merge.way === "append";
  const which = messages > 0 ? ` (${isAppend ? "old " : ""}${sequencesText(returning)})` : "";
  return block(`Stream "${stream}"${found === "missing" ? " is created again" : ""}:`, [
    ...(messages === 0 && moves.length > 0
      ? []
      : [`${countText(messages, "message")} ${verb(messages, "come")} back${which}.`]),
    ...tailLines(plan.tail),
    ...takenLines(merge),
    ...(isAppend ? [] : stayingLines(plan, merge)),
    ...leftOutLines(merge),
    ...withoutRoom(merge).map(({ limit }) => `The loss ends without those, so raise ${limit} first if you need them.`),
    ...moves.flatMap((move) => [`${moveText(move)}.`, ...deliveryLines(withMergeDuplicates(move, merge))]),
    ...consumerLines(unmoved(merge)),
    ...(isAppend ? appendLines : found === "missing" ? [] : swapLines(merge)),
    ...roomLines(plan, merge),
    ...(merge.otherSettings.length > 0
      ? [`Settings that differ from the backup's stay: ${merge.otherSettings.join(", ")}.`]
      : []),
    ...changes.map((change) => `change: ${change}`),
    ...[...generalWarnings(plan, merge), ...warnings].map((warning) => `warning: ${warning}`),
    ...(merge.mayAppend && !isAppend ? [offer] : []),
  ]);
}

/** A merge can repeat more messages than the move alone. */
function withMergeDuplicates(move: ConsumerMove, { consumers }: MergePlan): ConsumerMove {
  const twice = consumers.find(({ name }) => name === move.name)?.twice ?? 0;
  return { ...move, unsure: Math.max(move.unsure, twice - move.again) };
}

const unmoved = ({ consumers, moved }: MergePlan): MergePlan["consumers"] =>
  consumers.filter(({ name }) => !moved?.moves.some((move) => move.name === name));

/** The plan of the undo of one consumer. */
function movePlanText(plan: RestorePlan, merge: MergePlan, move: ConsumerMove | undefined): string {
  const { stream, action, changes, warnings } = plan;
  if (action === "skip" || !move) {
    if (move?.gone)
      return block(goneLine(move), ["Moving the consumer cannot bring those back, so it is left as it is."]);
    return block(`The consumer is left as it is: it has missed no message of "${stream}", and repeats none.`, []);
  }
  const others = unmoved(merge).filter(({ twice }) => twice > 0);
  const swap = [
    move.avoidsReset
      ? `A reset would repeat acknowledged messages, so the stream will be swapped. To reset anyway, add ${Flag.keepOrder}.`
      : "The server cannot reset this consumer, so it takes a swap, which keeps every message.",
    ...swapLines(merge),
    ...others.map(
      ({ name, twice }) =>
        `Consumer "${name}" has work in flight, and may get up to ${countText(twice, "message")} twice.`,
    ),
    ...roomLines(plan, merge),
  ];
  return block(`${moveText(move)}:`, [
    ...deliveryLines(move),
    skippedLine(move),
    goneLine(move),
    ...(merge.way === "reset" ? ["The server resets it. Messages and other consumers are not touched."] : swap),
    ...changes.map((change) => `change: ${change}`),
    ...warnings.map((warning) => `warning: ${warning}`),
  ]);
}

/** The lines of a plan that a summary must not lose. */
export const mergeDoubts = (plan: RestorePlan, merge: MergePlan): readonly string[] => [
  ...(merge.moved?.moves ?? []).map((move) => moveText(move)),
  ...leftOutLines(merge),
  ...(plan.action === "skip"
    ? []
    : [...roomLines(plan, merge), ...plan.changes, ...generalWarnings(plan, merge), ...plan.warnings]),
];

const appendLines = [
  "The old messages are published after the newer ones, with new sequences and times.",
  "Every consumer and every subscriber of their subjects gets them.",
  "Nothing is deleted, and nobody is blocked.",
];

const offer = `To avoid this pause, use ${Flag.append}. The old messages are then published at the end of the stream, and nothing is deleted.`;

const swapLines = ({ refusedSeconds, waiting, consumers }: MergePlan): string[] => [
  "The stream and its consumers are deleted and built again.",
  `Publishers get errors for about ${spanText(refusedSeconds * 1000)}, and readers wait.`,
  "A publisher that does not wait for acknowledgements loses what it sends then.",
  ...runningWorkersLines(consumers),
  ...(waiting.length > 0
    ? [
        `Before that, the pulls of ${consumerNames(waiting.map((name) => ({ name })))} have to end, which can take 30 s.`,
      ]
    : []),
];

function roomLines({ config }: RestorePlan, { roomBytes, isClustered }: MergePlan): string[] {
  const text = roomText(roomBytes, config, isClustered);
  return text ? [`${capitalized(text)}.`] : [];
}

/** What the plan's fields say, and people have to be told. */
function generalWarnings(
  { stream, config }: RestorePlan,
  { deletedSingly, found, way, otherSettings }: MergePlan,
): string[] {
  const { messages } = deletedSingly;
  const deleted = `${countText(messages, "message")} (${sequencesText(deletedSingly)}) ${messages === 1 ? "was" : "were"}`;
  const restart = isBucketName(stream)
    ? "restart its watchers: those of nats.go end when their bucket is missing for some seconds"
    : "restart ordered consumers and watchers: one that was ahead of the backup skips new messages";
  return [
    ...(messages > 0 ? [`${deleted} deleted one by one or by subject, perhaps on purpose`] : []),
    ...(way === "swap" && found !== "continued" ? [restart] : []),
    ...(config.retention === "workqueue" && otherSettings.includes("retention")
      ? ["the backup is not of a work queue, so the finished jobs that it has come back too"]
      : []),
  ];
}

/** What a merge did. `isPlanShown`: what the plan said need not be repeated. */
export function mergeResultText(done: ExecutedRestore, merge: MergePlan, isPlanShown: boolean): string {
  const { plan, seconds, info, refusedSeconds, outcome, safety, safetySnapshot } = done;
  const { messages } = merge.returning;
  const isAppend = merge.way === "append";
  const back = `${countText(messages, "message")} ${messages === 1 ? "is" : "are"} back`;
  const staying = messages > 0 || merge.renumbered ? stayingLines(plan, merge) : [];
  // A killed run may have brought the messages back already.
  const result =
    messages > 0
      ? `: ${back}${info.state.messages > messages ? `. The stream now has ${groupDigits(info.state.messages)}` : ""}`
      : ` has ${countText(info.state.messages, "message")}`;
  const moves = (merge.moved?.moves ?? []).map((move) => `${moveText(move, true)}.`);
  const head = (merge.moved?.isAlone && moves.shift()) || `Stream "${plan.stream}"${result}.`;
  return block(`Done in ${formatSeconds(seconds)}. ${head}`, [
    ...moves,
    ...takenLines(merge),
    ...(isAppend
      ? ["The old messages are at the end of the stream. Nothing was deleted, and nobody was blocked."]
      : staying),
    // Workers go on after the plan, so the swap may have had to choose another way.
    ...(isPlanShown ? orderResultLines(merge.consumers) : [...leftOutLines(merge), ...consumerLines(merge.consumers)]),
    ...(refusedSeconds === undefined || isAppend
      ? []
      : [`Publishers got errors for ${formatSeconds(refusedSeconds)}.`]),
    ...(isPlanShown ? [] : [...generalWarnings(plan, merge), ...plan.warnings].map((one) => `warning: ${one}`)),
    ...faultLines(outcome),
    ...outcome.notes.map((note) => `note: ${note}`),
    ...(safety ? [`The stream as it was is in ${safety}`] : []),
    ...(safetySnapshot ? [`The stream as it was is in the held snapshot ${safetySnapshot}.`] : []),
  ]);
}

/** What is left out although it may still be wanted. */
const withoutRoom = ({ removedAgain }: MergePlan): MergePlan["removedAgain"] =>
  removedAgain.filter(({ limit }) => limit === "max_msgs" || limit === "max_bytes");

const takenLines = ({ fromCopies }: MergePlan): string[] =>
  fromCopies.map(({ stream, messages }) => `The backup lacks ${groupDigits(messages)} of them, which "${stream}" has.`);

function stayingLines({ expected }: RestorePlan, { staying, renumbered, returning }: MergePlan): string[] {
  if (staying === 0) return [];
  // After a purge of some subjects, they lie between the old ones.
  const areNewer = expected.lastSequence - staying >= returning.lastSequence;
  const stay = `${groupDigits(staying)} ${areNewer ? "newer" : "other"} ${staying === 1 ? "message" : "messages"} ${verb(staying, "stay")}`;
  if (!renumbered) return [`${stay}.`];
  const { messages, by } = renumbered;
  const who = messages === staying ? `${stay}, and` : `${stay}. ${groupDigits(messages)} of them`;
  return [
    `${who} ${verb(messages, "follow")} the old ones under new sequences, ${groupDigits(by)} higher: ${sequencesText(renumbered)}.`,
  ];
}

const leftOutTexts: Readonly<Record<MergePlan["leftOut"][number]["why"], (span: MessageSpan) => string>> = {
  appended: (span) =>
    `Back already: ${countText(span.messages, "message")} (old ${sequencesText(span)}), at the end of the stream.`,
  gone: (span) =>
    `Left out: ${countText(span.messages, "message")} (old ${sequencesText(span)}) that an earlier undo or restore brought back, and that the stream no longer has. If no worker took them, an undo with ${Flag.at} brings them back.`,
  fired: (span) =>
    `Left out: ${countText(span.messages, "one-time schedule")} (${sequencesText(span)}) that may have fired.`,
};

const limitTexts: Readonly<Record<string, string>> = {
  ttl: "their time to live",
  max_msgs_per_subject: "max_msgs_per_subject or a newer rollup",
};

function leftOutLines({ removedAgain, inNoBackup, consumed, leftOut }: MergePlan): string[] {
  return [
    ...leftOut.map((one) => leftOutTexts[one.why](one)),
    ...removedAgain.map((one) => {
      const limit = limitTexts[one.limit] ?? one.limit;
      return `Left out: ${countText(one.messages, "message")} (${sequencesText(one)}) that ${limit} would remove at once.`;
    }),
    ...(consumed > 0 ? [`Skipped ${countText(consumed, "message")} that may have been finished or purged.`] : []),
    ...(inNoBackup
      ? [`Lost: ${countText(inNoBackup, "message")} that came after the backup and before the loss.`]
      : []),
  ];
}

const block = (head: string, lines: readonly string[]): string =>
  `${head}\n${lines.map((line) => `  ${line}\n`).join("")}`;
