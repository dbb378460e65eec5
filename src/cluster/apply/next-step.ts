import { Flag } from "../../hints/flag.ts";
import { shortTextList } from "../../text/text.ts";
import type { ClusterPlan, PlanStep } from "../plan/cluster-plan.ts";
import { stepLabel } from "../plan/step-label.ts";
import type { LeftOver } from "./recovery-request.ts";
import { type Failure, streamOfStep } from "./tally.ts";

/** What a recovery is allowed to do. */
export interface Allowances {
  /** The accounts with a session. */
  readonly accounts: { has(account: string): boolean };
  /** Ids of the steps that may be carried out. Undefined: all. */
  readonly only: ReadonlySet<string> | undefined;
  /** Ids of the steps that this run has carried out. None is repeated. */
  readonly done: ReadonlySet<string>;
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
  /** `step` restores a deleted stream, although steps of others should have come first. */
  readonly isOverdue: boolean;
  /** What to wait for if no step is ready: time or the cluster. */
  readonly wait: PlanStep | null;
  /** Everything that the plan waits for. `wait` is the first. */
  readonly waits: readonly PlanStep[];
  readonly left: readonly LeftOver[];
}

export function nextRecoveryStep(plan: ClusterPlan, allowances: Allowances): NextStep {
  const left: LeftOver[] = [];
  const ready: PlanStep[] = [];
  const waits: PlanStep[] = [];
  // Steps held back by a failure, with the failed step. Steps that depend on them are held back too.
  const held = new Map<string, string>();
  for (const one of plan.steps) {
    const { id, by, kind, state, blockers, after, target } = one;
    const failure = allowances.failed?.get(streamOfStep(target) ?? "");
    const hangs = after.map((before) => held.get(before)).find((before) => before !== undefined);
    if (by === "operator" || blockers.length > 0) {
      const hint = [...new Set(blockers.map((blocker) => blocker.hint))].join(" ");
      const said = shortTextList(
        blockers.map(({ text }) => text),
        blockersSaid,
      );
      left.push({ step: id, text: said || one.why, hint: hint || one.why });
    } else if (failure !== undefined) {
      held.set(id, failure.step);
    } else if (hangs !== undefined) {
      held.set(id, hangs);
      if (kind !== "wait") {
        const text = `step "${stepLabel(id)}" was skipped because step "${stepLabel(hangs)}" failed`;
        left.push({ step: id, text, hint: "Fix the error, then rerun the command to resume." });
      }
    } else if (id.startsWith("wait:returned:")) {
      // Only a person knows whether the server is wanted, and a stream that needs it is down in the meantime.
      left.push({ step: id, text: one.why, hint: "Rerun the command after the server has rejoined the cluster." });
    } else if (kind === "wait") {
      if (state === "waiting" || state === "ready") waits.push(one);
    } else if (state === "ready" && plan.outlook !== "hold") {
      const why = whyNot(one, allowances);
      if (why === null) ready.push(one);
      else left.push({ step: id, ...why });
    }
  }
  // A deleted stream comes back before a step is risked whose failure would end the run.
  const pending = overdueRestore(plan, allowances);
  const step = (pending === null ? ready[0] : ready.find(({ kind }) => beforeOverdue.has(kind))) ?? pending;
  const together = ready.filter((one) => one !== step && one.kind === step?.kind);
  return {
    step,
    together: step === null ? [] : together.slice(0, (concurrency[step.kind] ?? 1) - 1),
    isOverdue: step !== null && step.state !== "ready",
    wait: waits[0] ?? null,
    waits,
    left,
  };
}

/** Steps that a restore may be waiting for, and that change only their own stream. */
const beforeOverdue: ReadonlySet<PlanStep["kind"]> = new Set(["back-up-first", "delete-stub", "restore"]);

const isOfDeleted = ({ kind, target }: PlanStep, { deleted }: Allowances): boolean =>
  kind === "restore" && (deleted?.has(streamOfStep(target) ?? "") ?? false);

/** The order of restores keeps copies from filling up too early. That matters less than a stream that is not there. */
function overdueRestore({ steps, outlook }: ClusterPlan, allowances: Allowances): PlanStep | null {
  // The wait for a restore that was cut off takes seconds.
  if (outlook === "hold" || steps.some(({ id }) => id.startsWith("wait:restore:"))) return null;
  const overdue = steps.find((one) => {
    const key = streamOfStep(one.target) ?? "";
    if (!isOfDeleted(one, allowances) || one.blockers.length > 0 || allowances.failed?.has(key)) return false;
    const isPossible = !one.after.some((id) => id === `delete-stub:${key}` || id.startsWith("add-node:"));
    return isPossible && whyNot(one, allowances) === null;
  });
  return overdue ?? null;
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
const blockersSaid = 6;

function whyNot({ id, kind, target }: PlanStep, allowances: Allowances): Omit<LeftOver, "step"> | null {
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
  const ofSystem = target.stream === null || kind === "move" || kind === "cancel-move";
  if (!ofSystem && target.account !== null && !accounts.has(target.account)) {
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

/** A restore counts if it merges a live stream, which it blocks and deletes. */
export const needsConfirmation = ({ kind, arguments: { newer } }: PlanStep): boolean =>
  confirmedKinds.has(kind) || (kind === "restore" && newer !== null);

/** True for a wait for a server that may never come back, so the wait can be long. */
export const isForServer = ({ id }: Pick<PlanStep, "id">): boolean => id.startsWith("wait:server:");

/** The leftover for a wait that took too long. */
export const leftOf = (wait: PlanStep): LeftOver => ({
  step: wait.id,
  text: wait.why,
  hint: "Rerun the command later.",
});
