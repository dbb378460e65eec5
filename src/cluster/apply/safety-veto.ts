import { asRelightError } from "../../errors.ts";
import { tryWriting, withDirectoryHint } from "../../restore/journal/safety/require-writable.ts";
import type { ClusterPlan, PlanStep } from "../plan/cluster-plan.ts";
import type { LeftOver, RecoveryRequest } from "./recovery-request.ts";

const savesLiveStream = ({ kind, arguments: { newer } }: PlanStep): boolean =>
  kind === "delete-stub" || kind === "restore-consumers" || (kind === "restore" && newer !== null);

/** Stops a recovery before its next step if its plan needs a safety backup that the repository would reject. */
export class SafetyVeto {
  readonly #request: Pick<RecoveryRequest, "repository" | "choices" | "only">;
  #isWritable = false;

  constructor(request: Pick<RecoveryRequest, "repository" | "choices" | "only">) {
    this.#request = request;
  }

  /** Null if the recovery may continue. */
  async check({ steps }: Pick<ClusterPlan, "steps">): Promise<LeftOver | null> {
    const { repository, choices, only } = this.#request;
    if (this.#isWritable || !repository || choices?.safetyDirectory !== undefined) return null;
    if (!steps.some((step) => savesLiveStream(step) && (only?.has(step.id) ?? true))) return null;
    try {
      await tryWriting(repository);
      this.#isWritable = true;
      return null;
    } catch (thrown) {
      const { message, hint } = withDirectoryHint(asRelightError(thrown));
      return { step: null, text: message, hint };
    }
  }
}
