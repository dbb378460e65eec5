import type { ClusterPlan } from "../plan/cluster-plan.ts";
import { stepLabel } from "../plan/step-label.ts";
import type { Probe } from "../state/cluster-state.ts";
import { isKnown } from "../state/known.ts";
import { unheardAccounts, whatChanged } from "./probe-changes.ts";
import type { LeftOver } from "./recovery-request.ts";

/**
 * How long to wait for a cluster to settle after a loss, in ms. A leader hears from a dead server for 10 s more, a
 * leader that was cut off claims to lead for 24 s, and the older of two probes is 12 s old.
 */
export const settleTimeoutMs = 45_000;

/** Tells a short disturbance, which any cluster can have during a recovery, from a state that only a person can end. */
export class SettleTimer {
  #since: number | null = null;
  /** The last probe in which something could be done, or nothing had to be. */
  #calm: Probe | null = null;

  /**
   * Judges a plan and the probe that it was made from. `settled`: continue. `wait`: do nothing and look again. `over`:
   * the cluster did not settle in time.
   */
  judge(plan: ClusterPlan, probe: Probe, nowMs: number): "settled" | "wait" | "over" {
    // If the servers have never answered, the credential is wrong or missing. Waiting does not help.
    if (this.#calm === null && !isKnown(probe.sight.system)) return "over";
    const leaderless = isKnown(probe.meta) && probe.meta.leader === null;
    // The meta group had a leader a moment ago, so it is electing one. Steps for a group without a leader do not apply.
    const electing = leaderless && this.#calm !== null && isKnown(this.#calm.meta) && this.#calm.meta.leader !== null;
    // An account may be silent because its connection moved to another server. Its credential is not missing.
    const unheard = this.#calm !== null && unheardAccounts(this.#calm, probe).length > 0;
    if (plan.outlook !== "hold" && !electing && !unheard) {
      this.#since = null;
      this.#calm = probe;
      return "settled";
    }
    this.#since ??= nowMs;
    return nowMs - this.#since < settleTimeoutMs ? "wait" : plan.outlook === "hold" ? "over" : this.#accept(probe);
  }

  /** What got worse since something could last be done, for a person. Empty if nothing did. */
  changes(now: Probe): readonly string[] {
    return this.#calm === null ? [] : whatChanged(this.#calm, now);
  }

  /** The same changes as leftovers, to explain why the recovery stopped. `step`: the last step that was begun. */
  left(now: Probe, step: string | undefined): readonly LeftOver[] {
    const changes = this.changes(now);
    if (changes.length === 0) return [];
    const text =
      `the cluster changed after ${step === undefined ? "the recovery started" : `step "${stepLabel(step)}"`}: ` +
      `${changes.join("; ")}`;
    return [{ step: null, text, hint: "Fix the problem, then rerun the command to resume." }];
  }

  /** A state that lasts this long is permanent. The plan now decides what to do about it. */
  #accept(probe: Probe): "settled" {
    this.#since = null;
    this.#calm = probe;
    return "settled";
  }
}
