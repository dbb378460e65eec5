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

/** Debounces instability during a recovery: waits out a transient failure, and gives up on a lasting one. */
export class SettleTimer {
  #unstableSince: number | null = null;
  #lastStableProbe: Probe | null = null;

  /**
   * Judges a plan and the probe that it was made from. `settled`: continue. `wait`: do nothing and look again. `over`:
   * the cluster did not settle in time.
   */
  judge(plan: ClusterPlan, probe: Probe, nowMs: number): "settled" | "wait" | "over" {
    // If the servers have never answered, the credential is wrong or missing. Waiting does not help.
    if (this.#lastStableProbe === null && !isKnown(probe.sight.system)) return "over";
    // On hold, no step is safe, as during a network partition.
    const isOnHold = plan.outlook === "hold";
    if (!isOnHold && !this.#isDisturbed(probe)) return this.#markStable(probe);
    this.#unstableSince ??= nowMs;
    if (nowMs - this.#unstableSince < settleTimeoutMs) return "wait";
    // A state that lasts this long is permanent. Unless it is on hold, the plan now decides what to do about it.
    return isOnHold ? "over" : this.#markStable(probe);
  }

  #isDisturbed(probe: Probe): boolean {
    if (this.#lastStableProbe === null) return false;
    const hadLeader = isKnown(this.#lastStableProbe.meta) && this.#lastStableProbe.meta.leader !== null;
    const isLeaderless = isKnown(probe.meta) && probe.meta.leader === null;
    // An election is in progress, so the steps for a meta group without a leader do not apply yet.
    if (hadLeader && isLeaderless) return true;
    // An account may be silent only because its connection is moving to another server.
    return unheardAccounts(this.#lastStableProbe, probe).length > 0;
  }

  /** What got worse since the cluster was last stable. Empty if nothing did. */
  changes(now: Probe): readonly string[] {
    return this.#lastStableProbe === null ? [] : whatChanged(this.#lastStableProbe, now);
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

  #markStable(probe: Probe): "settled" {
    this.#unstableSince = null;
    this.#lastStableProbe = probe;
    return "settled";
  }
}
