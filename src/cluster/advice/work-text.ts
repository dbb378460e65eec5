import { countText, nameList, shortNameList } from "../../text/text.ts";
import type { ClusterPlan, PlanStep, StepKind } from "../plan/cluster-plan.ts";
import { isDiscard } from "../plan/discard-stream.ts";

const streamsOf = (steps: readonly PlanStep[]): string => countText(steps.length, "stream");

/** What the steps of a kind do. Kinds that only prepare or complete others are left out. */
const actions: Partial<Record<StepKind, (steps: readonly PlanStep[]) => string | null>> = {
  "back-up-first": (steps) => `back up ${streamsOf(steps)}`,
  salvage: (steps) => `salvage the readable messages of ${streamsOf(steps)}`,
  "meta-rescue": () => "force a meta leader election",
  "scale-down": (steps) => `scale ${streamsOf(steps)} down to the surviving replica`,
  "step-down": (steps) => `trigger a leader election for ${streamsOf(steps)}`,
  "peer-remove": (steps) => {
    const servers = steps.flatMap(({ target }) => (target.stream === null && target.server ? [target.server] : []));
    return servers.length > 0 ? `remove ${shortNameList(servers)}` : `replace a replica of ${streamsOf(steps)}`;
  },
  move: (steps) => `move ${streamsOf(steps)}`,
  evacuate: (steps) => `drain ${shortNameList(steps.map(({ target }) => target.server ?? "a server"))}`,
  "cancel-move": (steps) => `cancel the move of ${streamsOf(steps)}`,
  "delete-stub": (steps) => {
    const discarded = steps.filter(isDiscard);
    return discarded.length > 0 ? `delete ${countText(discarded.length, "lost stream")}` : null;
  },
  "restore-consumers": (steps) => `restore the consumer positions of ${streamsOf(steps)}`,
  restore: (steps) => {
    const merged = steps.filter((step) => step.arguments.newer !== null).length;
    const kept = merged === steps.length ? "" : ` in ${countText(merged, "stream")}`;
    return `restore ${streamsOf(steps)} from backup${merged > 0 ? ` (keeping newer messages${kept})` : ""}`;
  },
};

/** What Relight does of a plan: "remove n2 and restore 1 stream from backups". Pure. */
export function workText({ steps, complete }: ClusterPlan): string {
  const own = steps.filter(({ by, blockers }) => by === "relight" && blockers.length === 0);
  const kinds = [...new Set(own.map(({ kind }) => kind))];
  const texts = kinds.flatMap((kind) => actions[kind]?.(own.filter((step) => step.kind === kind)) ?? []);
  const what = texts.length > 0 ? nameList(texts) : "recreate the missing replicas";
  return `${what}${complete ? "" : ", leaving the remaining steps to you"}`;
}
