import type { StepKind } from "./cluster-plan.ts";

/** Step kinds and ids are frozen, because saved plans contain them. Text for the operator uses these verbs. */
const verbs: ReadonlyMap<string, string> = new Map<StepKind, string>([
  ["wait", "wait for"],
  ["ask", "review"],
  ["add-node", "add"],
  ["back-up-first", "back up"],
  ["scale-down", "scale down"],
  ["scale-up", "scale up"],
  ["cancel-move", "cancel the move of"],
  ["evacuate", "drain"],
  ["meta-rescue", "lower the quorum of"],
  ["delete-stub", "delete leftover"],
  ["restore-consumers", "restore consumers of"],
]);

/** The objects of steps whose id names neither a server nor a stream. */
const objects: ReadonlyMap<string, string> = new Map([
  ["wait:sight", "access to the servers"],
  ["wait:partition", "the cluster to stabilize"],
  ["wait:look-again", "the next check"],
  ["wait:meta-change", "the meta group change"],
  ["wait:meta", "the meta group"],
  ["ask:meta", "the meta group"],
  ["meta-rescue:meta", "the meta group"],
  ["ask:census", "the missing streams"],
]);

export const stepVerb = (kind: string): string => verbs.get(kind) ?? kind;

/** For display only, because stored reports name a step by its id: "APP/ORDERS" for "restore:APP/ORDERS". */
export function stepObject(id: string, server: string | null = null): string {
  if (id.startsWith("add-node:")) return server ?? "server capacity";
  // After a removal the target is the removed server, but the step waits for the replicas that replace it.
  if (id.startsWith("wait:healed:")) return "the replicas to recover";
  // The ids of waits and reviews can have a reason after the kind, as in "ask:lost:APP/ORDERS".
  return server ?? objects.get(id) ?? id.replace(/^(?:(?:wait|ask):[a-z-]+|[a-z-]+):/, "");
}

/** A step id for display: "back up APP/ORDERS" for "back-up-first:APP/ORDERS". */
export function stepLabel(id: string): string {
  const kindEnd = id.indexOf(":");
  return kindEnd === -1 ? id : `${stepVerb(id.slice(0, kindEnd))} ${stepObject(id)}`;
}
