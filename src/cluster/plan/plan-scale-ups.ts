import type { PlanStep } from "./cluster-plan.ts";
import { condition, makeStep, oneMetaLeader, verifications } from "./make-step.ts";
import type { MissingServers } from "./missing-servers.ts";
import type { View } from "./view.ts";

/** After all removals, streams that are or will be scaled down get their replicas back. */
export function planScaleUps(
  view: View,
  missingServers: MissingServers,
  scaled: ReadonlySet<string>,
  before: readonly string[],
): readonly PlanStep[] {
  const steps: PlanStep[] = [];
  for (const stream of view.streams) {
    const { key, remembered } = stream;
    const was = scaled.has(key) ? stream.wanted : (remembered?.scaledFrom ?? null);
    // A stream that is still to be restored gets its replicas after that.
    if (was === null || was <= 1 || remembered?.restoringAt != null) continue;
    if (!scaled.has(key) && (stream.leader === null || (stream.settings?.replicas ?? was) >= was)) continue;
    // There must be servers for all of its replicas, not just for one more.
    const retained = scaled.has(key) ? stream.alive.slice(0, 1) : (stream.group ?? []);
    const needs = missingServers.before(stream, retained, was - retained.length, false);
    const after = [...(scaled.has(key) ? [`scale-down:${key}`] : []), ...before, ...needs];
    steps.push(
      scaleUpStep({ key, target: { account: stream.account, stream: stream.name }, wanted: was, after, safe: false }),
    );
  }
  return steps;
}

/** Gives a stream its replicas back. */
export function scaleUpStep(of: {
  readonly key: string;
  readonly target: { readonly account: string; readonly stream: string };
  readonly wanted: number;
  readonly after: readonly string[];
  readonly safe: boolean;
}): PlanStep {
  return makeStep({
    kind: "scale-up",
    id: of.key,
    target: of.target,
    why: `${of.key} will be scaled back up to ${of.wanted} replicas`,
    precondition: [oneMetaLeader, condition("candidates", `running servers can host all ${of.wanted} replicas`)],
    after: of.after,
    verify: verifications.replicasCurrent,
    undo: "scale the stream back down",
    safe: of.safe,
    arguments: { replicas: of.wanted },
  });
}
