import { isRelightError } from "../../errors.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import type { Session } from "../../jetstream/session.ts";
import { timings } from "../../jetstream/timings.ts";
import { versionRules } from "../../jetstream/version-rules.ts";
import { applyMerge, followsLiveMessages, type Merge } from "../../source/merge/merge-histories.ts";
import { retry } from "../../system/until.ts";
import { fullWarnings } from "../plan/full-stream.ts";
import type { PreparedRestore } from "../plan/prepare-restore.ts";
import { prepareRestore } from "../plan/prepare-restore.ts";
import { keptForCopiesWarnings, queueOriginWarnings, republishedWarnings } from "../plan/receiving-streams.ts";
import type { MergePlan, Refusal, RestoreOptions, RestorePlan, RestoreTarget } from "../plan/restore-plan.ts";
import { archiveContentBytes, asTight } from "../plan/share-quota.ts";
import { withWorkers } from "../plan/workers-in-use.ts";
import { planAppend } from "./append/plan-append.ts";
import { appendCaseOf, chooseMergeMethod } from "./choose-merge-method.ts";
import { decideMerge, type MergeDecision } from "./decide-merge.ts";
import type { MergeFacts, MergeOrder, PlanMergeOptions } from "./merge-facts.ts";
import type { MergeSteps } from "./merge-steps.ts";
import { mergeWarnings, purgedUnseen, spanOf, summaryOf } from "./merge-summary.ts";
import type { PlannedMerge } from "./planned-merge.ts";
import { readMerge } from "./read-merge.ts";
import { blockRefusals, unreadRefusals, withSuccessorHint } from "./swap-checks.ts";

/**
 * Plans the merge of one stream with its backups. The plan starts as a swap, which rebuilds the stream with both the
 * lost and the live messages. `chooseMergeMethod` may then turn it into an append.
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
    const swap = planSwap(facts, order, target, options);
    const choice = { choices: options, target, relatives: order.relatives, isBegun: facts.isAppendBegun };
    // Only the plan of an append reads the lost messages themselves, so it is made on demand.
    const appendCase = appendCaseOf(swap, choice);
    return chooseMergeMethod(swap, appendCase && (await planAppend(options, appendCase)), choice);
  };
  return await retry(options, patience, planOnce, isTransient);
}

/** Pure. */
function planSwap(
  facts: MergeFacts,
  { unfinished, relatives }: MergeOrder,
  target: RestoreTarget,
  options: RestoreOptions,
): PlannedMerge {
  const { situation, backups, live, currentConfig, config, steps } = facts;
  const { outcome, work } = decideMerge(situation);
  const merge = withOutcome(facts, outcome);
  const merged = applyMerge(merge, facts.newer);
  const prepared = prepareRestore(
    merged.source,
    { ...merged.description, config: currentConfig },
    // Where the archive would count against the quota too, a missing stream gets its max_bytes after its messages.
    live ? target : asTight(target, config),
    // The merge has applied the filter to the backups already, and it must not apply to live messages.
    { ...options, cut: undefined },
    { copies: [], inUse: withWorkers(live?.reported ?? [], facts.now) },
  );
  const moved = facts.moved && { moves: facts.moved.moves, isAlone: facts.moved.isAlone };
  const reset = facts.moved?.way === "reset" && work === "none" ? facts.moved.moves[0] : undefined;
  const content = { merge, merged, target, copies: relatives.copies };
  const summary = { ...summarize(facts, content, outcome), ...(moved && { moved }) };
  const plan =
    work === "swap"
      ? { ...withSwapFindings(prepared, facts, content), merge: summary }
      : planWithoutSwap(prepared.plan, summary, { work, reset, unfinished });
  return {
    hasReceipts: facts.hasReceipts,
    prepared: { ...prepared, plan },
    config: plan.config,
    consumers: plan.expected.consumers,
    keepOrder: merge.keepOrder,
    moved: facts.moved?.way === "none" ? undefined : moved,
    reset,
    backups,
    work,
    live,
    merge,
    merged,
    unfinished,
    copies: relatives.copies,
    copiesInRun: relatives.backedUp.map(({ config }) => config.name),
    renumbering: steps.renumbering,
    isSettled: steps.isSettled,
    backupCreated: steps.firstCreated,
  };
}

/** Adjusts what is restored to the decision. */
function withOutcome({ difference, isPublished }: MergeFacts, outcome: MergeDecision["outcome"]): Merge {
  if (outcome === "lost") return difference;
  if (outcome === "lost-with-gap") return withGap(difference, isPublished);
  // The merge is complete, or the jobs were consumed: restore no messages (`returning`) or consumers (`comingBack`).
  return { ...difference, returning: new SequenceRanges(), comingBack: new Set(), unacknowledged: new Map() };
}

/** The merged stream, and where it goes. */
interface PlannedContent extends Pick<PlannedMerge, "merge" | "merged" | "copies"> {
  readonly target: RestoreTarget;
}

function summarize(
  facts: MergeFacts,
  { merge, merged, target }: PlannedContent,
  outcome: MergeDecision["outcome"],
): MergePlan {
  const { live, steps, difference } = facts;
  const fromCopies = countFromCopies(steps.taken, merge.returning);
  const consumed = outcome === "consumed" ? difference.returning.count : 0;
  const inNoBackup = facts.canCountUnsaved ? purgedUnseen(merge, live, steps.endBeforeLoss) : null;
  const summary = summaryOf({ merge, merged, live, fromCopies, consumed, inNoBackup }, target);
  return facts.isPartlyRestored ? { ...summary, deletedSingly: spanOf(new SequenceRanges()) } : summary;
}

/** The plan for a stream that is only opened, has one consumer reset, or is left alone. */
function planWithoutSwap(
  plan: RestorePlan,
  summary: MergePlan,
  { work, reset, unfinished }: Pick<PlannedMerge, "work" | "reset" | "unfinished">,
): RestorePlan {
  return {
    ...plan,
    action: work === "open" || reset ? "merge" : "skip",
    warnings: [],
    refusals: [],
    merge: {
      ...summary,
      consumers: [],
      ...(reset && { way: "reset", waiting: [], refusedSeconds: 0, roomBytes: 0 }),
      ...(summary.consumed > 0 && { isUnclear: true }),
      // The interrupted merge has already restored as much as the limits allowed.
      ...(unfinished && { removedAgain: [] }),
    },
  };
}

/** Adds the changes, warnings and refusals of the swap to the plan that restores the merged stream. */
function withSwapFindings(prepared: PreparedRestore, facts: MergeFacts, content: PlannedContent): RestorePlan {
  const { plan } = prepared;
  const warnings = swapWarnings(prepared, facts, content);
  const refusals = swapRefusals(plan, facts, content);
  const changes = [...plan.changes];
  if (facts.live && facts.situation.followsOrigin) changes.push(followsOriginText(facts.currentConfig));
  return { ...plan, changes, warnings, refusals, action: refusals.length > 0 ? "refuse" : plan.action };
}

function swapWarnings(
  prepared: PreparedRestore,
  facts: MergeFacts,
  { merge, merged, target }: PlannedContent,
): string[] {
  const { live, config, currentConfig, interrupted } = facts;
  const { version, streams } = target;
  const size = { messages: prepared.facts.messages, bytes: archiveContentBytes(prepared.facts) };
  const warnings = [
    ...mergeWarnings({ merge, live, config, unfinished: interrupted, version }),
    ...facts.warnings.workers,
    ...fullWarnings(prepared.plan.config, size, followsLiveMessages(merge, merged)),
    ...facts.warnings.controllers,
  ];
  if (live) {
    warnings.push(...republishedWarnings(live.info, streams), ...keptForCopiesWarnings(config, streams));
    if (!versionRules(version).copiesByDurable) warnings.push(...queueOriginWarnings(currentConfig, streams));
  }
  return [...warnings, ...facts.steps.warnings, ...prepared.plan.warnings];
}

function swapRefusals(plan: RestorePlan, facts: MergeFacts, { merge, copies, target }: PlannedContent): Refusal[] {
  const { live, backups, currentConfig, interrupted } = facts;
  const refusals = plan.refusals.map((refusal) => withSuccessorHint(refusal, currentConfig.name, backups.at(-1)));
  if (!live) return refusals;
  refusals.push(...blockRefusals(live.info.config, target.version));
  // A swap that has begun must be allowed to finish.
  if (!interrupted && merge.alignment.relation === "continued") {
    refusals.push(...unreadRefusals(live, copies, merge.returning));
  }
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
  `${mirror ? "newer messages are renumbered" : "source sequence numbers are updated"} to match the origin stream. This stream is unavailable while the origin is rebuilt`;

/**
 * Makes a restored bucket skip some sequences. A running watcher resumes after the last revision that it saw, so it
 * would miss new writes that reuse the sequences of lost ones.
 *
 * Every later backup has to list the gap, so only a busy bucket gets a large one. A restore by publishing needs a
 * filler message for each skipped sequence, so its gap is small.
 */
function withGap(merge: Merge, isPublished: boolean): Merge {
  const { lastSequence } = merge.older;
  const gap = isPublished ? 10_000 : Math.min(Math.max(100_000, lastSequence), 10_000_000);
  return { ...merge, continuesAfter: Math.max(merge.continuesAfter ?? 0, lastSequence + gap) };
}
