import { isBucketName } from "../../../archive/read/bucket-content.ts";
import { sequenceRangeText } from "../../../formats/sequence-text.ts";
import { Flag } from "../../../hints/flag.ts";
import { isCopy } from "../../../jetstream/copies/is-copy.ts";
import type { ConsumerMove } from "../../../repository/restores/consumer-move.ts";
import { capitalized, countText, formatBytes, groupDigits } from "../../../text/text.ts";
import { formatSeconds, spanText } from "../../../time/duration.ts";
import { formatConsumerNames } from "../../plan/consumer-names.ts";
import { tailLines } from "../../plan/plan-tail.ts";
import { warningsOf } from "../../plan/remarks.ts";
import { notableRoomBytes, roomText } from "../../plan/required-space.ts";
import type { MergePlan, MessageSpan, RestorePlan } from "../../plan/restore-plan.ts";
import type { ExecutedRestore } from "../../send/execute-restore.ts";
import { consumerLines, consumerOutcomeLines, duplicateLines, runningWorkersLines } from "./consumer-lines.ts";
import {
  briefDeliveryLines,
  deliveryLines,
  duplicatesText,
  goneLine,
  hasSideEffects,
  moveText,
  repeatLines,
  skippedLine,
} from "./move-lines.ts";
import { caution, details, detailsUnless, inSection, inTwoLengths, type PlanLine, warning } from "./plan-lines.ts";
import { aftermathLines } from "./result-lines.ts";

/** From this much downtime on, the plan points to the append. */
const longDowntimeSeconds = 10;

const sequencesText = ({ firstSequence: first, lastSequence: last }: MessageSpan): string =>
  sequenceRangeText(first, last, groupDigits);

/** What a merge would do to a stream, after a heading. */
export function mergePlanLines(plan: RestorePlan, merge: MergePlan): PlanLine[] {
  const { stream, action, changes } = plan;
  const { returning, found } = merge;
  if (merge.moved?.isAlone) return movePlanLines(plan, merge, merge.moved.moves[0]);
  if (action === "skip") return [`Stream "${stream}": no messages to restore.`, ...leftOutLines(merge)];
  const { messages } = returning;
  const moves = merge.moved?.moves ?? [];
  const isOnlyOpened =
    found === "continued" && messages + moves.length === 0 && !merge.consumers.some(({ from }) => from === "backup");
  if (isOnlyOpened) return [`Stream "${stream}" is already restored and will be reopened for publishing.`];
  const isAppend = merge.way === "append";
  const which = messages > 0 ? ` (${isAppend ? "original " : ""}${sequencesText(returning)})` : "";
  const restored = `${countText(messages, "message")} will be restored`;
  const restoredLines = inTwoLengths({
    brief: [`${restored}${isAppend ? " with new sequence numbers and timestamps" : which}.`],
    full: [`${restored}${which}.`],
  });
  return [
    `Stream "${stream}"${found === "missing" ? " will be recreated" : ""}:`,
    ...(messages === 0 && moves.length > 0 ? [] : restoredLines),
    ...tailLines(plan.tail),
    ...takenLines(merge),
    ...(isAppend ? [] : stayingLines(plan, merge)),
    ...leftOutLines(merge),
    ...inSection(
      "loss",
      withoutRoom(merge).map(({ limit, displaced }) =>
        caution(
          `The skipped messages will not be restored. ${displaced ? "The data loss will stay unresolved" : "Unless a consumer still needs them, the data loss will be marked as resolved"}. To restore them, raise ${limit} first.`,
        ),
      ),
    ),
    ...inSection(
      "consumers",
      moves.flatMap((move) =>
        inTwoLengths({
          brief: [[`${moveText(move)}.`, ...briefDeliveryLines(move)].join("\n")],
          full: [caution([`${moveText(move)}.`, ...deliveryLines(move)].join("\n"), hasSideEffects(move))],
        }),
      ),
    ),
    ...consumerLines(unmoved(merge), { copiesAgain: copiesAgain(plan, merge) }),
    ...(isAppend ? appendLines : []),
    ...(isAppend || found === "missing" ? [] : swapLines(merge)),
    ...roomLines(plan, merge),
    ...(merge.otherSettings.length > 0
      ? [`These settings differ from the backup and will not be changed: ${merge.otherSettings.join(", ")}.`]
      : []),
    ...changes.map((change) => `change: ${change}`),
    ...generalWarnings(plan, merge).map(warning),
    ...warningsOf(plan).map(warning),
    ...(merge.mayAppend && !isAppend ? offerLines(merge) : []),
  ];
}

/** Where each consumer will resume, and how many duplicates it may receive. */
export const consumerResultLines = (merge: MergePlan): string[] => [
  ...(merge.moved?.moves ?? []).map((move) => [`${moveText(move, true)}.`, ...deliveryLines(move)].join(" ")),
  ...duplicateLines(unmoved(merge)),
];

/** A copy that has lost its position gets the messages after its backup from its origins a second time. */
const copiesAgain = ({ config }: RestorePlan, { found }: MergePlan): boolean => found !== "continued" && isCopy(config);

const unmoved = ({ consumers, moved }: MergePlan): MergePlan["consumers"] =>
  consumers.filter(({ name }) => !moved?.moves.some((move) => move.name === name));

/** The plan of the undo of one consumer. */
function movePlanLines(plan: RestorePlan, merge: MergePlan, move: ConsumerMove | undefined): PlanLine[] {
  const { stream, action, changes } = plan;
  if (action === "skip" || !move) {
    if (move?.gone)
      return [goneLine(move), "Rewinding cannot recover deleted messages, so the consumer will not be changed."];
    return [`Nothing to undo: the consumer has not missed or repeated any messages in "${stream}".`];
  }
  const others = unmoved(merge).filter(({ twice }) => twice > 0);
  const swap = [
    move.avoidsReset
      ? `A consumer reset would redeliver acknowledged messages, so the stream will be rebuilt instead. To reset anyway, add ${Flag.keepOrder}.`
      : "The server cannot reset this consumer, so the stream will be rebuilt. All messages will be kept.",
    ...swapLines(merge),
    ...others.map(({ name, twice }) =>
      caution(
        `Consumer "${name}" has unacknowledged messages and may receive up to ${countText(twice, "message")} twice.`,
      ),
    ),
    ...roomLines(plan, merge),
  ];
  return [
    `${moveText(move)}:`,
    ...inSection(
      "consumers",
      inTwoLengths({
        brief: briefDeliveryLines(move),
        full: [caution(deliveryLines(move).join("\n"), hasSideEffects(move))],
      }),
    ),
    ...inSection("loss", [
      ...detailsUnless(move.skipped > 0, [caution(skippedLine(move), move.skipped > 0)]),
      ...detailsUnless(move.gone > 0, [caution(goneLine(move), move.gone > 0)]),
    ]),
    ...(merge.way === "reset"
      ? ["The consumer will be reset on the server. Messages and other consumers will not be changed."]
      : swap),
    ...changes.map((change) => `change: ${change}`),
    ...warningsOf(plan).map(warning),
  ];
}

/** The lines of a plan that a summary must not lose. */
export const mergeDoubts = (plan: RestorePlan, merge: MergePlan): readonly (string | Remark)[] => [
  ...(merge.moved?.moves ?? []).map((move) => moveText(move)),
  ...leftOutRemarks(merge),
  ...(plan.action === "skip"
    ? []
    : [...roomRemarks(plan, merge), ...plan.changes, ...generalWarnings(plan, merge), ...plan.warnings]),
];

const appendLines = details([
  "Restored messages will be appended with new sequence numbers and timestamps.",
  caution("All matching consumers and subscribers will receive the restored messages."),
  "The stream will stay online, and nothing will be deleted.",
]);

const offerLines = ({ refusedSeconds }: MergePlan): PlanLine[] =>
  inTwoLengths({
    brief:
      refusedSeconds < longDowntimeSeconds
        ? []
        : [`To avoid downtime, use ${Flag.append} (changes sequence numbers and timestamps).`],
    full: [`To avoid downtime, use ${Flag.append} to publish the lost messages to the end of the stream instead.`],
  });

function swapLines({ refusedSeconds, waiting, consumers }: MergePlan): PlanLine[] {
  const rejected = `Publishes will be rejected for about ${spanText(refusedSeconds * 1000)}`;
  const pulling = formatConsumerNames(waiting.map((name) => ({ name })));
  return inTwoLengths({
    brief: [`${rejected} while the stream is rebuilt.`],
    full: [
      caution("The stream and its consumers will be deleted and rebuilt."),
      caution(`${rejected}, and consumers will wait.`),
      ...runningWorkersLines(consumers),
      ...(waiting.length > 0 ? [`Pending pull requests on ${pulling} must finish first, which can take 30 s.`] : []),
    ],
  });
}

/** Memory needs no request to the operator, because the swap checks it. */
function roomLines(plan: RestorePlan, merge: MergePlan): PlanLine[] {
  const { roomBytes, isClustered } = merge;
  const needsCheck = roomBytes >= notableRoomBytes && plan.config.storage !== "memory";
  const size = formatBytes(roomBytes);
  const text = `make sure ${size} of disk space is available on ${isClustered ? "each server" : "the server"}`;
  return inTwoLengths({
    brief: needsCheck ? [warning({ code: "disk-space", text, detail: size })] : [],
    full: roomRemarks(plan, merge).map((remark) => caution(remark.text)),
  });
}

function roomRemarks({ config }: RestorePlan, { roomBytes, isClustered }: MergePlan): Remark[] {
  const text = roomText(roomBytes, config, isClustered);
  return text
    ? [{ text: `${capitalized(text)}.`, code: "room", isWarning: false, isDetail: roomBytes < notableRoomBytes }]
    : [];
}

/** What the plan's fields say, and people have to be told. */
function generalWarnings(
  { stream, config }: RestorePlan,
  { deletedSingly, found, way, otherSettings }: MergePlan,
): string[] {
  const { messages } = deletedSingly;
  const deleted = `${countText(messages, "message")} (${sequencesText(deletedSingly)}) ${messages === 1 ? "was" : "were"}`;
  const restart = isBucketName(stream)
    ? "restart the bucket's watchers after the restore, because nats.go watchers exit if the bucket is missing for a few seconds"
    : "restart ordered consumers and watchers after the restore. Otherwise, any that had read past the end of the backup will skip new messages";
  return [
    ...(messages > 0 ? [`${deleted} deleted individually or by subject, possibly on purpose`] : []),
    ...(way === "swap" && found !== "continued" ? [restart] : []),
    ...(config.retention === "workqueue" && otherSettings.includes("retention")
      ? ["the stream was not a work queue at backup time, so already processed messages are also restored"]
      : []),
  ];
}

/** What a merge did, after a heading. The brief lines do not repeat `shownPlan`. Pure. */
export function mergeResultLines(done: ExecutedRestore, merge: MergePlan, shownPlan?: RestorePlan): PlanLine[] {
  const planned = shownPlan?.merge;
  const { plan, seconds, info, refusedSeconds } = done;
  const { messages } = merge.returning;
  const isAppend = merge.way === "append";

  const total = info.state.messages > messages ? ` (${groupDigits(info.state.messages)} in total)` : "";
  const staying = messages > 0 || merge.renumbered ? stayingLines(plan, merge, true) : [];
  // A killed run may have brought the messages back already.
  const result =
    messages > 0
      ? `Restored ${countText(messages, "message")} to stream "${plan.stream}"${total}`
      : `Stream "${plan.stream}" contains ${countText(info.state.messages, "message")}`;
  const moves = merge.moved?.moves ?? [];
  const [alone] = merge.moved?.isAlone ? moves : [];
  const moveLines = moves.flatMap((move) => [
    ...(move === alone ? [] : [`${moveText(move, true)}.`]),
    ...inTwoLengths({ brief: correctedDuplicates(move, planned), full: repeatLines(move) }),
  ]);
  // Messages that were published after the plan move by the same amount.
  const isRenumberedAsPlanned = merge.renumbered?.by === planned?.renumbered?.by;
  return [
    `Done in ${formatSeconds(seconds)}. ${alone ? moveText(alone, true) : result}.`,
    ...moveLines,
    ...details(takenLines(merge)),
    ...(isAppend
      ? details(["The restored messages were appended. The stream stayed online, and nothing was deleted."])
      : detailsUnless(merge.renumbered !== null && !isRenumberedAsPlanned, staying)),
    ...consumerOutcomeLines(unmoved(merge), planned?.consumers ?? [], { copiesAgain: copiesAgain(plan, merge) }),
    ...(refusedSeconds === undefined || isAppend
      ? []
      : details([`Publishes were rejected for ${formatSeconds(refusedSeconds)}.`])),
    ...aftermathLines(done, { shownPlan }),
  ];
}

function correctedDuplicates(move: ConsumerMove, planned: MergePlan | undefined): string[] {
  const { moves = [], isAlone } = planned?.moved ?? {};
  // The plan of a consumer's undo describes only the first move.
  const plannedMove = (isAlone ? moves.slice(0, 1) : moves).find(({ name }) => name === move.name);
  const text = duplicatesText(move);
  return plannedMove && duplicatesText(plannedMove) === text ? [] : [`Consumer "${move.name}" will receive ${text}.`];
}

/** What is left out although it may still be wanted. */
const withoutRoom = ({ removedAgain }: MergePlan): MergePlan["removedAgain"] =>
  removedAgain.filter(({ limit }) => limit === "max_msgs" || limit === "max_bytes");

const takenLines = ({ fromCopies }: MergePlan): string[] =>
  fromCopies.map(
    ({ stream, messages }) =>
      `Includes ${countText(messages, "message")} copied from stream "${stream}", because the backup does not contain them.`,
  );

function stayingLines(
  { expected }: RestorePlan,
  { staying, renumbered, returning }: MergePlan,
  isDone = false,
): PlanLine[] {
  if (staying === 0) return [];
  // After a purge of some subjects, they lie between the old ones.
  const areNewer = expected.lastSequence - staying >= returning.lastSequence;
  const kept = countText(staying, areNewer ? "newer message" : "existing message");
  const keptLine = isDone ? `Kept ${kept}.` : `${kept} will be kept.`;
  if (!renumbered) return [keptLine];
  const moved = countText(renumbered.messages, "message");
  const target = `${sequencesText(renumbered)} (shifted up by ${groupDigits(renumbered.by)})`;
  if (isDone) return [keptLine, `Renumbered ${moved} to ${target}.`];
  const full = [keptLine, caution(`${moved} will be renumbered to ${target}.`)];
  if (renumbered.messages !== staying) return full;
  return inTwoLengths({ brief: [`${kept} will be kept and renumbered to ${sequencesText(renumbered)}.`], full });
}

const leftOutTexts: Readonly<Record<MergePlan["leftOut"][number]["why"], (span: MessageSpan) => string>> = {
  appended: (span) =>
    `Skipping duplicates from an earlier append: ${countText(span.messages, "message")} (original ${sequencesText(span)}).`,
  gone: (span) =>
    `skipping ${countText(span.messages, "message")} (original ${sequencesText(span)}) that an earlier restore added and that the stream no longer contains. If they were not processed, restore them again by running the undo command with ${Flag.at}`,
  fired: (span) =>
    `skipping ${countText(span.messages, "one-time schedule")} (${sequencesText(span)}) that may have already fired`,
};

const limitTexts: Readonly<Record<string, string>> = {
  ttl: "the message TTL",
  max_msgs_per_subject: "max_msgs_per_subject, a newer rollup or an object's rename",
};

interface Remark {
  readonly text: string;
  readonly code: string;
  readonly isWarning: boolean;
  readonly isDetail?: boolean;
}

/** Explains which messages a merge does not restore. */
function leftOutRemarks({ removedAgain, inNoBackup, consumed, leftOut }: MergePlan): Remark[] {
  const remarks: Remark[] = leftOut.map((span) => ({
    text: leftOutTexts[span.why](span),
    code: span.why,
    isWarning: span.why !== "appended",
  }));
  for (const span of removedAgain) {
    const limit = limitTexts[span.limit] ?? span.limit;
    const text = `skipping ${countText(span.messages, "message")} (${sequencesText(span)}) that ${limit} would remove immediately`;
    remarks.push({ text, code: limit, isWarning: true });
  }
  if (consumed > 0) {
    const text = `Skipped ${countText(consumed, "message")} that may have been acknowledged or purged.`;
    remarks.push({ text, code: "consumed", isWarning: false });
  }
  if (inNoBackup) {
    const text = `cannot restore ${countText(inNoBackup, "message")} that no backup contains`;
    remarks.push({ text, code: "in-no-backup", isWarning: true });
  }
  return remarks;
}

const leftOutLines = (merge: MergePlan): PlanLine[] =>
  inSection(
    "loss",
    leftOutRemarks(merge).map(({ text, code, isWarning }) =>
      isWarning ? warning(text) : caution(text, code === "consumed"),
    ),
  );
