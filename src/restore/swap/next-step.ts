import { continues, hasMessageUpTo, isSameRestore, type StreamMark } from "./stream-mark.ts";
import {
  allOf,
  findPlannedFact,
  hasDeleted,
  hasGivenUp,
  isOfItsStream,
  type Planned,
  type SetbackCause,
  type SwapFact,
  savedStreams,
  since,
} from "./swap-facts.ts";

// The state machine of a swap, described in docs/design/swap.md. All functions are pure: they decide from the swap's
// event log (`facts`) and the current stream (`live`). After a "gave-up" fact, the same steps perform the rollback.
//
// The plan's `work` is "swap" (merge into or replace a stream), "create" (restore under a free name), "open" (only open
// what an interrupted run has restored) or "none". `newestMs` is the time of the newest backed-up message, and
// `continues(a, b)` is true if ordinary traffic explains the change from a to b. A setback is a failed step.

/** The stream that currently has the name. */
export interface LiveStream extends StreamMark {
  /**
   * `closed`: a restore created it, and no publisher has reached it. `transferred`: it is closed, and already has
   * everything that this plan would send.
   */
  readonly stage: "open" | "blocked" | "closed" | "transferred";
  /** Its configuration, or the message at the planned last sequence, has changed since planning. */
  readonly differsFromPlan: boolean;
}

export type SwapState =
  /** The stream may accept publishes. It is the planned one, or another client has created it since. */
  | "serving"
  /** The stream is blocked, but no safety backup has all its messages. */
  | "blocked"
  /** The stream is blocked, and a safety backup has all its messages. It may be deleted. */
  | "saved"
  /** The stream is blocked, and has more messages than the plan has capacity for. */
  | "outgrown"
  | "missing"
  /** The unverified remains of a restore. They may be deleted. */
  | "half-made"
  /** An interrupted run sent the whole backup, but did not verify it. Consumers may be using it, so it should stay. */
  | "transferred"
  /** The stream is verified, and only has to be opened. */
  | "restored"
  /** The server or the journal has changed in a way that invalidates the plan. */
  | "overtaken";

export type SwapStep =
  | "block"
  | "save"
  | "delete"
  /** Deletes a saved or half-made stream as late as possible, then sends and verifies the new one. */
  | "restore"
  /** Verifies a transferred stream. */
  | "prove"
  | "open"
  | "plan"
  /** Ends a rollback that has nothing to restore. */
  | "leave"
  | "end"
  /** Starts the rollback. */
  | "give-up"
  /** Exits without further changes, so that the next run can resume. */
  | "stop";

/** `take-away` ends once the stream is deleted. */
export type SwapAim = "swap" | "take-away";

type Facts = readonly SwapFact[];
type SetbackResponse = { readonly pauseMs: number } | "give-up" | "stop";

/** Generous, because a controller may recreate the stream each time, and a cluster frees a name with some delay. */
const maxAttempts = 12;
/** The limit for attempts that fail for other reasons than a race. */
const maxFailures = 3;
/** The limit for safety backups of a stream that keeps changing. */
const maxSaves = 3;

export function classifySwapState(facts: Facts, live: LiveStream | undefined): SwapState {
  const plan = findPlannedFact(facts);
  // The swap deletes only what it has saved. Until then, the planned stream must still exist, and is `expected`.
  // Afterwards, or if the plan saw no stream, any stream may have the name.
  const expected = savedStreams(facts).length === 0 ? plan.live : undefined;
  if (hasOtherRunIntervened(facts)) return "overtaken";
  if (!live) return expected ? "overtaken" : "missing";

  // This run's own result is recognised first, because the checks below would take it for a leftover or a conflict.
  const verified = findVerifiedStream(facts);
  if (verified && isSameRestore(verified, live)) return "restored";
  if (expected && hasDiverged(plan, expected, live)) return "overtaken";
  if (expected && plan.work === "open") return "restored";
  if (!expected && live.stage === "closed") return "half-made";
  // After any failure, such as that of its verification, a transferred stream is restored again.
  if (live.stage === "transferred") return allOf(facts, "setback").length > 0 ? "half-made" : "transferred";
  // A creation never deletes a stream that publishers can have reached.
  if (plan.work === "create") return "overtaken";
  if (!expected && isForeignRestore(facts, live)) return "overtaken";

  if (!isBlockedByThisPlan(facts, live)) return "serving";
  const maxPlannedSequence = plan.holdsUpTo ?? Number.POSITIVE_INFINITY;
  if (expected && live.lastSequence > maxPlannedSequence) return "outgrown";
  return isFullySaved(facts, live) ? "saved" : "blocked";
}

/** Whether another process has written to the journal or held the lock since planning. */
const hasOtherRunIntervened = (facts: Facts): boolean => since(facts, "planned").some(({ kind }) => kind === "news");

/** The restored stream, unless a new plan, a rollback or a deletion has invalidated its verification. */
const findVerifiedStream = (facts: Facts): StreamMark | undefined =>
  allOf(since(facts, "planned", "gave-up", "deleting"), "restored").at(-1)?.stream;

function hasDiverged(plan: Planned, expected: StreamMark, live: LiveStream): boolean {
  const wasStillBeingRestored = plan.wasClosed && live.lastSequence !== expected.lastSequence;
  return wasStillBeingRestored || live.differsFromPlan || !continues(expected, live, plan.newestMs);
}

/** A controller creates an empty stream. One with old messages or an old creation time comes from another restore. */
function isForeignRestore(facts: Facts, live: LiveStream): boolean {
  const { newestMs } = findPlannedFact(facts);
  const saved = savedStreams(facts);
  const lastSaved = saved.at(-1);
  if (lastSaved && continues(lastSaved.stream, live, newestMs)) return false;
  return hasMessageUpTo(live, newestMs) || saved.some(({ stream }) => stream.created === live.created);
}

function isBlockedByThisPlan(facts: Facts, live: LiveStream): boolean {
  const block = allOf(since(facts, "planned"), "blocked").at(-1);
  if (block?.stream.created !== live.created) return false;
  // `isTight`: the block took effect. For a stream that cannot be blocked, such as a mirror, the attempt counts.
  const wasReopened = block.isTight && live.stage !== "blocked";
  return !wasReopened;
}

function isFullySaved(facts: Facts, live: LiveStream): boolean {
  const backup = allOf(since(facts, "blocked"), "saved").findLast(isOfItsStream)?.holds;
  if (!backup) return false;
  // A mirror cannot be blocked, but its origin still has the messages that arrive meanwhile.
  if (live.isMirror) return true;
  return live.lastSequence <= backup.lastSequence && live.messages <= backup.messages;
}

export function nextSwapStep(facts: Facts, live: LiveStream | undefined, aim: SwapAim): SwapStep {
  const { work } = findPlannedFact(facts);
  const isRollback = hasGivenUp(facts);
  if (isRollback && hasOtherRunIntervened(facts)) return "stop";
  if (isRollback && !needsRollbackRestore(facts, live)) return "leave";
  if (work === "none") return "end";
  const onlyDeletes = aim === "take-away" && !isRollback;
  switch (classifySwapState(facts, live)) {
    case "serving":
      return withinRetryLimit(facts, "block");
    case "blocked":
      return withinRetryLimit(facts, "save");
    case "outgrown":
      return withinRetryLimit(facts, "plan");
    case "saved":
      return onlyDeletes ? "delete" : "restore";
    case "missing":
    case "half-made":
      return onlyDeletes ? "end" : "restore";
    case "transferred":
      return "prove";
    case "restored":
      return "open";
    case "overtaken":
      return isRollback || work === "create" ? "stop" : withinRetryLimit(facts, "plan");
  }
}

/** Whether a saved stream was deleted, so that unblocking the live stream is not enough for a rollback. */
function needsRollbackRestore(facts: Facts, live: LiveStream | undefined): boolean {
  const [original, ...recreated] = savedStreams(facts);
  if (!original) return false;
  const awaitsOpening = since(facts, "gave-up").some(({ kind }) => kind === "restored");
  if (recreated.length > 0 || awaitsOpening) return true;
  if (!live || live.stage === "closed") return true;
  return !continues(original.stream, live, findPlannedFact(facts).newestMs);
}

/** Returns `step`, unless the swap seems to be in a livelock. The rollback has its own retry budget. */
function withinRetryLimit(facts: Facts, step: SwapStep): SwapStep {
  const recent = since(facts, "gave-up");
  const saves = allOf(since(recent, "blocked"), "saved").length;
  const restarts = allOf(recent, "blocked").length + allOf(recent, "planned").length;
  const isExhausted = (step === "save" && saves >= maxSaves) || restarts > 2 * maxAttempts;
  if (!isExhausted) return step;
  return hasGivenUp(facts) ? "stop" : "give-up";
}

/** The retry policy for the failure that is the last fact: retry after a pause, roll back, or stop. */
export function afterSetback(facts: Facts): SetbackResponse {
  const setbacks = allOf(since(facts, "gave-up"), "setback");
  const cause = setbacks.at(-1)?.cause;
  const attempts = setbacks.length;
  // The cluster chose a dead server and will choose again, the placeholder that used up a limit is being removed, or
  // the next archive has the plain form.
  const canRetryAtOnce = cause === "misplaced" || cause === "no-room" || cause === "format";
  if (canRetryAtOnce && attempts < maxAttempts) return { pauseMs: 0 };
  if (findPlannedFact(facts).work === "create") {
    // A creation has nothing to roll back.
    return shouldRetryCreation(facts, cause) && attempts < maxFailures ? { pauseMs: 1_000 } : "stop";
  }
  // Any further request could cause damage, including those of a rollback.
  if (cause === "dangerous") return "stop";
  if (cause === "cancelled" || attempts >= maxAttempts) return rollBackOrStop(facts);
  // Another client won a race for the stream or a consumer, or replicas could not be added. Back off linearly.
  if (cause === "contested" || cause === "consumers" || cause === "no-scale") return { pauseMs: 100 * (attempts - 1) };
  return shouldRetrySwap(facts, cause) && countFailures(facts) < maxFailures
    ? { pauseMs: 1_000 }
    : rollBackOrStop(facts);
}

function shouldRetryCreation(facts: Facts, cause: SetbackCause | undefined): boolean {
  if (findVerifiedStream(facts)) return cause === "timeout";
  // No server accepted the archive, or the meta leader ignored its consumers.
  if (cause === "no-receiver" || cause === "consumers") return true;
  // A cluster needs some time to clean up after an interrupted or deleted restore.
  const mayBeCleaningUp = findPlannedFact(facts).isContinued || hasDeleted(facts);
  return mayBeCleaningUp && (cause === "contested" || cause === "timeout");
}

function shouldRetrySwap(facts: Facts, cause: SetbackCause | undefined): boolean {
  if (cause === "no-receiver" || hasGivenUp(facts) || findVerifiedStream(facts)) return true;
  // A failed replacement rolls back immediately.
  if (!findPlannedFact(facts).keeps) return false;
  // A cluster does not answer during an election, or while it cleans up after an interrupted restore.
  return hasDeleted(facts) || cause === "timeout";
}

/** A verified merge has every message of the old stream, so it is never rolled back. */
function rollBackOrStop(facts: Facts): "give-up" | "stop" {
  const { keeps: isMerge } = findPlannedFact(facts);
  const isVerifiedMerge = isMerge && findVerifiedStream(facts) !== undefined;
  return hasGivenUp(facts) || isVerifiedMerge ? "stop" : "give-up";
}

/** A restore that races with a creation can fail in many ways, so each newly saved stream resets the count. */
function countFailures(facts: Facts): number {
  const setbacks = allOf(since(facts, "gave-up", "saved"), "setback");
  return setbacks.filter(({ cause }) => cause === "failure" || cause === "timeout" || cause === "no-receiver").length;
}

/**
 * Whether the next attempt uses the plain form, which every server accepts. A restore falls back to it once a server has
 * failed on an optimised archive.
 *
 * A rollback starts with it, unless that `isLossy`, for example because it loses a consumer's position. After a
 * failure it alternates, because only the optimised form may fit into the quota or onto the disk.
 */
export function sendsPlainForm(facts: Facts, isLossy: boolean): boolean {
  const rollbackAt = facts.findIndex(({ kind }) => kind === "gave-up");
  const causesIn = (part: Facts): SetbackCause[] => allOf(part, "setback").map(({ cause }) => cause);
  if (rollbackAt < 0) return causesIn(facts).includes("format");
  const startsPlain = !isLossy || causesIn(facts.slice(0, rollbackAt)).includes("format");
  const failures = causesIn(facts.slice(rollbackAt)).filter((cause) => cause === "failure" || cause === "format");
  return failures.length % 2 === 0 ? startsPlain : !startsPlain;
}

/** Whether to repeat a restore during which another client created one of its consumers. */
export function mayRestoreAgain(facts: Facts): boolean {
  if (findPlannedFact(facts).work === "create") return false;
  const setbacks = allOf(since(facts, "gave-up"), "setback");
  const repeats = setbacks.filter(({ cause }) => cause === "consumers").length;
  const leavesAttemptsForFailures = setbacks.length + 1 < maxAttempts - maxFailures;
  return repeats < maxFailures && leavesAttemptsForFailures;
}
