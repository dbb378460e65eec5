import type { LeafFinding } from "../../jetstream/leaf-probe.ts";

/** How long an account must be without links. It doubles whenever one returns, so an intermittent leaf node wins. */
const holdDownMs = { first: 60_000, max: 24 * 3_600_000 };
const probeIntervalMs = { usual: 2_000, linked: 30_000, max: 60_000 };
/** Limits a process to 20 responses a second, until the longest interval is reached. */
const msPerResponse = 50;

/**
 * Decides whether it is safe to subscribe to an account's audit events. A subscription pulls every API response across
 * the account's leaf node connections, and a server closes a connection for an event above its `max_payload`.
 * It does no I/O. Times are by the monotonic clock.
 */
export class LeafGate {
  #finding: LeafFinding | undefined;
  /** Set from the sighting of a link until the hold-down has passed. */
  #link: { goneSince: number | undefined } | undefined;
  #holdDownMs = holdDownMs.first / 2;

  /** Undefined before the first finding. Only a count can show that a link is gone. */
  get state(): LeafFinding | undefined {
    return this.#link ? "linked" : this.#finding;
  }

  get isOpen(): boolean {
    return this.state === "none" || this.state === "unknown";
  }

  observe(finding: LeafFinding, now: number): void {
    this.#finding = finding;
    if (finding === "linked" && !this.#link) this.#holdDownMs = Math.min(2 * this.#holdDownMs, holdDownMs.max);
    if (finding === "linked") this.#link = { goneSince: undefined };
    if (!this.#link) return;
    this.#link.goneSince = finding === "none" ? (this.#link.goneSince ?? now) : undefined;
    if (now - (this.#link.goneSince ?? now) >= this.#holdDownMs) this.#link = undefined;
  }

  /** `responses`: what one probe of all accounts costs. Probes cross the links, so they are rare while there is one. */
  probeIntervalMs(responses: number): number {
    const isUrgent = this.#finding === undefined || this.#finding === "none" || this.isOpen;
    const shortest = isUrgent ? probeIntervalMs.usual : probeIntervalMs.linked;
    return Math.min(Math.max(shortest, responses * msPerResponse), probeIntervalMs.max);
  }
}
