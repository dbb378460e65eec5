import { hintOf, isRelightError, RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { hintWith } from "../../hints/hint.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import { versionRules } from "../../jetstream/version-rules.ts";
import { warningsOfMessages } from "../../source/merge/merge-histories.ts";
import { type Choices, changesSettings } from "../plan/choices.ts";
import { formatConsumerNames } from "../plan/consumer-names.ts";
import { copyName } from "../plan/live-copies.ts";
import type { MergePlan, Refusal, RestorePlan, RestoreTarget } from "../plan/restore-plan.ts";
import { copiesAhead, streamRefusal } from "./append/append-checks.ts";
import type { AppendCase, PlannedAppend } from "./append/plan-append.ts";
import type { LiveHistory } from "./live-history.ts";
import { spanOf } from "./merge-summary.ts";
import type { PlannedMerge } from "./planned-merge.ts";
import type { Relatives } from "./relatives.ts";

const appendOffer = `Alternatively, pass ${Flag.append} to publish the lost messages to the end of the stream without deleting anything.`;

/** An acknowledgement names a sequence, so a late one meets the old message that has that sequence now. Pure. */
function lateAckWarnings({ info: { config }, reported }: LiveHistory): string[] {
  const stop = "stop consumer applications first. Messages will be renumbered, so a late acknowledgement";
  const deletesOnAck = config.retention === "workqueue" || config.retention === "interest";
  if (deletesOnAck) return [`${stop} would delete an unprocessed message`];
  const isInFlight = reported.some(({ num_ack_pending }) => num_ack_pending > 0);
  return isInFlight ? [`${stop} would acknowledge the wrong message`] : [];
}

interface Choice {
  readonly choices: Choices;
  readonly target: RestoreTarget;
  readonly relatives: Relatives;
  /** An append to the stream was killed. */
  readonly isBegun: boolean;
}

const renumbers = ({ live, merge }: PlannedMerge): boolean =>
  merge.alignment.newer.last > 0 && (live?.lastSequence ?? 0) > 0;

function obstacleTo({ live, unfinished, moved }: PlannedMerge): Refusal | undefined {
  if (!moved) return live && streamRefusal(live.info, Boolean(unfinished?.saved.length));
  return {
    code: "append",
    text: `${formatConsumerNames(moved.moves)} would skip messages, because an append cannot rewind consumers`,
    hint: `Omit ${Flag.append}.`,
  };
}

/**
 * What the plan of an append needs, if the user wants one, or if the swap would give a work queue's sequences to other
 * jobs. Pure.
 */
export function appendCaseOf(
  swap: PlannedMerge,
  { choices, target, relatives, isBegun }: Choice,
): AppendCase | undefined {
  const { live, merge, unfinished } = swap;
  if (!live || swap.work !== "swap" || obstacleTo(swap)) return undefined;
  const renumbersJobs = renumbers(swap) && live.info.config.retention === "workqueue";
  // Only a swap changes settings, and gives the copies the sequences of their backups.
  const needsSwap = changesSettings(choices) || relatives.copies.length + relatives.backedUp.length > 0;
  if (!(choices.append ?? (isBegun || (renumbersJobs && !needsSwap && !unfinished)))) return undefined;
  const summary = swap.prepared.plan.merge;
  const wasCreatedAnew = summary?.found === "created-anew";
  const copies = [...new Set(relatives.copies.map(copyName))];
  const sourcesBeginAgain = versionRules(target.version).remembersOrigins;
  const faults = copiesAhead(relatives.copies, live.info, { wasCreatedAnew, sourcesBeginAgain });
  // The plan's entries come last. They also count the repeats of a consumer whose exact state is unknown.
  const outcomes = [...swap.merged.outcomes, ...(summary?.consumers ?? [])];
  return { merge, live, target, wasCreatedAnew, copies, faults, outcomes };
}

/** Turns a planned swap into the append, if there is one and nothing refuses it. Pure. */
export function chooseMergeMethod(
  swap: PlannedMerge,
  append: PlannedAppend | undefined,
  { choices }: Choice,
): PlannedMerge {
  const { live, unfinished } = swap;
  const { plan } = swap.prepared;
  if (!live || swap.work !== "swap") return swap;
  const impossible = obstacleTo(swap);
  const refusals = append?.refusals ?? (impossible ? [impossible] : []);
  if (append && refusals.length === 0) return withPlan(swap, appendPlan(plan, append, swap, choices), append);
  if (choices.append) return withPlan(swap, { ...plan, action: "refuse", warnings: [], refusals });
  // Only a swap sets limits back.
  const mayAppend = refusals.length === 0 && Object.keys(choices.limits ?? {}).length === 0;
  const cancel = shellCommand`relight undo ${plan.stream} --cancel`;
  // The restore of a site repeats the warnings when it has ended.
  const mayCancel =
    unfinished?.saved.length === 0 && !choices.withOrigins
      ? [`consumers are still blocked by an unfinished undo. To cancel the undo instead: ${cancel}`]
      : [];
  const offering = (one: Refusal): Refusal => (mayAppend ? { ...one, hint: `${one.hint} ${appendOffer}` } : one);
  return withPlan(swap, {
    ...plan,
    refusals: plan.refusals.map(offering),
    warnings: [...(renumbers(swap) ? lateAckWarnings(live) : []), ...plan.warnings, ...mayCancel],
    merge: plan.merge && { ...plan.merge, mayAppend },
  });
}

/** The error of a swap that has changed nothing, with the other way in its hint. Pure. */
export function withAppendOffer(error: unknown, { merge }: RestorePlan): unknown {
  if (!merge?.mayAppend || !isRelightError(error, "RESTORE_REFUSED", "PERMISSION_DENIED")) return error;
  const hint = hintWith`${hintOf(error)} ${appendOffer}`;
  return new RelightError(error.code, error.message, { cause: error, context: error.context, hint });
}

const withPlan = (swap: PlannedMerge, plan: RestorePlan, append?: PlannedAppend): PlannedMerge => ({
  ...swap,
  prepared: { ...swap.prepared, plan },
  ...(append && { work: "none", renumbering: undefined, append: plan.action === "merge" ? append : undefined }),
});

function appendPlan(plan: RestorePlan, append: PlannedAppend, { live }: PlannedMerge, choices: Choices): RestorePlan {
  const { sequences, consumers, removed, comingBack, bytes } = append;
  const { config, state } = (live as NonNullable<typeof live>).info;
  const lifts = Boolean(choices.liftMaxAge && config.max_age);
  const summary = plan.merge as MergePlan;
  const hasWork = sequences.count + comingBack.length > 0;
  const last = state.last_seq + sequences.count;
  return {
    ...plan,
    action: hasWork ? "merge" : "skip",
    config: lifts ? { ...config, max_age: 0 } : config,
    route: "by-message",
    settleConfig: false,
    changes: lifts ? ["max_age: removed"] : [],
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
      lastSequence: last,
      streamLastSequence: last,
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
