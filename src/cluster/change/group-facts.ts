import { RelightError } from "../../errors.ts";
import { nameList } from "../../text/text.ts";
import type { StreamHealth } from "../diagnose/stream-health.ts";
import { candidates, serverRequirement } from "../plan/candidates.ts";
import type { Blocker, PlanStep } from "../plan/cluster-plan.ts";
import type { View } from "../plan/view.ts";
import { isKnown } from "../state/known.ts";
import { isCurrent } from "../state/observed-stream.ts";

/** A change of one stream's group that an operator asks for. Servers are given by name or peer id. */
export type StreamChange =
  /** A server leaves the group; another takes its place. */
  | { readonly verb: "peer-remove"; readonly stream: string; readonly server: string }
  /** Another server leads. */
  | { readonly verb: "step-down"; readonly stream: string; readonly preferred: string | null }
  /** The replica on a living server moves to another one, with its data. */
  | { readonly verb: "move"; readonly stream: string; readonly server: string };

/** The planned change, and the reasons against making it now. */
export interface ChangePlan {
  readonly step: PlanStep;
  /** Empty: it can be made. */
  readonly blockers: readonly Blocker[];
}

/** Notes a reason against a change. */
export type Block = (code: string, text: string, hint: string) => void;

/** Plans one kind of change, and tells `block` the reasons against it. */
export type PlanVerb<Verb extends StreamChange["verb"]> = (
  view: View,
  stream: StreamHealth,
  change: Extract<StreamChange, { readonly verb: Verb }>,
  block: Block,
) => PlanStep;

/** Blocks if no other server can take a replica. Does not if the servers could not be asked. */
export function requireCandidate(view: View, stream: StreamHealth, block: Block, drops = ""): void {
  if (!isKnown(view.request.clusterState.later.sight.system)) return;
  const { names, refusals, need } = candidates(view, stream, stream.group ?? []);
  if (names.length > 0) return;
  const why = refusals.length > 0 ? ` (${refusals.join("; ")})` : "";
  block("no-candidate", `no other server can take the replica${why}${drops}`, `Add ${serverRequirement(need)}.`);
}

/** For a person: the servers that could take the replica. */
export function possibleServers(view: View, stream: StreamHealth): string {
  const { names } = candidates(view, stream, stream.group ?? []);
  return names.join(", ") || "none";
}

/** For a person: where a stream is. */
export const placesOf = ({ key, group, leader }: StreamHealth): string =>
  `${key} has replicas on ${nameList(group ?? [])}${leader === null ? "" : ` (leader: ${leader})`}`;

/** A member of the stream's group by its name or peer id. */
export function memberOf(
  view: View,
  { key, group, peers }: StreamHealth,
  word: string,
): { readonly server: string; readonly peer: string } {
  const server = [...view.servers.values()].find(({ name, peer }) => name === word || peer === word);
  const peer = peers.find((one) => one.name === word || one.peer === word)?.peer ?? server?.peer;
  const name = server?.name ?? word;
  if (group?.includes(name)) return { server: name, peer: peer ?? "" };
  throw new RelightError("USAGE", `${word} has no replica of ${key}`, {
    hint: group === null ? "The stream's location is unknown." : `Servers with a replica: ${nameList(group)}.`,
  });
}

/**
 * Replicas that answer and have everything that the leader has, including the leader. If servers cannot be asked, the
 * leader's report counts.
 */
export function keepingUp(view: View, { peers, alive, leader, group }: StreamHealth): readonly string[] {
  const asked = isKnown(view.request.clusterState.later.sight.system);
  const answers = (name: string): boolean => !asked || alive.includes(name);
  if (peers.length === 0) return (group ?? []).filter(answers);
  const ready = peers.filter((peer) => peer.name === leader || isCurrent(peer));
  return ready.flatMap(({ name }) => name ?? []).filter(answers);
}
