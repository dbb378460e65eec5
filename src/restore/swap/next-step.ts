import { continues, hasMessageUpTo, isSameRestore, type StreamMark } from "./stream-mark.ts";
import {
  allOf,
  findPlannedFact,
  hasDeleted,
  hasGivenUp,
  isOfItsStream,
  type SetbackCause,
  type SwapFact,
  savedStreams,
  since,
} from "./swap-facts.ts";

/** The stream that has the name now. */
export interface LiveStream extends StreamMark {
  /**
   * `closed`: a restore has made it, and no publisher has reached it. `transferred`: the same, and it has got all that
   * this plan would send.
   */
  readonly stage: "open" | "blocked" | "closed" | "transferred";
  /** Its settings, or the message at the planned last sequence, are not those that the plan has seen. */
  readonly differsFromPlan: boolean;
}

/** Where a swap stands. docs/design/swap.md draws how one follows from the other. */
export type SwapState =
  /** A stream has the name, and may take messages. It is the planned one, or somebody has created it since. */
  | "serving"
  /** It takes none, and has messages that no safety backup has. */
  | "blocked"
  /** It takes none, and all that it has is in a safety backup. */
  | "saved"
  /** It takes none, and has more messages than the plan has room for. */
  | "outgrown"
  | "missing"
  /** A restore has left it, and has not proven it. */
  | "half-made"
  /** A killed run has sent all of it, and has not proven it. Its consumers may have begun, so it should stay. */
  | "transferred"
  /** It is complete, and only has to be opened. */
  | "restored"
  /** The server or the journal has something that the plan does not know. */
  | "overtaken";

/**
 * `restore` first deletes a stream that is saved or half-made, at the last moment. `leave` ends a swap that has given up
 * before it deleted anything. `stop` leaves all as it is, for the next run.
 */
export type SwapStep =
  | "block"
  | "save"
  | "delete"
  | "restore"
  | "prove"
  | "open"
  | "plan"
  | "leave"
  | "end"
  | "give-up"
  | "stop";

/** `take-away` ends once the stream is deleted. */
export type SwapAim = "swap" | "take-away";

/** A controller may take the name again each time, and a cluster frees it a little after the deletion. */
const maxAttempts = 12;
/** So often a restore is tried that fails for another reason. */
const maxFailures = 3;
/** So often a stream is saved that goes on changing. */
const maxSaves = 3;

/** Pure. */
export function classifySwapState(facts: readonly SwapFact[], live: LiveStream | undefined): SwapState {
  const plan = findPlannedFact(facts);
  const recent = since(facts, "planned");
  const saved = savedStreams(facts);
  const isPlannedThere = plan.live !== undefined && saved.length === 0;
  if (recent.some(({ kind }) => kind === "news")) return "overtaken";
  if (!live) return isPlannedThere ? "overtaken" : "missing";

  const restored = allOf(since(facts, "planned", "gave-up", "deleting"), "restored").at(-1)?.stream;
  if (restored && isSameRestore(restored, live)) return "restored";
  const known = isPlannedThere ? plan.live : saved.at(-1)?.stream;
  const isKnown = known !== undefined && continues(known, live, plan.newestMs);
  const wasFilled = plan.wasClosed && live.lastSequence !== plan.live?.lastSequence;
  if (isPlannedThere && (!isKnown || wasFilled || live.differsFromPlan)) return "overtaken";
  if (isPlannedThere && plan.work === "open") return "restored";
  if (!isPlannedThere && live.stage === "closed") return "half-made";
  if (live.stage === "transferred") return allOf(facts, "setback").length > 0 ? "half-made" : "transferred";
  if (plan.work === "create") return "overtaken";
  // A controller creates an empty stream. One with old messages is somebody else's restore.
  const isRestore = hasMessageUpTo(live, plan.newestMs) || saved.some(({ stream }) => stream.created === live.created);
  if (!isKnown && isRestore) return "overtaken";

  const blocked = allOf(recent, "blocked").at(-1);
  if (blocked?.stream.created !== live.created || (blocked.isTight && live.stage !== "blocked")) return "serving";
  const isOutgrown = isPlannedThere && live.lastSequence > (plan.holdsUpTo ?? Number.POSITIVE_INFINITY);
  if (isOutgrown) return "outgrown";
  const holds = allOf(since(recent, "blocked"), "saved").findLast(isOfItsStream)?.holds;
  // What a mirror gets meanwhile stays in its origin.
  const holdsAll =
    holds && (live.isMirror || (live.lastSequence <= holds.lastSequence && live.messages <= holds.messages));
  return holdsAll ? "saved" : "blocked";
}

/** Names what to do now. Pure. */
export function nextSwapStep(facts: readonly SwapFact[], live: LiveStream | undefined, aim: SwapAim): SwapStep {
  const state = classifySwapState(facts, live);
  const isGoingBack = hasGivenUp(facts);
  if (isGoingBack && since(facts, "planned").some(({ kind }) => kind === "news")) return "stop";
  if (isGoingBack && !hasToPutBack(facts, live)) return "leave";
  if (findPlannedFact(facts).work === "none") return "end";
  const unlessEndless = (step: SwapStep): SwapStep =>
    !isEndless(facts, step) ? step : isGoingBack ? "stop" : "give-up";
  switch (state) {
    case "serving":
      return unlessEndless("block");
    case "blocked":
      return unlessEndless("save");
    case "outgrown":
      return unlessEndless("plan");
    case "saved":
      return aim === "take-away" && !isGoingBack ? "delete" : "restore";
    case "missing":
    case "half-made":
      return aim === "take-away" && !isGoingBack ? "end" : "restore";
    case "transferred":
      return "prove";
    case "restored":
      return "open";
    case "overtaken":
      return isGoingBack || findPlannedFact(facts).work === "create" ? "stop" : unlessEndless("plan");
  }
}

/** Whether a stream that this run has saved is gone. */
function hasToPutBack(facts: readonly SwapFact[], live: LiveStream | undefined): boolean {
  const [first, second] = savedStreams(facts);
  if (!first) return false;
  const isThere = live && live.stage !== "closed" && continues(first.stream, live, findPlannedFact(facts).newestMs);
  const isRestored = since(facts, "gave-up").some(({ kind }) => kind === "restored");
  return second !== undefined || isRestored || !isThere;
}

function isEndless(facts: readonly SwapFact[], step: SwapStep): boolean {
  const recent = since(facts, "gave-up");
  const saves = allOf(since(recent, "blocked"), "saved");
  return (
    (step === "save" && saves.length >= maxSaves) ||
    allOf(recent, "blocked").length + allOf(recent, "planned").length > 2 * maxAttempts
  );
}

/** What follows the setback that is the last fact: another try after so many ms, or the way back, or nothing. Pure. */
export function afterSetback(facts: readonly SwapFact[]): { readonly pauseMs: number } | "give-up" | "stop" {
  const { work, keeps, isContinued } = findPlannedFact(facts);
  const isGoingBack = hasGivenUp(facts);
  const setbacks = allOf(since(facts, "gave-up"), "setback");
  const cause = setbacks.at(-1)?.cause;
  const isRestored = since(facts, "planned", "gave-up", "deleting").some(({ kind }) => kind === "restored");
  if ((cause === "misplaced" || cause === "no-room") && setbacks.length < maxAttempts) return { pauseMs: 0 };
  if (work === "create") {
    // It has nothing to put back. A cluster needs a while to clear a killed or a deleted restore away.
    const isLeftBehind = (isContinued || hasDeleted(facts)) && (cause === "contested" || cause === "timeout");
    const mayPass = isRestored ? cause === "timeout" : isLeftBehind || cause === "no-receiver";
    return mayPass && setbacks.length < maxFailures ? { pauseMs: 1_000 } : "stop";
  }
  // The old stream must not take the place of a merged one that is proven.
  const end = isGoingBack || (keeps && isRestored) ? "stop" : "give-up";
  if (cause === "dangerous") return "stop";
  if (cause === "cancelled" || setbacks.length >= maxAttempts) return end;
  if (cause === "contested" || cause === "consumers" || cause === "no-scale") {
    return { pauseMs: 100 * (setbacks.length - 1) };
  }
  // A cluster has many ways to fail a restore that meets a creation, so each new stream starts the count again.
  const failures = allOf(since(facts, "gave-up", "saved"), "setback").filter((one) => isFailure(one.cause));
  // A replacement that fails has the old stream to go back to. A cluster needs a while to clear a killed restore away.
  const mustGoOn = isGoingBack || isRestored || (keeps && (hasDeleted(facts) || (isContinued && cause === "timeout")));
  return (mustGoOn || cause === "no-receiver") && failures.length < maxFailures ? { pauseMs: 1_000 } : end;
}

const isFailure = (cause: SetbackCause): boolean =>
  cause === "failure" || cause === "timeout" || cause === "no-receiver";

/** Whether a stream is restored again because somebody was quicker with one of its consumers. Pure. */
export function mayRestoreAgain(facts: readonly SwapFact[]): boolean {
  const setbacks = allOf(since(facts, "gave-up"), "setback");
  const again = setbacks.filter(({ cause }) => cause === "consumers").length;
  return (
    findPlannedFact(facts).work !== "create" && again < maxFailures && setbacks.length + 1 < maxAttempts - maxFailures
  );
}
