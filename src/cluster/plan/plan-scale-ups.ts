import type { PlanStep } from "./cluster-plan.ts";
import { condition, makeStep, oneMetaLeader, verifications } from "./make-step.ts";
import type { MissingServers } from "./missing-servers.ts";
import type { View } from "./view.ts";

/**
 * Restores the replica count of streams that this plan scales down (`scaled`), or that an earlier step did
 * (`scaledFrom` in the ledger). `before`: ids of the steps to wait for.
 */
export function planScaleUps(
  view: View,
  missingServers: MissingServers,
  scaled: ReadonlySet<string>,
  before: readonly string[],
): readonly PlanStep[] {
  const steps: PlanStep[] = [];
  for (const stream of view.streams) {
    const { key, remembered } = stream;
    const isScaledInThisPlan = scaled.has(key);
    const wanted = isScaledInThisPlan ? stream.wanted : (remembered?.scaledFrom ?? null);
    if (wanted === null || wanted <= 1) continue;
    // A stream that is being restored is scaled up after its restore.
    if (remembered?.restoringAt != null) continue;
    const isRunningScaledDown = stream.leader !== null && (stream.settings?.replicas ?? wanted) < wanted;
    if (!isScaledInThisPlan && !isRunningScaledDown) continue;
    // There must be servers for all of its replicas, not just for one more.
    const retained = isScaledInThisPlan ? stream.alive.slice(0, 1) : (stream.group ?? []);
    const newServerSteps = missingServers.requireHosts(stream, { count: wanted - retained.length, retained });
    const after = [...(isScaledInThisPlan ? [`scale-down:${key}`] : []), ...before, ...newServerSteps];
    steps.push(
      scaleUpStep({ key, target: { account: stream.account, stream: stream.name }, wanted, after, safe: false }),
    );
  }
  return steps;
}

/** Gives a stream its replicas back. */
export function scaleUpStep(options: {
  readonly key: string;
  readonly target: { readonly account: string; readonly stream: string };
  readonly wanted: number;
  readonly after: readonly string[];
  readonly safe: boolean;
}): PlanStep {
  return makeStep({
    kind: "scale-up",
    id: options.key,
    target: options.target,
    why: `${options.key} will be scaled back up to ${options.wanted} replicas`,
    precondition: [oneMetaLeader, condition("candidates", `running servers can host all ${options.wanted} replicas`)],
    after: options.after,
    verify: verifications.replicasCurrent,
    undo: "scale the stream back down",
    safe: options.safe,
    arguments: { replicas: options.wanted },
  });
}
