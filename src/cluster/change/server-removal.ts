import { shellCommand } from "../../hints/shell-command.ts";
import type { ServerHealth } from "../diagnose/server-health.ts";
import { candidates, serverRequirement } from "../plan/candidates.ts";
import type { Blocker, ClusterPlan, PlanStep } from "../plan/cluster-plan.ts";
import type { PlanRequest } from "../plan/plan-request.ts";
import { stepLabel } from "../plan/step-label.ts";
import { viewOf } from "../plan/view.ts";
import { isKnown } from "../state/known.ts";
import { isMeant } from "../state/peer-id.ts";

/** What the plan says about the removal of one server. */
export interface ServerRemoval {
  readonly server: ServerHealth | null;
  /** null: the plan has no such step. */
  readonly step: PlanStep | null;
  /** Why it should not be removed now. Empty if it can be removed, or is not a member. */
  readonly blockers: readonly Blocker[];
  /** Some of the blockers cannot be overridden by the operator. */
  readonly absolute: boolean;
  /** For a person: what happens to the streams on it. */
  readonly fates: readonly string[];
  /** Keys of streams without any replica left. */
  readonly lost: readonly string[];
}

/** Blockers that the operator cannot override: the server answers, or nobody knows which server leads. */
const absoluteCodes: ReadonlySet<string> = new Set(["answers", "no-step", "two-leaders", "no-sight"]);

/**
 * Says whether a server can be removed now, from a plan that was made with `--gone` for it. `word`: its name, its peer
 * id, or the name that the id of an unknown member is computed from. Pure.
 */
export function judgeServerRemoval(word: string, request: PlanRequest, plan: ClusterPlan): ServerRemoval {
  const view = viewOf(request);
  const server = [...view.servers.values()].find((one) => isMeant(word, one)) ?? null;
  const { meta } = request.clusterState.later;
  // Only a leader lists the members. Without that list, any server may be one.
  if (server === null || (isKnown(meta) && isKnown(meta.peers) && !server.member))
    return { server, step: null, blockers: [], absolute: false, fates: [], lost: [] };
  const step = plan.steps.find(({ id }) => id === `peer-remove:${server.name}`) ?? null;
  const blockers = step === null ? whyNoStep(server, plan) : whyNotYet(step, plan);
  const fates = view.streams.flatMap((stream) => {
    if (!stream.group?.includes(server.name)) return [];
    const { key, alive, wanted, group } = stream;
    if (alive.length === 0) return [`${key}: all replicas are on lost servers`];
    if ((wanted ?? 1) === 1) return [`${key}: the only replica is on this server`];
    const { names, need } = candidates(view, stream, group);
    if (names.length > 0) return [`the replica of ${key} can move to ${names.join(" or ")}`];
    return [`${key}: no other server can take the replica (requires ${serverRequirement(need)})`];
  });
  const lost = view.streams.flatMap(({ key, group, alive }) =>
    group?.includes(server.name) && alive.length === 0 ? [key] : [],
  );
  return { server, step, blockers, absolute: blockers.some(({ code }) => absoluteCodes.has(code)), fates, lost };
}

function whyNoStep({ name, kind }: ServerHealth, plan: ClusterPlan): readonly Blocker[] {
  if (kind === "alive" || kind === "starting" || kind === "disabled") {
    const hint =
      "Only a permanently stopped server can be removed. To drain the server first, run: " +
      `${shellCommand`relight cluster apply --drain ${name}`}`;
    return [block("answers", `${name} is still responding`, hint)];
  }
  const found = plan.steps.flatMap(({ blockers }) => blockers);
  if (found.length > 0)
    return found.map((one) => ({ ...one, code: absoluteCodes.has(one.code) ? one.code : "no-step" }));
  return [block("no-step", plan.steps[0]?.why ?? plan.summary, "To see the required steps, run: relight cluster plan")];
}

const block = (code: string, text: string, hint: string): Blocker => ({ code, text, hint });

function whyNotYet(step: PlanStep, plan: ClusterPlan): readonly Blocker[] {
  const first = step.after.flatMap((id) => {
    const before = plan.steps.find((one) => one.id === id);
    if (before === undefined) return [];
    const hint =
      before.by === "operator"
        ? (before.blockers[0]?.hint ?? "This step must be done manually.")
        : `To run all steps in order, use: ${shellCommand`relight cluster apply --gone ${step.target.server}`}`;
    return [block("comes-first", `step "${stepLabel(before.id)}" must run first: ${before.why}`, hint)];
  });
  const until =
    step.state === "waiting"
      ? [
          block(
            "waiting",
            `the server cannot be removed${step.until === null ? " yet" : ` until ${step.until}`}`,
            "Retry later.",
          ),
        ]
      : [];
  return [...step.blockers, ...first, ...until];
}
