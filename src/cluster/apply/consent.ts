import type { ClusterPlan, PlanStep } from "../plan/cluster-plan.ts";
import type { PlanRequest } from "../plan/plan-request.ts";
import { findStream } from "../state/ledger.ts";
import { needsConfirmation } from "./next-step.ts";
import type { RecoveryRequest } from "./recovery-request.ts";

/** Remembers what the operator was asked in one run, and the answers. */
export class Consent {
  readonly #confirm: RecoveryRequest["confirm"];
  /** Ids of the steps that were declined. */
  readonly declined = new Set<string>();
  /** The step that was confirmed last. */
  #confirmedStepId: string | null = null;

  constructor(confirm: RecoveryRequest["confirm"]) {
    this.#confirm = confirm;
  }

  /**
   * Whether the operator must confirm the step. A pending restore (`owed` in the ledger) means that they have already
   * agreed to give up the last replica. That also covers deleting or merging what remains of the stream.
   */
  isNeeded(step: PlanStep, { ledger }: Pick<PlanRequest, "ledger">): boolean {
    if (this.#confirm === undefined || !needsConfirmation(step)) return false;
    const { account, stream } = step.target;
    const isRestorePending = account !== null && stream !== null && findStream(ledger, account, stream)?.owed != null;
    const wasConfirmedEarlier = isRestorePending && (step.kind === "delete-stub" || step.kind === "restore");
    return !wasConfirmedEarlier;
  }

  /**
   * Asks for a confirmation if one is needed and was not just given. True: the operator was asked. The answer may have
   * taken long, so observe the cluster again.
   */
  async ask(step: PlanStep, plan: ClusterPlan, planned: Pick<PlanRequest, "ledger">): Promise<boolean> {
    if (!this.#confirm || !this.isNeeded(step, planned) || this.#confirmedStepId === step.id) return false;
    if (await this.#confirm(step, plan)) this.#confirmedStepId = step.id;
    else this.declined.add(step.id);
    return true;
  }
}
