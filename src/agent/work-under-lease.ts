import { asRelightError, type RelightError } from "../errors.ts";
import { renewEveryMs } from "../repository/leases/lease.ts";
import { type Context, clockOf } from "../system/context.ts";
import type { AgentContext } from "./job-context.ts";
import type { AgentLease } from "./optional-lease.ts";

/** The signal ends the work, and gives up the lease. */
export interface LeaseContext extends Pick<AgentContext, "signal">, Pick<Context, "clock"> {
  /** The store does not answer; called once while the fault lasts. The work goes on, unless another agent takes over. */
  readonly onTrouble?: ((error: RelightError) => void) | undefined;
  /** Called after each request for the lease, with its error if it failed. */
  readonly onAsked?: ((error: RelightError | undefined) => void) | undefined;
  /** Called once for each time that another agent has the lease, with what it wrote. */
  readonly onWait?: ((holder: Uint8Array | undefined) => void) | undefined;
}

/**
 * Begins the work whenever this process has the lease, and renews the lease meanwhile. When another one takes over, the
 * signal of the work is aborted, and this process waits for its next turn. Throws what the work throws.
 */
export async function workUnderLease(
  lease: AgentLease,
  context: LeaseContext,
  work: (signal: AbortSignal) => Promise<void>,
): Promise<void> {
  const { signal, onTrouble, onAsked, onWait } = context;
  const clock = clockOf(context);
  let tenure: Tenure | undefined;
  let isWaiting = false;
  let lastFault: string | undefined;
  // The loop may be waiting for a store that does not answer.
  const stop = (): void => void tenure?.end();
  signal.addEventListener("abort", stop);
  try {
    while (!signal.aborted) {
      const answer = await lease.ask().catch(asRelightError);
      const error = typeof answer === "boolean" ? undefined : answer;
      if (error && error.message !== lastFault) onTrouble?.(error);
      lastFault = error?.message;
      onAsked?.(error);
      const isHeld = error ? tenure !== undefined : answer === true;
      if (isHeld && !signal.aborted) tenure ??= new Tenure(work);
      else await tenure?.end();
      if (!isHeld) tenure = undefined;
      if (answer === false && !isWaiting) onWait?.(await lease.holder().catch(() => undefined));
      if (!error) isWaiting = !isHeld;
      const pause = clock.sleep(isHeld ? renewEveryMs : lease.waitMs, signal);
      await (tenure ? tenure.unlessFailed(pause) : pause);
    }
  } finally {
    signal.removeEventListener("abort", stop);
    await tenure?.end();
    await lease.release().catch((error: unknown) => onTrouble?.(asRelightError(error)));
  }
}

/** The work from one taking of the lease to its loss. */
class Tenure {
  readonly #controller = new AbortController();
  readonly #ended: Promise<void>;
  #hasFailed = false;
  #wake = (): void => {};

  constructor(work: (signal: AbortSignal) => Promise<void>) {
    this.#ended = work(this.#controller.signal);
    this.#ended.catch(() => {
      this.#hasFailed = true;
      this.#wake();
    });
  }

  /** Waits for the pause, but throws as soon as the work fails. */
  async unlessFailed(pause: Promise<void>): Promise<void> {
    // Each race needs a new promise: one that stays pending for months would keep all its races in memory.
    const failure = Promise.withResolvers<void>();
    this.#wake = failure.resolve;
    if (!this.#hasFailed) await Promise.race([pause, failure.promise]);
    if (this.#hasFailed) await this.#ended;
  }

  async end(): Promise<void> {
    this.#controller.abort();
    // `unlessFailed` reports failures.
    await this.#ended.catch(() => {});
  }
}
