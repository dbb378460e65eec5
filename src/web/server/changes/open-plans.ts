import { RelightError } from "../../../errors.ts";
import type { Clock } from "../../../system/clock.ts";
import { planMs } from "./servers.ts";

/** A user's oldest plan is dropped beyond this number. Nobody's plans count against those of another user. */
export const maxPlansPerUser = 32;

/** Who asks for a plan. */
export interface Viewer {
  /** null: not signed in, and so unable to run the plan. */
  readonly user: string | null;
  readonly signal: AbortSignal;
}

interface Entry<Plan> {
  readonly user: string;
  readonly plan: Plan;
  /** By `Clock.monotonic`. */
  readonly until: number;
}

/** The plans that can still be confirmed, each by the user who requested it. Plans are plain data, and hold no connection. */
export class OpenPlans<Plan> {
  readonly #clock: Clock;
  /** By user and ID, oldest first. Several users may have a plan with the same ID. */
  readonly #entries = new Map<string, Entry<Plan>>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Adding an ID again replaces the plan, and restarts its time limit. */
  add(id: string, user: string, plan: Plan): void {
    this.#dropExpired();
    const key = entryKey(id, user);
    this.#entries.delete(key);
    this.#entries.set(key, { user, plan, until: this.#clock.monotonic() + planMs });
    const ofUser = [...this.#entries].filter(([, entry]) => entry.user === user);
    for (const [oldKey] of ofUser.slice(0, -maxPlansPerUser)) this.#entries.delete(oldKey);
  }

  /** Throws PLAN_OUTDATED, also for the plan of another user. */
  get(id: string, user: string): Plan {
    this.#dropExpired();
    const entry = this.#entries.get(entryKey(id, user));
    if (entry) return entry.plan;
    throw planOutdated("the plan has expired, or another job has changed its streams");
  }

  drop(matches: (plan: Plan) => boolean): void {
    for (const [key, { plan }] of this.#entries) if (matches(plan)) this.#entries.delete(key);
  }

  #dropExpired(): void {
    const now = this.#clock.monotonic();
    for (const [key, { until }] of this.#entries) if (now > until) this.#entries.delete(key);
  }
}

const entryKey = (id: string, user: string): string => JSON.stringify([user, id]);

export const planOutdated = (reason: string): RelightError =>
  new RelightError("PLAN_OUTDATED", reason, { hint: "This plan was not run. Create a new plan and review it." });
