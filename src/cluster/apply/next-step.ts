import { Flag } from "../../hints/flag.ts";
import { shortTextList } from "../../text/text.ts";
import type { ClusterPlan, PlanStep } from "../plan/cluster-plan.ts";
import { stepLabel } from "../plan/step-label.ts";
import type { LeftOver } from "./recovery-request.ts";
import { type Failure, streamOfStep } from "./tally.ts";

// A plan whose outlook is "hold" allows no step to run. A step's `after` lists the ids of its dependencies, and its
// `blockers` are problems that only the operator can solve.

/** What a recovery is allowed to do. */
export interface Allowances {
  /** The accounts with a session. */
  readonly accounts: { has(account: string): boolean };
  /** Ids of the steps that may be carried out. Undefined: all. */
  readonly only: ReadonlySet<string> | undefined;
  /** Ids of the steps that this run has carried out and must not repeat. */
  readonly done: Pick<ReadonlySet<string>, "has">;
  /** Steps that failed in this run, by stream key. Nothing more is done to these streams. */
  readonly failed?: ReadonlyMap<string, Failure>;
  /** Ids of the steps that the operator declined. */
  readonly declined: ReadonlySet<string>;
  /** Keys of the streams that Relight has deleted and not restored yet. */
  readonly deleted?: ReadonlySet<string>;
}

/** The next step of a plan, and why other ready steps are not carried out. Pure. */
export interface NextStep {
  readonly step: PlanStep | null;
  /** Steps that can run at the same time as `step`: the same kind, each for another stream. */
  readonly together: readonly PlanStep[];
  /** `step` restores a deleted stream ahead of steps that the plan puts before it. */
  readonly isOverdue: boolean;
  /** What to wait for if no step is ready: time or the cluster. */
  readonly wait: PlanStep | null;
  /** Everything that the plan waits for. `wait` is the first. */
  readonly waits: readonly PlanStep[];
  /** The steps that this run cannot execute, with the reasons. */
  readonly left: readonly LeftOver[];
}

export function nextRecoveryStep(plan: ClusterPlan, allowances: Allowances): NextStep {
  const { ready, waits, left } = classifySteps(plan, allowances);
  const step = pickStep(ready, findOverdueRestore(plan, allowances));
  return {
    step,
    together: step === null ? [] : concurrentSteps(step, ready),
    isOverdue: step !== null && step.state !== "ready",
    wait: waits[0] ?? null,
    waits,
    left,
  };
}

interface ClassifiedSteps extends Pick<NextStep, "waits" | "left"> {
  readonly ready: readonly PlanStep[];
}

/** A step that is only waiting for earlier steps is in none of the lists. */
function classifySteps(plan: ClusterPlan, allowances: Allowances): ClassifiedSteps {
  const ready: PlanStep[] = [];
  const waits: PlanStep[] = [];
  const left: LeftOver[] = [];
  // Maps each skipped step to the failed step that caused it, so that a failure propagates to all its dependents.
  const skippedBy = new Map<string, string>();
  for (const step of plan.steps) {
    const { id, kind, state } = step;
    const streamFailure = allowances.failed?.get(streamOfStep(step.target) ?? "");
    const failedDependency = step.after.map((dependency) => skippedBy.get(dependency)).find(Boolean);
    if (step.by === "operator" || step.blockers.length > 0) {
      left.push(describeManualStep(step));
    } else if (streamFailure !== undefined) {
      skippedBy.set(id, streamFailure.step);
    } else if (failedDependency !== undefined) {
      skippedBy.set(id, failedDependency);
      if (kind !== "wait") left.push(describeSkippedStep(id, failedDependency));
    } else if (step.reason === "returned") {
      // Only the operator knows whether the server should rejoin, and a stream that needs it is down in the meantime.
      left.push({ step: id, text: step.why, hint: "Rerun the command after the server has rejoined the cluster." });
    } else if (kind === "wait") {
      if (state === "waiting" || state === "ready") waits.push(step);
    } else if (state === "ready" && plan.outlook !== "hold") {
      const restriction = findRestriction(step, allowances);
      if (restriction === null) ready.push(step);
      else left.push({ step: id, ...restriction });
    }
  }
  return { ready, waits, left };
}

function describeManualStep({ id, why, blockers }: PlanStep): LeftOver {
  const reasons = blockers.map(({ text }) => text);
  const hints = new Set(blockers.map(({ hint }) => hint));
  return { step: id, text: shortTextList(reasons, maxListedBlockers) || why, hint: [...hints].join(" ") || why };
}

const describeSkippedStep = (id: string, failedId: string): LeftOver => ({
  step: id,
  text: `step "${stepLabel(id)}" was skipped because step "${stepLabel(failedId)}" failed`,
  hint: "Fix the error, then rerun the command to resume.",
});

/** Steps that a restore may be waiting for, and that change only their own stream. */
const kindsBeforeOverdueRestore: ReadonlySet<PlanStep["kind"]> = new Set(["back-up-first", "delete-stub", "restore"]);

/** A deleted stream is restored before any step whose failure would end the run. */
function pickStep(ready: readonly PlanStep[], overdueRestore: PlanStep | null): PlanStep | null {
  if (overdueRestore === null) return ready[0] ?? null;
  return ready.find(({ kind }) => kindsBeforeOverdueRestore.has(kind)) ?? overdueRestore;
}

/**
 * Finds a restore of a stream that Relight has already deleted. It may run out of order: the plan's order only keeps
 * mirrors and sources from filling up too early, which matters less than a missing stream.
 */
function findOverdueRestore({ steps, outlook }: ClusterPlan, allowances: Allowances): PlanStep | null {
  // The wait for an interrupted restore takes only seconds.
  if (outlook === "hold" || steps.some(({ reason }) => reason === "restore")) return null;
  return steps.find((step) => canRestoreOutOfOrder(step, steps, allowances)) ?? null;
}

function canRestoreOutOfOrder(step: PlanStep, steps: readonly PlanStep[], allowances: Allowances): boolean {
  const key = streamOfStep(step.target) ?? "";
  if (step.kind !== "restore" || !allowances.deleted?.has(key)) return false;
  if (step.blockers.length > 0 || allowances.failed?.has(key)) return false;
  const hasHardDependency =
    step.after.includes(`delete-stub:${key}`) ||
    steps.some(({ id, kind }) => kind === "add-node" && step.after.includes(id));
  return !hasHardDependency && findRestriction(step, allowances) === null;
}

function concurrentSteps(step: PlanStep, ready: readonly PlanStep[]): readonly PlanStep[] {
  const batchSize = concurrency[step.kind] ?? 1;
  return ready.filter((other) => other !== step && other.kind === step.kind).slice(0, batchSize - 1);
}

/**
 * How many steps of a kind run at the same time. Each is for one stream. A lost server may have had a thousand streams.
 */
const concurrency: Readonly<Partial<Record<PlanStep["kind"], number>>> = {
  "delete-stub": 16,
  restore: 8,
  "scale-up": 4,
};

/** The most blockers that are listed for a step. There may be hundreds, and the plan has them all. */
const maxListedBlockers = 6;

/** Why this run may not execute a step. Null if it may. */
function findRestriction({ id, kind, target }: PlanStep, allowances: Allowances): Omit<LeftOver, "step"> | null {
  const { accounts, only, done, declined } = allowances;
  if (only && !only.has(id)) {
    return {
      text: `step "${stepLabel(id)}" is not in the plan file`,
      hint: "The cluster has changed since the plan was created. Create a new plan.",
    };
  }
  if (declined.has(id))
    return {
      text: `step "${stepLabel(id)}" was declined`,
      hint: "Rerun the command and confirm the step to continue.",
    };
  if (done.has(id)) {
    return {
      text: `step "${stepLabel(id)}" succeeded, but the problem has recurred`,
      hint: "To find the cause, run: relight cluster doctor",
    };
  }
  const usesSystemAccount = target.stream === null || kind === "move" || kind === "cancel-move";
  if (!usesSystemAccount && target.account !== null && !accounts.has(target.account)) {
    return {
      account: target.account,
      text: `step "${stepLabel(id)}" was skipped because there are no credentials for account ${target.account}`,
      hint:
        `Rerun the command with credentials for account ${target.account}: ${Flag.accountContext} <context> or ` +
        `${Flag.accountCreds} <file>.`,
    };
  }
  return null;
}

/** Steps that cannot be undone, or that decide which data survives. The operator confirms each once. */
const confirmedKinds: ReadonlySet<PlanStep["kind"]> = new Set([
  "peer-remove",
  "delete-stub",
  "scale-down",
  "meta-rescue",
  "restore-consumers",
]);

/** A restore counts if it merges with a live stream (`newer` is set), which it blocks and deletes. */
export const needsConfirmation = ({ kind, arguments: { newer } }: PlanStep): boolean =>
  confirmedKinds.has(kind) || (kind === "restore" && newer !== null);

/** The leftover for a wait that took too long. */
export const leftOf = (wait: PlanStep): LeftOver => ({
  step: wait.id,
  text: wait.why,
  hint: "Rerun the command later.",
});
