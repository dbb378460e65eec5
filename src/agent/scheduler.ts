import { isDeepStrictEqual } from "node:util";
import { asRelightError, isRelightError } from "../errors.ts";
import { failureOf } from "../maintenance/overview/alarm.ts";
import { unfinishedDrills, unfinishedFailure } from "../maintenance/overview/drill-attempts.ts";
import { reportOf, type WorkFailures } from "../maintenance/overview/facts.ts";
import { strictestLossMs, type Targets } from "../repository/targets.ts";
import { systemClock } from "../system/clock.ts";
import { GarbageNudge } from "../system/files/garbage-nudge.ts";
import type { AgentWork, BackupState } from "./agent-host.ts";
import { Backups } from "./backups.ts";
import { ClusterWatch } from "./cluster-watch.ts";
import { Copies } from "./copies.ts";
import { drill } from "./drills.ts";
import { type DueAccount, dueWork, nextBackup } from "./due-work.ts";
import { endsWithin } from "./ends-within.ts";
import { Following } from "./following.ts";
import type { JobContext, JobName } from "./job-context.ts";
import { AlarmRound } from "./notifications/alarm-round.ts";
import { retain, type UpkeepResult, verify } from "./upkeep.ts";

const tickMs = 2_000;
/** The pause after a failure of the repository. A strict `lose at most` shortens it. */
const againAfterMs = 30_000;
/** How long jobs may take to clean up when the scheduler ends. */
const endMs = 6_000;

/** Does all work while this process has the lease. */
export class Scheduler implements AgentWork {
  readonly #context: JobContext;
  readonly #signal: AbortSignal;
  readonly #alarms: AlarmRound;
  readonly #backups: Backups;
  readonly #following: Following;
  readonly #copies: Copies;
  /** Undefined without a user of the system account. */
  readonly #watch: ClusterWatch | undefined;
  /** Running jobs, by their names in the log. */
  readonly #running = new Map<string, Promise<void>>();
  readonly #notBefore = new Map<string, number>();
  readonly #againAfterMs: number;
  readonly #failures: WorkFailures = {};
  /** Somebody has asked for a backup that has not begun yet. */
  #isAsked = false;
  #lastBackup: BackupState["last"] = null;

  constructor(context: JobContext, signal: AbortSignal) {
    this.#context = context;
    this.#signal = signal;
    const { settings } = context;
    this.#watch = settings.systemContext === undefined ? undefined : new ClusterWatch(context);
    this.#alarms = new AlarmRound(context, this.#watch, signal);
    this.#againAfterMs = Math.min(againAfterMs, strictestLossMs(settings.targets) / 4);
    this.#following = new Following(context, signal);
    this.#backups = new Backups(context, signal, (job, work) => this.#begin(job, work), this.#following);
    this.#copies = new Copies(context, signal);
  }

  /** When the last tick began, by `performance.now()`. */
  tickedAt = performance.now();

  get isPaused(): boolean {
    return this.#backups.isPaused;
  }

  get backups(): BackupState {
    const { settings, view } = this.#context;
    return {
      isRunning: this.#isAsked || this.#running.has("backup"),
      isPaused: this.isPaused,
      nextAt: view.trouble ? null : nextBackup(settings.backup, this.#accounts, view.facts, view.overview),
      last: this.#lastBackup,
      failure: view.trouble ? failureOf(view.trouble) : (this.#failures.backup ?? null),
    };
  }

  backUpNow(): void {
    this.#isAsked = true;
    this.#notBefore.delete("backup");
  }

  get #accounts(): readonly DueAccount[] {
    return this.#context.lines.map(({ name, triedAt, settings: { label } }) => ({ label, name, triedAt }));
  }

  /** Ends when the signal is aborted and all work has ended. Throws WRONG_KEY. */
  async run(): Promise<void> {
    const { view } = this.#context;
    view.failures = this.#failures;
    const stop = new AbortController();
    const following = this.#following.run(AbortSignal.any([this.#signal, stop.signal]));
    await this.#run().finally(async () => {
      view.failures = undefined;
      stop.abort();
      await following;
    });
  }

  async #run(): Promise<void> {
    let isFailing = false;
    const pause = (ms: number): Promise<void> => systemClock.sleep(ms, this.#signal);
    const watching = this.#watch?.run(this.#signal, pause);
    // If the store failed, the last agent may have sent alarms that it could not record. Those that still hold before
    // the first backup are sent again, so that their end is sent too.
    await this.#context.view.refresh({ atOnce: true }).catch(() => {});
    await this.#alarms.tell();
    const [attempt] = unfinishedDrills(this.#context.view.facts).values();
    if (attempt) {
      const { text, hint } = unfinishedFailure(attempt);
      this.#context.report("paused", `${text}, so it is tried again later`, hint);
    }
    // Alarms have their own loop, because a store that hangs blocks the one below.
    const telling = this.#alarms.run(() => pause(tickMs));
    while (!this.#signal.aborted) {
      this.tickedAt = performance.now();
      try {
        await this.#tick();
        isFailing = false;
      } catch (thrown) {
        // The repository has new keys, which are read when it is opened again.
        if (isRelightError(thrown, "WRONG_KEY")) throw thrown;
        const { message, hint } = asRelightError(thrown);
        if (!isFailing && !this.#signal.aborted) this.#context.report("trouble", message, hint);
        isFailing = true;
        if (this.#isAsked) this.#lastBackup = { at: this.#context.view.now.toISOString(), ok: false };
        this.#isAsked = false;
      }
      await pause(isFailing ? this.#againAfterMs : tickMs);
    }
    // What does not end in time can be left: a killed backup loses nothing, and the next one goes on from there.
    await endsWithin(Promise.all([watching, telling, ...this.#running.values()]), endMs);
  }

  async #tick(): Promise<void> {
    const { settings, view, lines, repository } = this.#context;
    await view.refresh();
    await this.#record("targets", () => this.#promise());
    if (this.#following.wantsBackup()) this.#isAsked = true;
    const due = dueWork(settings, this.#accounts, view.facts, view.overview);
    const late = lines.filter(({ settings: { label } }) => this.#isAsked || due.backups.includes(label));
    const isResting = !this.#isAsked && performance.now() < this.#backups.restsUntil;
    // A backup that is running may have passed a stream before somebody asked.
    if (!this.#running.has("backup")) this.#isAsked = false;
    if (late.length > 0 && !isResting) this.#begin("backup", () => this.#backups.run(late));
    // These jobs read much, so only one runs at a time. A job that rests after a failure does not block the others.
    const isFree = (): boolean => !["verification", "retention", "drill"].some((job) => this.#running.has(job));
    const upkeep = { ...this.#context, signal: this.#signal };
    if (isFree() && due.retention) this.#begin("retention", () => this.#upkeep("retention", retain(upkeep)));
    if (isFree() && (due.verification || this.#backups.wantsVerification)) {
      this.#begin("verification", () => {
        this.#backups.wantsVerification = false;
        return this.#upkeep("verification", verify(upkeep));
      });
    }
    if (isFree() && due.drills.length > 0 && repository.readsMessages) {
      this.#begin("drill", () => drill(upkeep, due.drills));
    }
    // Copies run beside the other jobs, because they mostly wait for the network.
    for (const copy of settings.copies.filter(({ name }) => due.copies.includes(name))) {
      this.#begin("copy", () => this.#copies.run(copy), `copy to ${copy.name}`);
    }
    await this.#record("alarms", () => this.#alarms.write());
  }

  /** A report that cannot be written must not hold up the backups. Throws WRONG_KEY, LEASE_LOST. */
  async #record(what: string, write: () => Promise<void>): Promise<void> {
    if (performance.now() < (this.#notBefore.get(what) ?? 0)) return;
    try {
      await write();
      this.#notBefore.delete(what);
    } catch (thrown) {
      if (isRelightError(thrown, "WRONG_KEY", "LEASE_LOST")) throw thrown;
      const { text, hint } = failureOf(asRelightError(thrown));
      if (!this.#notBefore.has(what)) this.#context.report("trouble", `cannot store the ${what}: ${text}`, hint);
      this.#failures.reports = { text, hint };
      this.#notBefore.set(what, performance.now() + this.#againAfterMs);
    }
  }

  /** Stores the targets where they changed, so that others can judge the repository, too. */
  async #promise(): Promise<void> {
    const { settings, repository, view, lines } = this.#context;
    const stored = view.facts.newest.targets?.content;
    for (const line of lines) {
      line.name ??= stored?.accounts.find(({ label }) => label === line.settings.label)?.name ?? null;
    }
    const provenWithinMs = repository.readsMessages ? settings.targets.provenWithinMs : null;
    const accounts = lines.map(({ name, settings: { label } }) => ({ label, name }));
    const targets: Targets = { ...settings.targets, accounts, provenWithinMs };
    if (isDeepStrictEqual(stored, JSON.parse(JSON.stringify(targets)))) return;
    await reportOf(repository, "targets", targets);
    await view.refresh({ atOnce: true });
  }

  /** Begins a job that does not run, unless it failed a moment ago. */
  #begin(job: JobName, work: () => Promise<boolean>, called: string = job): void {
    const { report, repository, view, onDone } = this.#context;
    if (this.#running.has(called) || performance.now() < (this.#notBefore.get(called) ?? 0)) return;
    const began = performance.now();
    const isBackup = job === "backup" || job === "first-backup";
    const running = repository
      .checkPlace()
      .then(work)
      .then((ok) => {
        this.#failures[job] = undefined;
        return ok;
      })
      .catch((thrown: unknown) => {
        if (this.#signal.aborted) return false;
        const { message, hint } = asRelightError(thrown);
        report("trouble", `${called} failed: ${message}`, hint);
        this.#failures[job] = { text: message, hint };
        this.#notBefore.set(called, performance.now() + (isBackup ? this.#againAfterMs : 60 * againAfterMs));
        return false;
      })
      .then((ok) => {
        this.#running.delete(called);
        if (job === "backup" && !this.isPaused) this.#lastBackup = { at: view.now.toISOString(), ok };
        view.outdate();
        // Collect garbage now. Otherwise the buffers of several jobs pile up.
        new GarbageNudge({ everyBytes: 1 }).used(1);
        if (!this.#signal.aborted) onDone(job, (performance.now() - began) / 1_000, ok);
      });
    this.#running.set(called, running);
  }

  async #upkeep(job: "verification" | "retention", work: Promise<UpkeepResult>): Promise<boolean> {
    const { text, failed } = await work;
    this.#context.report(job, text, undefined, { failed });
    return !failed;
  }
}
