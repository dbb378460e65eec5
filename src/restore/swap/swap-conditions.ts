import { replicaLag } from "../plan/replicas-behind.ts";
import type { StreamRestoreEvent } from "../plan/restore-plan.ts";
import type { ExecuteOptions } from "../send/execute-restore.ts";
import { classifySwapState, type LiveStream } from "./next-step.ts";
import { allOf, findPlannedFact, hasDeleted, hasGivenUp, type SwapFact, since } from "./swap-facts.ts";
import { type ServerFact, takenStreams } from "./swap-job.ts";
import type { Change } from "./swap-order.ts";

// Pure queries on a swap's event log, which determine how `ServerSteps` performs a step.

/** A merge can be cancelled until it deletes the stream, a replacement until it ends, and a rollback never. */
export function isSwapCancellable(facts: readonly ServerFact[]): boolean {
  const isMergeCommitted = findPlannedFact(facts).keeps && hasDeleted(facts);
  return !hasGivenUp(facts) && !isMergeCommitted;
}

/** Whether the first block succeeded. That shows that this user can also open a stream that is restored closed. */
export const canChangeSubjects = (facts: readonly ServerFact[]): boolean =>
  allOf(facts, "blocked")[0]?.isTight ?? false;

/**
 * Whether a merge may restore one replica and add the others afterwards. It must not if that has failed before, or if
 * a replica is behind, because the single replica could then be placed on a dead server.
 */
export function mayStartWithOneReplica(facts: readonly ServerFact[]): boolean {
  const { keeps: isMerge, live } = findPlannedFact(facts).order;
  const hasFailed = allOf(facts, "setback").some(({ cause }) => cause === "no-scale");
  if (!isMerge || hasFailed) return false;
  return !live || replicaLag(live, []).text === undefined;
}

/**
 * A rollback is the last chance to reopen the stream, so it recreates missing consumers. After a failure it even opens
 * the stream without them.
 */
export function chooseConsumerRepair(facts: readonly SwapFact[]): ExecuteOptions["consumerRepair"] {
  if (!hasGivenUp(facts)) return undefined;
  const hasFailed = allOf(since(facts, "gave-up"), "setback").some(
    ({ cause }) => cause === "failure" || cause === "format",
  );
  return hasFailed ? "best-effort" : "required";
}

/**
 * Whether to repeat a transfer whose consumers the meta leader has ignored. An election during the transfer causes that,
 * and the next one gets a suitable receiver. If there is none, only recreating the consumers helps, so one repeat is all.
 */
export const mayResendIgnoredConsumers = (facts: readonly SwapFact[]): boolean =>
  !hasGivenUp(facts) && !allOf(facts, "setback").some(({ cause }) => cause === "consumers");

export function classifyStalePlan(facts: readonly ServerFact[], live: LiveStream | undefined): Change {
  if (classifySwapState(facts, live) === "outgrown") return "growth";
  const hasRestoreActivity = since(facts, "planned").some(({ kind }) => kind === "news" || kind === "saved");
  return findPlannedFact(facts).isContinued || hasRestoreActivity ? "restore" : "foreign";
}

/** The event that announces a rollback. For a replacement, it names the directory of the safety backup. */
export function rollbackEvent(facts: readonly ServerFact[], stream: string): StreamRestoreEvent {
  const place = findPlannedFact(facts).keeps ? undefined : takenStreams(facts)[0]?.saved.place;
  if (place && "directory" in place) return { kind: "put-back", stream, directory: place.directory };
  return { kind: "putting-back", stream };
}
