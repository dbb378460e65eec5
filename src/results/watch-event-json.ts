import type { StepRecord } from "../cluster/apply/recovery-request.ts";
import type { Proposal, WatchEvent } from "../cluster/watch/watch-request.ts";
import type { WatchedChange } from "../cluster/watch/watched-states.ts";
import type { ClusterPlanJson, RecoveryOutcomeJson } from "./cluster-plan-json.ts";
import { clusterPlanJson, recoveryOutcomeJson } from "./cluster-plan-json.ts";

/** The lines of a watch, by their `type`. */
interface WatchLines {
  readonly change: WatchedChange;
  readonly proposal: Omit<Proposal, "plan"> & { readonly plan: ClusterPlanJson };
  readonly lost: { readonly reason: string };
  readonly back: { readonly seconds: number };
  readonly acting: { readonly steps: readonly string[] };
  readonly step: { readonly id: string; readonly state: "begun" | StepRecord["state"] } & Partial<
    Pick<StepRecord, "seconds" | "error">
  >;
  readonly acted: { readonly recovery: RecoveryOutcomeJson };
  "stood-down": { readonly reason: string };
  readonly trouble: { readonly message: string; readonly hint: string };
}

export type WatchEventJson<Type extends keyof WatchLines = keyof WatchLines> = {
  [Each in Type]: { readonly type: Each; readonly time: string } & WatchLines[Each];
}[Type];

/** An event of a watch as documents; none when the event is not worth a line. */
export function watchEventJson(event: WatchEvent): readonly WatchEventJson[] {
  switch (event.kind) {
    case "probed":
      return [];
    case "changed":
      return event.changes.map((change) => ({ type: "change", time: event.at, ...change }));
    case "proposed":
      return [{ type: "proposal", time: event.at, ...event.proposal, plan: clusterPlanJson(event.proposal.plan) }];
    case "lost":
      return [{ type: "lost", time: event.at, reason: event.reason }];
    case "back":
      return [{ type: "back", time: event.at, seconds: event.seconds }];
    case "acting":
      return [{ type: "acting", time: event.at, steps: event.proposal.plan.steps.map(({ id }) => id) }];
    case "recovery": {
      const { event: inner } = event;
      if (inner.kind === "step-begun") return [{ type: "step", time: event.at, id: inner.step.id, state: "begun" }];
      if (inner.kind === "warning") return [{ type: "trouble", time: event.at, message: inner.text, hint: "" }];
      if (inner.kind !== "step-ended") return [];
      const { id, state, seconds, error } = inner.step;
      return [{ type: "step", time: event.at, id, state, seconds, error }];
    }
    case "acted":
      return [{ type: "acted", time: event.at, recovery: recoveryOutcomeJson(event.outcome) }];
    case "stood-down":
      return [{ type: "stood-down", time: event.at, reason: event.reason }];
    case "trouble":
      return [{ type: "trouble", time: event.at, message: event.text, hint: event.hint }];
  }
}
