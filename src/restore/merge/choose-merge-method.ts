import { hintOf, isRelightError, RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { hintWith } from "../../hints/hint.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import { versionRules } from "../../jetstream/version-rules.ts";
import { warningsOfMessages } from "../../source/merge/merge-histories.ts";
import { type Choices, changesSettings } from "../plan/choices.ts";
import { formatConsumerNames } from "../plan/consumer-names.ts";
import type { MergePlan, Refusal, RestorePlan, RestoreTarget } from "../plan/restore-plan.ts";
import { copiesAhead, streamRefusal } from "./append/append-checks.ts";
import type { AppendCase, PlannedAppend } from "./append/plan-append.ts";
import type { LiveHistory } from "./live-history.ts";
import { spanOf } from "./merge-summary.ts";
import { type PlannedMerge, withPlan } from "./planned-merge.ts";
import type { Relatives } from "./relatives.ts";
import { lateAckWarnings } from "./renumbered-jobs.ts";

// A merge has two methods. A swap rebuilds the stream with the lost messages at their original sequences, and may have
// to renumber the live ones. An append publishes the lost messages at the end of the live stream. Every merge is
// planned as a swap first, and this file turns that plan into an append where one is wanted and possible.

const appendOffer = `Alternatively, pass ${Flag.append} to publish the lost messages to the end of the stream without deleting anything.`;

interface MethodInput {
  readonly choices: Choices;
  readonly target: RestoreTarget;
  readonly relatives: Relatives;
  /** An earlier append to the stream was interrupted. */
  readonly isBegun: boolean;
}

function renumbersLiveMessages({ live, merge }: PlannedMerge): boolean {
  const shiftOfNewestSequences = merge.alignment.newer.last;
  return shiftOfNewestSequences > 0 && (live?.lastSequence ?? 0) > 0;
}

function findAppendObstacle({
  live,
  unfinished: interruptedSwap,
  moved: consumerMoves,
}: PlannedMerge): Refusal | undefined {
  const hasSavedStream = Boolean(interruptedSwap?.saved.length);
  if (!consumerMoves) return live && streamRefusal(live.info, hasSavedStream);
  return {
    code: "append",
    text: `${formatConsumerNames(consumerMoves.moves)} would skip messages, because an append cannot rewind consumers`,
    hint: `Omit ${Flag.append}.`,
  };
}

/** Without a flag, the method is an append only to resume one, or to avoid renumbering the jobs of a work queue. */
function wantsAppend(swap: PlannedMerge, { choices, relatives, isBegun: hasInterruptedAppend }: MethodInput): boolean {
  if (choices.append !== undefined) return choices.append;
  if (hasInterruptedAppend) return true;
  const renumbersJobs = renumbersLiveMessages(swap) && swap.live?.info.config.retention === "workqueue";
  // Only a swap changes settings, and keeps the sequences that mirrors and sources refer to.
  const hasCopies = relatives.copies.length + relatives.backedUp.length > 0;
  const needsSwap = changesSettings(choices) || hasCopies || swap.unfinished !== undefined;
  return renumbersJobs && !needsSwap;
}

/** The input for `planAppend`. Undefined if an append is not wanted or not possible. Pure. */
export function appendCaseOf(swap: PlannedMerge, input: MethodInput): AppendCase | undefined {
  const { live, merge } = swap;
  const { target, relatives } = input;
  if (!live || swap.work !== "swap") return undefined;
  if (findAppendObstacle(swap) || !wantsAppend(swap, input)) return undefined;
  const summary = swap.prepared.plan.merge;
  const wasCreatedAnew = summary?.found === "created-anew";
  const { copies } = relatives;
  const sourcesBeginAgain = versionRules(target.version).remembersOrigins;
  const faults = copiesAhead(relatives.copies, live.info, { wasCreatedAnew, sourcesBeginAgain });
  // The last entry of a consumer wins. The plan's entries also count repeats where the exact state is unknown.
  const outcomes = [...swap.merged.outcomes, ...(summary?.consumers ?? [])];
  return { merge, live, target, wasCreatedAnew, copies, faults, outcomes };
}

/** Turns a planned swap into the append, if there is one and nothing refuses it. Pure. */
export function chooseMergeMethod(
  swap: PlannedMerge,
  append: PlannedAppend | undefined,
  { choices }: MethodInput,
): PlannedMerge {
  const { live } = swap;
  const { plan } = swap.prepared;
  if (!live || swap.work !== "swap") return swap;
  const obstacle = findAppendObstacle(swap);
  const appendRefusals = append?.refusals ?? (obstacle ? [obstacle] : []);
  if (append && appendRefusals.length === 0)
    return switchToAppend(swap, append, appendPlan(plan, append, live, choices));
  // An explicit request for an append never falls back to a swap.
  if (choices.append) return withPlan(swap, { ...plan, action: "refuse", warnings: [], refusals: appendRefusals });

  // The merge stays a swap. An append is offered as the alternative, unless lowered limits have to be reverted.
  const mayAppend = appendRefusals.length === 0 && Object.keys(choices.limits ?? {}).length === 0;
  return withPlan(swap, swapPlanWithAdvice(swap, choices, mayAppend));
}

function switchToAppend(swap: PlannedMerge, append: PlannedAppend, plan: RestorePlan): PlannedMerge {
  const changesStream = plan.action === "merge";
  const withoutSwap = { work: "none", renumbering: undefined, effect: { returned: swap.effect.returned } } as const;
  return { ...withPlan(swap, plan), ...withoutSwap, append: changesStream ? append : undefined };
}

function swapPlanWithAdvice(swap: PlannedMerge, choices: Choices, mayAppend: boolean): RestorePlan {
  const { plan } = swap.prepared;
  const withOffer = (refusal: Refusal): Refusal => ({ ...refusal, hint: `${refusal.hint} ${appendOffer}` });
  return {
    ...plan,
    refusals: mayAppend ? plan.refusals.map(withOffer) : plan.refusals,
    warnings: [...lateAckWarnings(swap), ...plan.warnings, ...cancelWarnings(swap, choices)],
    merge: plan.merge && { ...plan.merge, mayAppend },
  };
}

/** An interrupted swap can be cancelled as long as it has not saved the stream. */
function cancelWarnings(
  { unfinished: interruptedSwap, prepared }: PlannedMerge,
  { withOrigins: isSiteRestore }: Choices,
): string[] {
  if (!interruptedSwap || interruptedSwap.saved.length > 0) return [];
  // The restore of a whole site repeats its warnings at the end, when this one would be stale.
  if (isSiteRestore) return [];
  const cancel = shellCommand`relight undo ${prepared.plan.stream} --cancel`;
  return [`consumers are still blocked by an unfinished undo. To cancel the undo instead: ${cancel}`];
}

/** Suggests an append in the hint of a swap that was refused before it changed anything. Pure. */
export function withAppendOffer(error: unknown, { merge }: RestorePlan): unknown {
  if (!merge?.mayAppend || !isRelightError(error, "RESTORE_REFUSED", "PERMISSION_DENIED")) return error;
  const hint = hintWith`${hintOf(error)} ${appendOffer}`;
  return new RelightError(error.code, error.message, { cause: error, context: error.context, hint });
}

function appendPlan(plan: RestorePlan, append: PlannedAppend, live: LiveHistory, choices: Choices): RestorePlan {
  const { sequences, consumers, removed, comingBack, bytes } = append;
  const { config, state } = live.info;
  const liftsMaxAge = Boolean(choices.liftMaxAge && config.max_age);
  const summary = plan.merge as MergePlan;
  const changesStream = sequences.count + comingBack.length > 0;
  const lastSequence = state.last_seq + sequences.count;
  return {
    ...plan,
    action: changesStream ? "merge" : "skip",
    config: liftsMaxAge ? { ...config, max_age: 0 } : config,
    route: "by-message",
    settleConfig: false,
    changes: liftsMaxAge ? ["max_age: removed"] : [],
    refusals: [],
    warnings: [
      ...warningsOfMessages(append.older),
      ...append.warnings,
      ...(changesSettings(choices) ? ["the configuration of the existing stream is not changed"] : []),
    ],
    expected: {
      messages: state.messages + sequences.count,
      atLeast: 0,
      firstSequence: state.messages > 0 ? state.first_seq : state.last_seq + 1,
      lastSequence,
      streamLastSequence: lastSequence,
      consumers: consumers.map(({ name }) => name),
    },
    merge: {
      ...summary,
      way: "append",
      mayAppend: true,
      returning: spanOf(sequences),
      renumbered: null,
      removedAgain: [...summary.removedAgain, ...removed],
      consumers,
      waiting: [],
      refusedSeconds: 0,
      roomBytes: bytes,
    },
  };
}
