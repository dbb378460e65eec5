import { isRelightError } from "../../errors.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import type { ConsumerInfo, StreamConfig } from "../../jetstream/api-types.ts";
import type { Session } from "../../jetstream/session.ts";
import { timings } from "../../jetstream/timings.ts";
import { versionRules } from "../../jetstream/version-rules.ts";
import type { MergeEffect } from "../../repository/restores/merge-notes.ts";
import { applyMerge, followsLiveMessages, type Merge, type Merged } from "../../source/merge/merge-histories.ts";
import { repositoryStates } from "../../source/repository-source.ts";
import { retry } from "../../system/until.ts";
import { restoresTimers, withEarlyDeliveryWarning } from "../plan/early-deliveries.ts";
import { fullWarnings } from "../plan/full-stream.ts";
import { withMirrorAheadCheck } from "../plan/mirror-ahead.ts";
import type { PreparedRestore } from "../plan/prepare-restore.ts";
import { prepareRestore, withContent } from "../plan/prepare-restore.ts";
import { keptForCopiesWarnings, publisherWarnings, queueOriginWarnings } from "../plan/receiving-streams.ts";
import { remarkText, withRemarkCodes } from "../plan/remarks.ts";
import type { MergePlan, Refusal, RestoreOptions, RestorePlan, RestoreTarget } from "../plan/restore-plan.ts";
import { asTight } from "../plan/share-quota.ts";
import { uncompressedBytes } from "../plan/store-compression.ts";
import { withWorkers } from "../plan/workers-in-use.ts";
import { planAppend } from "./append/plan-append.ts";
import { appendCaseOf, chooseMergeMethod } from "./choose-merge-method.ts";
import { timersLostInAppend, timersLostInSwap, timersLostWithPosition } from "./consumers/predict-timers.ts";
import { decideMerge, type MergeDecision } from "./decide-merge.ts";
import { MergeCheck, type MergeInputs } from "./merge-check.ts";
import type { MergeFacts, MergeOrder, PlanMergeOptions } from "./merge-facts.ts";
import type { MergeSteps } from "./merge-steps.ts";
import { mergeWarnings, purgedUnseen, spanOf, summaryOf, withMoveDuplicates } from "./merge-summary.ts";
import { planForMissed } from "./missed-plan.ts";
import { type PlannedMerge, withPlan } from "./planned-merge.ts";
import { readMerge } from "./read-merge.ts";
import { blockRefusals, unreadRefusals, withSuccessorHint } from "./swap-checks.ts";

/**
 * Plans the merge of one stream with its backups. The default plan restores lost messages by a swap, which rebuilds
 * the stream with both the lost and the live messages. `chooseMergeMethod` may then turn it into an append.
 *
 * Throws RESTORE_REFUSED, and the errors of the sources and the API.
 */
export async function planMerge(
  session: Session,
  order: MergeOrder,
  target: RestoreTarget,
  options: PlanMergeOptions,
): Promise<PlannedMerge> {
  // After an interruption, a cluster may still finish or abandon the earlier restore while the stream is read.
  const isTransient = (error: unknown): boolean =>
    order.unfinished !== undefined && isRelightError(error, "SOURCE_CHANGED", "STREAM_NOT_FOUND", "TIMEOUT");
  const patience = { withinMs: timings.cutOffRestore.withinMs + timings.election.withinMs, everyMs: 1_500 };
  const planOnce = async (): Promise<PlannedMerge> => {
    const facts = await readMerge(session, order, target, options);
    const defaultPlan = buildDefaultPlan(facts, order, target, options);
    const choice = { choices: options, target, relatives: order.relatives, isBegun: facts.isAppendBegun };
    // Only the plan of an append reads the lost messages themselves, so it is made on demand.
    const appendCase = appendCaseOf(defaultPlan, choice);
    const append = appendCase && (await planAppend(options, session.api, appendCase));
    const chosen = chooseMergeMethod(defaultPlan, append, choice);
    const withTimers = chosen.append ? withAppendedTimersWarning(chosen) : chosen;
    const planned = options.dryRun ? withEarlierLossWarning(withTimers, facts) : withTimers;
    if (!options.missed || order.unfinished) return planned;
    return withPlan(planned, planForMissed(planned.prepared.plan, options.missed));
  };
  return await retry(options, patience, planOnce, isTransient);
}

function withAppendedTimersWarning(planned: PlannedMerge): PlannedMerge {
  const plan = withEarlyDeliveryWarning(planned.prepared.plan, timersLostInAppend(planned.merge));
  return withPlan(planned, plan);
}

/** A dry run has no summary to name the losses before a chosen snapshot, which the merge does not read. */
function withEarlierLossWarning(planned: PlannedMerge, { backups, inputs }: MergeFacts): PlannedMerge {
  const { plan } = planned.prepared;
  const isOfSnapshot = repositoryStates(backups).some(({ chosenSnapshot }) => chosenSnapshot);
  if (!isOfSnapshot || !inputs.some(({ description }) => description.earlierLoss)) return planned;
  const warning = `this merge will not restore messages that were lost before its backup. To list open losses: ${shellCommand`relight undo`}`;
  return withPlan(planned, { ...plan, warnings: [...plan.warnings, warning] });
}

/** What the stream will contain, before the restore of that content is planned. */
interface Draft extends MergeDecision {
  readonly facts: MergeFacts;
  readonly order: MergeOrder;
  readonly target: RestoreTarget;
  /** What is taken from the backups: messages (`returning`) and consumers (`comingBack`). */
  readonly additions: Merge;
  /** The live stream with those additions. */
  readonly resultingStream: Merged;
}

/** Plans a swap if the stream has to be rebuilt, and otherwise whatever is left to do. Pure. */
function buildDefaultPlan(
  facts: MergeFacts,
  order: MergeOrder,
  target: RestoreTarget,
  options: RestoreOptions,
): PlannedMerge {
  const { outcome, work } = decideMerge(facts.situation);
  const additions = selectAdditions(facts, outcome);
  const resultingStream = applyMerge(additions, facts.newer);
  const draft = { facts, order, target, outcome, work, additions, resultingStream };
  const prepared = withLostTimers(draft, prepareResultingStream(draft, options));
  const plan =
    work === "swap"
      ? withMirrorAheadCheck(planWithSwap(draft, prepared), facts.originLastSequence, target.version)
      : planWithoutSwap(draft, prepared);
  return toPlannedMerge(draft, { ...prepared, plan }, new MergeCheck(checkedInputs(draft, options)));
}

/** `difference` is everything that the backups have and the live stream lacks. */
function selectAdditions({ difference, isPublished }: MergeFacts, outcome: MergeDecision["outcome"]): Merge {
  if (outcome === "lost") return difference;
  if (outcome === "lost-with-gap") return withGap(difference, isPublished);
  // An interrupted merge has restored everything, or workers may have consumed the missing messages. Add nothing.
  return { ...difference, returning: new SequenceRanges(), comingBack: new Set(), unacknowledged: new Map() };
}

/** Plans an ordinary restore, with the resulting stream in the role of the backup. */
function prepareResultingStream({ facts, target, resultingStream }: Draft, options: RestoreOptions): PreparedRestore {
  const { live, currentConfig: configBeforeFlags, config: configAfterFlags } = facts;
  return prepareRestore(
    resultingStream.source,
    { ...resultingStream.description, config: configBeforeFlags },
    // Where the archive would count against the quota too, a missing stream gets its max_bytes after its messages.
    live ? target : asTight(target, configAfterFlags),
    // The filter (`cut`) was applied to the backups already, and it must not apply to live messages.
    { ...options, cut: undefined },
    { copies: [], inUse: withWorkers(live?.reported ?? [], facts.now) },
  );
}

/** Plans again with a better prediction of lost timers than the resulting stream has, whose live consumers list none. */
function withLostTimers({ facts, target, additions, work }: Draft, prepared: PreparedRestore): PreparedRestore {
  const { live, newer, savesTimers, now } = facts;
  if (!live || work !== "swap") return prepared;
  const hasPending = live.reported.some(({ num_ack_pending }) => num_ack_pending > 0);
  const lostWithPosition = timersLostWithPosition(prepared.options.consumer);
  if (!hasPending && lostWithPosition.length === 0) return prepared;
  const canTransfer = ({ config }: ConsumerInfo): boolean =>
    savesTimers && restoresTimers(prepared.plan, config, target);
  const lostInSwap = timersLostInSwap(additions, { newer, reported: live.reported, canTransfer, now });
  // Any pending message may be a delayed one, which a replay delivers again like a new one.
  const replayed = live.reported.flatMap(({ name, num_ack_pending }) =>
    num_ack_pending > 0 && facts.moved?.moves.some((move) => move.name === name && move.cause === "time") ? name : [],
  );
  const backup = { ...prepared.backup, lostTimers: [...lostInSwap, ...lostWithPosition, ...replayed] };
  return withContent({ ...prepared, backup }, prepared.content);
}

/** The reasons for which the plan leaves messages out. The comparison accepts no more than these. */
function checkedInputs({ facts, additions }: Draft, { cut }: RestoreOptions): MergeInputs {
  const { inputs, live, config, steps, difference, skewMs } = facts;
  const removedBy = (...limits: readonly string[]): number =>
    difference.removed.reduce((sum, { limit, messages }) => sum + (limits.includes(limit) ? messages : 0), 0);
  const leftOut = difference.leftOut.reduce(
    (sum, { why, sequences }) => sum + (why === "appended" ? 0 : sequences.count),
    0,
  );
  const claims = {
    ...steps.omitted,
    finished: leftOut + difference.returning.count - additions.returning.count,
    superseded: removedBy("max_msgs_per_subject"),
    limit: removedBy("max_msgs", "max_bytes"),
  };
  const select = cut?.select;
  const { isByContent: ignoresTimes, secondCopies } = steps;
  return { backups: inputs, planned: live, config, claims, select, skewMs, ignoresTimes, secondCopies };
}

/** If a killed run has left the stream complete, its plan describes the merge. */
function effectOf({ facts, order, additions }: Draft): MergeEffect {
  const { renumbering } = facts.steps;
  const returned = additions.returning.count;
  if (returned === 0 && order.unfinished?.effect) return order.unfinished.effect;
  return { returned, ...(renumbering && { renumbered: { ...renumbering, since: String(renumbering.since) } }) };
}

function toPlannedMerge(draft: Draft, prepared: PreparedRestore, check: MergeCheck): PlannedMerge {
  const { facts, order, additions } = draft;
  const consumerNeedsNoMove = facts.moved?.way === "none";
  return {
    hasReceipts: facts.hasReceipts,
    prepared,
    config: prepared.plan.config,
    consumers: prepared.plan.expected.consumers,
    keepOrder: additions.keepOrder,
    moved: consumerNeedsNoMove ? undefined : findConsumerMoves(facts),
    effect: effectOf(draft),
    reset: findConsumerReset(draft),
    notes: facts.notes,
    backups: facts.backups,
    work: draft.work,
    live: facts.live,
    merge: additions,
    merged: draft.resultingStream,
    check,
    unfinished: order.unfinished,
    copies: order.relatives.copies,
    copiesInRun: order.relatives.backedUp.map(({ config }) => config.name),
    renumbering: facts.steps.renumbering,
    followsOrigin: facts.situation.followsOrigin,
    isSettled: facts.steps.isSettled,
    acceptsLateAcks: order.acceptsLateAcks === true,
    backupCreated: facts.steps.firstCreated,
  };
}

/** The consumers that get a new position. */
const findConsumerMoves = ({ moved }: MergeFacts) => moved && { moves: moved.moves, isAlone: moved.isAlone };

/** The one consumer that the server can reposition in place, if the stream needs nothing else. */
function findConsumerReset({ facts: { moved }, work }: Draft): PlannedMerge["reset"] {
  return moved?.way === "reset" && work === "none" ? moved.moves[0] : undefined;
}

/** The figures that the operator sees. They become the `merge` field of the plan. */
function summarize({ facts, target, outcome, additions, resultingStream }: Draft): MergePlan {
  const { live, steps, difference } = facts;
  const fromCopies = countFromCopies(steps.taken, additions.returning);
  const consumed = outcome === "consumed" ? difference.returning.count : 0;
  const [endBeforeLoss] = [steps.endBeforeLoss, steps.endBeforeMirrorGap]
    .filter((end) => end !== undefined)
    .sort((a, b) => a - b);
  const inNoBackup = facts.canCountUnsaved ? purgedUnseen(additions, live, endBeforeLoss) : null;
  const consumerMoves = findConsumerMoves(facts);
  return withMoveDuplicates({
    ...summaryOf({ merge: additions, merged: resultingStream, live, fromCopies, consumed, inNoBackup }, target),
    // No client has deleted these messages: an earlier restore has left them out, or the copy's origin has lost them.
    ...((facts.isPartlyRestored || facts.situation.followsOrigin) && { deletedSingly: spanOf(new SequenceRanges()) }),
    ...(consumerMoves && { moved: consumerMoves }),
  });
}

/** The plan for a stream that is only reopened to publishers, has one consumer reset, or is left alone. */
function planWithoutSwap(draft: Draft, { plan, options }: PreparedRestore): RestorePlan {
  const summary = summarize(draft);
  const reset = findConsumerReset(draft);
  const resetsConsumer = reset !== undefined;
  const planWithoutWarnings: RestorePlan = {
    ...plan,
    action: draft.work === "open" || resetsConsumer ? "merge" : "skip",
    warnings: [],
    refusals: [],
    merge: {
      ...summary,
      consumers: [],
      ...(resetsConsumer && { way: "reset", waiting: [], refusedSeconds: 0, roomBytes: 0 }),
      ...(summary.consumed > 0 && { isUnclear: true }),
      // The unfinished merge in the journal has already restored as much as the limits allowed.
      ...(draft.order.unfinished && { removedAgain: [] }),
    },
  };
  if (!reset) return planWithoutWarnings;
  // A reset clears all pending messages.
  const hasPending = draft.facts.live?.reported.some(
    ({ name, num_ack_pending }) => name === reset.name && num_ack_pending > 0,
  );
  return withEarlyDeliveryWarning(
    planWithoutWarnings,
    hasPending ? [reset.name] : timersLostWithPosition(options.consumer),
  );
}

/** Adds the changes, warnings and refusals of the swap to the plan that restores the resulting stream. */
function planWithSwap(draft: Draft, prepared: PreparedRestore): RestorePlan {
  const { live, situation, currentConfig: configBeforeFlags } = draft.facts;
  const { plan } = prepared;
  const summary = summarize(draft);
  const warnings = swapWarnings(draft, prepared);
  const refusals = swapRefusals(draft, prepared);
  const changes = [...plan.changes];
  if (live && situation.followsOrigin) changes.push(followsOriginText(configBeforeFlags));
  const action = refusals.length > 0 ? "refuse" : plan.action;
  return withRemarkCodes(
    { ...plan, changes, warnings, refusals, action, merge: summary },
    draft.facts.warnings.workers,
  );
}

function swapWarnings(
  { facts, target, outcome, additions, resultingStream }: Draft,
  { plan, facts: archive }: PreparedRestore,
): string[] {
  const { live, currentConfig: configBeforeFlags, config: configAfterFlags, interrupted: earlierRun } = facts;
  const { version, streams } = target;
  const size = { messages: archive.messages, bytes: uncompressedBytes(archive) };
  const warnings = [
    ...mergeWarnings({ merge: additions, live, config: configAfterFlags, unfinished: earlierRun, version }),
    ...facts.warnings.workers.map(remarkText),
    ...fullWarnings(plan.config, size, followsLiveMessages(additions, resultingStream)),
    ...facts.warnings.controllers,
  ];
  if (outcome === "lost-with-gap")
    warnings.push("the bucket's revisions resume after a large gap, so that no revision number is reused");
  if (live) {
    warnings.push(...publisherWarnings(live.info, target), ...keptForCopiesWarnings(configAfterFlags, streams));
    if (!versionRules(version).copiesByDurable) warnings.push(...queueOriginWarnings(configBeforeFlags, streams));
  }
  return [...warnings, ...facts.steps.warnings, ...plan.warnings];
}

function swapRefusals({ facts, order, target, additions }: Draft, { plan }: PreparedRestore): Refusal[] {
  const { live, backups, interrupted: earlierRun } = facts;
  const { name } = facts.currentConfig;
  const refusals = plan.refusals.map((refusal) => withSuccessorHint(refusal, name, backups.at(-1)));
  if (!live) return refusals;
  refusals.push(...blockRefusals(live.info.config, target.version));
  // A swap that an earlier run has begun must be allowed to finish.
  if (earlierRun) return refusals;
  const liveContinuesBackup = additions.alignment.relation === "continued";
  if (liveContinuesBackup) refusals.push(...unreadRefusals(live, order.relatives.copies, additions.returning));
  return refusals;
}

/**
 * Counts the restored messages that come from each mirror or origin instead of a backup. They all precede the first
 * renumbered message, so their sequences need no mapping.
 */
function countFromCopies(taken: MergeSteps["taken"], returning: SequenceRanges): MergePlan["fromCopies"] {
  return [...Map.groupBy(taken, ({ stream }) => stream)]
    .map(([stream, parts]) => ({
      stream,
      messages: parts.reduce((sum, part) => sum + part.sequences.intersection(returning).count, 0),
    }))
    .filter(({ messages }) => messages > 0);
}

const followsOriginText = ({ mirror }: StreamConfig): string =>
  `${mirror ? "newer messages are renumbered" : "source sequence numbers are updated"} to match the origin stream. This stream is unavailable until it is rebuilt`;

/**
 * Makes a restored bucket skip some sequences. A running watcher resumes after the last revision that it saw, so it
 * would miss new writes that reuse the sequences of lost ones.
 *
 * Every later backup has to list the gap, so only a busy bucket gets a large one. A restore by publishing needs a
 * filler message for each skipped sequence, so its gap is small.
 */
function withGap(additions: Merge, isPublished: boolean): Merge {
  const { lastSequence } = additions.older;
  const gap = isPublished ? 10_000 : Math.min(Math.max(100_000, lastSequence), 10_000_000);
  return { ...additions, continuesAfter: Math.max(additions.continuesAfter ?? 0, lastSequence + gap) };
}
