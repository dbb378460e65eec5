import { randomBytes } from "node:crypto";
import { asRelightError, RelightError } from "../../../errors.ts";
import type { OperationKind, WebJob } from "../../../repository/history/history-record.ts";
import { actAs, type HistoryStore, type Operation, recordOperation } from "../../../repository/history/operation.ts";
import type { Clock } from "../../../system/clock.ts";
import { type Context, clockOf } from "../../../system/context.ts";
import type { ClusterStep, JobDocument } from "../api.ts";

export interface JobOrder extends Pick<WebJob, "what" | "command"> {
  readonly user: string;
  readonly kind: OperationKind;
  readonly steps: readonly string[];
  /** Returns the result as a sentence. */
  readonly work: (job: RunningJob, signal: AbortSignal) => Promise<string>;
}

export interface JobsOptions extends Context {
  readonly signal: AbortSignal;
  readonly onChange: (job: JobDocument) => void;
  /** Gets the entries of the audit log. */
  readonly repository: HistoryStore;
}

/** Progress is sent to the browser at most this often. */
const tellEveryMs = 250;
/** Ended jobs that are remembered. */
const maxJobs = 50;

/** What people have begun on the page. One job runs at a time. */
export class Jobs {
  readonly #options: JobsOptions;
  readonly #jobs = new Map<string, RunningJob>();
  /** Resolves when all jobs have ended, and their entries are stored. */
  #recorded: Promise<unknown> = Promise.resolve();
  #lastRecovery: string | undefined;

  constructor(options: JobsOptions) {
    this.#options = options;
  }

  /** Throws OBJECT_MISSING. */
  get(id: string): JobDocument {
    const job = this.#jobs.get(id);
    if (job) return job.document;
    throw new RelightError("OBJECT_MISSING", `job ${id} not found`, {
      hint: "The job finished too long ago, or the agent was restarted.",
    });
  }

  get running(): JobDocument | undefined {
    return this.#jobs.values().find(({ document }) => document.state === "running")?.document;
  }

  /** The ID of the last cluster recovery that succeeded. */
  get lastRecovery(): string | undefined {
    return this.#lastRecovery;
  }

  /** Throws LOCKED while a job runs. */
  requireIdle(): void {
    const { running } = this;
    if (!running) return;
    throw new RelightError("LOCKED", `another job is running: ${running.what}, started by ${running.user}`, {
      hint: "Wait for the running job to finish, then retry.",
    });
  }

  /** Throws LOCKED while another job runs. */
  begin(order: JobOrder): JobDocument {
    const { onChange, repository } = this.#options;
    const { user, kind, what, steps } = order;
    this.requireIdle();
    const id = randomBytes(6).toString("hex");
    const job = new RunningJob({ id, what, user, steps }, onChange, clockOf(this.#options));
    for (const old of [...this.#jobs.keys()].slice(0, -maxJobs)) this.#jobs.delete(old);
    this.#jobs.set(id, job);
    onChange(job.document);
    const recording = actAs({ via: "web", user }, () =>
      recordOperation({ id, kind, repository }, (operation) => this.#run(order, job, operation)),
    );
    this.#recorded = Promise.all([this.#recorded, recording]);
    return job.document;
  }

  async #run({ kind, what, command, work }: JobOrder, job: RunningJob, operation: Operation): Promise<void> {
    operation.web = { what, command, text: "" };
    operation.begin();
    try {
      const text = await work(job, this.#options.signal);
      operation.web = { what, command, text };
      if (kind === "recovery") this.#lastRecovery = job.document.id;
      job.end("done", text);
    } catch (thrown) {
      const { code, message, hint } = asRelightError(thrown);
      operation.web = { what, command, text: message };
      operation.fail(code);
      job.end("failed", message, hint);
    }
  }

  /** Waits for what runs. */
  async end(): Promise<void> {
    await this.#recorded;
  }
}

/** A job, as its work describes it. */
export class RunningJob {
  readonly #onChange: (job: JobDocument) => void;
  #document: JobDocument;
  readonly #clock: Clock;
  /** Set while a change waits to be told. */
  #cancelTelling: (() => void) | undefined;

  constructor(
    { id, what, user, steps }: Pick<JobOrder, "what" | "user" | "steps"> & { readonly id: string },
    onChange: (job: JobDocument) => void,
    clock: Clock,
  ) {
    this.#clock = clock;
    this.#onChange = onChange;
    const planned = steps.map((text): ClusterStep => ({ text, state: "planned", note: "" }));
    const startedAt = new Date(clock.now()).toISOString();
    this.#document = { id, what, user, startedAt, state: "running", steps: planned, text: "", hint: "" };
  }

  get document(): JobDocument {
    return this.#document;
  }

  /** A step is under way, and those before it are done. */
  step(index: number, note = ""): void {
    this.show({
      steps: this.#document.steps.map((step, at): ClusterStep => {
        if (at === index) return { ...step, state: "running", note };
        return at < index && step.state !== "done" ? { ...step, state: "done", note: "" } : step;
      }),
    });
  }

  show(change: Partial<Pick<JobDocument, "steps" | "text" | "summary" | "target">>): void {
    this.#document = { ...this.#document, ...change };
    this.#cancelTelling ??= this.#clock.after(tellEveryMs, () => this.#tell());
  }

  end(state: "done" | "failed", text: string, hint = ""): void {
    const steps = this.#document.steps.map((step): ClusterStep => {
      if (state === "done" && step.state === "running") return { ...step, state: "done", note: "" };
      if (state === "done" && step.state === "planned") return { ...step, state: "done" };
      return step.state === "running" ? { ...step, state: "failed" } : step;
    });
    this.#document = { ...this.#document, state, steps, text, hint };
    this.#tell();
  }

  #tell(): void {
    this.#cancelTelling?.();
    this.#cancelTelling = undefined;
    this.#onChange(this.#document);
  }
}
