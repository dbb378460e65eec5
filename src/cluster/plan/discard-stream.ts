import type { ServerHealth } from "../diagnose/server-health.ts";
import type { StreamHealth } from "../diagnose/stream-health.ts";
import { isKnown, knownOr } from "../state/known.ts";
import type { PlanStep } from "./cluster-plan.ts";
import { type Coverage, givenUp } from "./coverage.ts";
import type { LostStream } from "./find-lost-streams.ts";
import { condition, makeStep, oneMetaLeader, verifications } from "./make-step.ts";
import type { View } from "./view.ts";

/**
 * Deletes a stream that has no backup and whose loss the operator accepted (`released`), once all its servers are
 * removed. null: the stream must not be deleted, or not yet.
 *
 * If the cluster cannot move such a stream, as after the loss of a region, its assignment stays in the meta group. It
 * never responds, and blocks the reuse of its name and subjects.
 */
export function discardStep(
  view: View,
  { account, name, key, health, why, blockers }: LostStream,
  coverage: Coverage,
  after: readonly string[],
): PlanStep | null {
  if (!coverage.released || health === null || !isOrphaned(view, health)) return null;
  return makeStep({
    kind: "delete-stub",
    id: key,
    target: { account, stream: name },
    why: `${why}. You accepted this data loss. Deleting the stream allows it to be recreated`,
    risk: "irreversible: a server that rejoins with the old disk will delete its copy of the stream",
    precondition: [oneMetaLeader, condition("stub-empty", `no running server has a replica of ${key}`)],
    after,
    verify: verifications.streamGone,
    blockers,
    safe: false,
    evidence: [coverage.text],
    givesUp: [givenUp(account, name, coverage)],
  });
}

/** Whether the step deletes a stream that will not be restored. */
export const isDiscard = ({ kind, givesUp = [] }: Pick<PlanStep, "kind"> & Partial<PlanStep>): boolean =>
  kind === "delete-stub" && givesUp.some(({ backup }) => backup === null);

/** Whether the stream is still assigned, although every server that can have a replica has left the cluster. */
export function isOrphaned({ servers }: View, { kind, group, seen }: StreamHealth): boolean {
  if (kind !== "lost" && kind !== "unplaced") return false;
  const isUnreported = seen !== null && seen.answer.kind !== "answered" && knownOr(seen.replicas, null)?.length === 0;
  // Without the meta group's list of peers, every server looks as if it had been removed.
  const isMembershipKnown = [...servers.values()].some(({ member }) => member);
  if (!isUnreported || !isMembershipKnown) return false;
  if (group !== null) return group.every((name) => hasLeft(servers.get(name)));
  // Nobody knows where the stream was, so every other server has to rule itself out.
  return [...servers.values()].every((server) => hasLeft(server) || reportsAllReplicas(server));
}

function hasLeft(server: ServerHealth | undefined): boolean {
  if (server === undefined || server.member) return false;
  return server.kind === "gone" || (server.kind === "silent" && server.removedAt !== null);
}

/** A server that failed to load a stream does not list it, but fails its health check. */
function reportsAllReplicas({ kind, seen }: ServerHealth): boolean {
  if (kind !== "alive" || seen === null) return false;
  return isKnown(seen.jetstream) && isKnown(seen.jetstream.streams) && knownOr(seen.health, null)?.ok === true;
}
