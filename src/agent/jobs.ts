import { asRelightError, isRelightError } from "../errors.ts";
import { failureOf } from "../maintenance/overview/alarm.ts";
import type { WorkFailures } from "../maintenance/overview/facts.ts";
import { strictestLossMs } from "../repository/reports/targets.ts";
import { GarbageNudge } from "../system/files/garbage-nudge.ts";
import type { JobContext, JobName } from "./job-context.ts";
import { elapsedMs } from "./log-details.ts";

/** The pause after a failure of the repository. A strict `rpo` shortens it. */
const againAfterMs = 30_000;

/** After its signal is aborted, an error is no failure. */
export interface Job extends Pick<JobContext, "signal"> {
  readonly job: JobName;
  /** Its name in the log; default: `job`. */
  readonly called?: string;
  /** Shortens the pause after a failure, for a job that is scheduled more often than that. */
  readonly maxPauseMs?: number;
  /** Called when it has ended, also after a failure. */
  readonly onEnd?: (ok: boolean) => void;
}

/** Runs the jobs of an agent beside each other, and lets each one rest after a failure. */
export class Jobs {
  readonly #context: JobContext;
  readonly #running = new Map<string, Promise<void>>();
  readonly #notBefore = new Map<string, number>();
  /** The jobs that ended since the repository was last asked what is due. Its answer may not show their work. */
  readonly #justEnded = new Set<string>();
  readonly againAfterMs: number;
  readonly failures: WorkFailures = {};

  constructor(context: JobContext) {
    this.#context = context;
    this.againAfterMs = Math.min(againAfterMs, strictestLossMs(context.settings.targets) / 4);
  }

  isRunning(job: JobName): boolean {
    return this.#running.has(job);
  }

  /** Some jobs read much, so only one of them runs at a time. One that rests after a failure does not block the others. */
  get mayReadMuch(): boolean {
    return !(["verification", "retention", "drill"] as const).some((job) => this.isRunning(job));
  }

  /** Lets a job begin although it failed a moment ago. */
  wake(job: JobName): void {
    this.#notBefore.delete(job);
  }

  /** Reads the repository to learn what is due. Throws what it throws. */
  async readWhatIsDue(): Promise<void> {
    this.#justEnded.clear();
    await this.#context.view.refresh();
  }

  /** Never rejects. */
  async settled(): Promise<void> {
    await Promise.all(this.#running.values());
  }

  /** Begins a job that does not run, unless it failed a moment ago. `work` returns whether all went well. */
  begin({ job, called = job, signal, maxPauseMs = Infinity, onEnd }: Job, work: () => Promise<boolean>): void {
    const { report, repository, view, onDone, clock } = this.#context;
    if (this.#running.has(called) || clock.monotonic() < (this.#notBefore.get(called) ?? 0)) return;
    const began = clock.monotonic();
    const isBackup = job === "backup" || job === "first-backup";
    // A backup may be asked for at any time, and one too many costs little.
    if (!isBackup && this.#justEnded.has(called)) return;
    const running = repository
      .checkPlace()
      .then(work)
      .then((ok) => {
        this.failures[job] = undefined;
        return ok;
      })
      .catch((thrown: unknown) => {
        if (signal.aborted) return false;
        const { message, hint } = asRelightError(thrown);
        report("trouble", `${called} failed: ${message}`, hint, { durationMs: elapsedMs(clock, began) });
        this.failures[job] = { text: message, hint };
        const pauseMs = isBackup ? this.againAfterMs : 60 * againAfterMs;
        this.#notBefore.set(called, clock.monotonic() + Math.min(pauseMs, maxPauseMs));
        return false;
      })
      .then((ok) => {
        this.#running.delete(called);
        this.#justEnded.add(called);
        onEnd?.(ok);
        if (job === "backup" && ok) view.outdateByBackup();
        else view.outdate();
        // Collect garbage now. Otherwise the buffers of several jobs pile up.
        new GarbageNudge({ everyBytes: 1 }).used(1);
        if (!signal.aborted) onDone(job, (clock.monotonic() - began) / 1_000, ok);
      });
    this.#running.set(called, running);
  }

  /** A report that cannot be written must not hold up the backups. Throws WRONG_KEY, LEASE_LOST. */
  async record(what: string, write: () => Promise<void>): Promise<void> {
    if (this.#context.clock.monotonic() < (this.#notBefore.get(what) ?? 0)) return;
    try {
      await write();
      this.#notBefore.delete(what);
    } catch (thrown) {
      if (isRelightError(thrown, "WRONG_KEY", "LEASE_LOST")) throw thrown;
      const { text, hint } = failureOf(asRelightError(thrown));
      if (!this.#notBefore.has(what))
        this.#context.report("trouble", `failed to save the ${what} to the repository: ${text}`, hint);
      this.failures.reports = { text, hint };
      this.#notBefore.set(what, this.#context.clock.monotonic() + this.againAfterMs);
    }
  }
}
