import { randomBytes } from "node:crypto";
import { asRelightError, RelightError } from "../../../errors.ts";
import type { Clock } from "../../../system/clock.ts";
import { type Context, clockOf } from "../../../system/context.ts";
import type { ClusterStep, JobDocument } from "../api.ts";
import type { Change } from "./change-log.ts";

export interface JobOrder extends Pick<Change, "user" | "what" | "command"> {
  readonly steps: readonly string[];
  /** Returns the result as a sentence. */
  readonly work: (job: RunningJob, signal: AbortSignal) => Promise<string>;
}

export interface JobsOptions extends Context {
  readonly signal: AbortSignal;
  readonly onChange: (job: JobDocument) => void;
  /** Writes down who did what. If it fails at the beginning, nothing is done. */
  readonly note: (change: Change) => Promise<void>;
}

/** Progress is sent to the browser at most this often. */
const tellEveryMs = 250;
/** Ended jobs that are remembered. */
const maxJobs = 50;

/** What people have begun on the page. One job runs at a time. */
export class Jobs {
  readonly #options: JobsOptions;
  readonly #jobs = new Map<string, RunningJob>();
  /** Set as soon as a request arrives, so that two simultaneous requests cannot both start a job. */
  #running: Promise<void> | undefined;
  /** Writes down how the last job ended. */
  #noting: Promise<void> = Promise.resolve();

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

  /** Returns when the job has begun. Throws LOCKED while another one runs, and what noting it throws. */
  async begin({ work, steps, ...about }: JobOrder): Promise<JobDocument> {
    const { onChange, note, signal } = this.#options;
    const running = [...this.#jobs.values()].find(({ document }) => document.state === "running");
    if (running || this.#running) {
      throw new RelightError("LOCKED", `another job is ${running ? `running: ${running.document.what}` : "starting"}`, {
        hint: "Wait for the running job to finish, then retry.",
      });
    }
    const id = randomBytes(6).toString("hex");
    const job = new RunningJob({ id, what: about.what, steps }, onChange, clockOf(this.#options));
    const begun = Promise.withResolvers<void>();
    this.#running = begun.promise;
    try {
      await this.#noting;
      await note({ id, ...about, state: "begun", text: "" });
    } catch (error) {
      this.#running = undefined;
      throw error;
    }
    for (const old of [...this.#jobs.keys()].slice(0, -maxJobs)) this.#jobs.delete(old);
    this.#jobs.set(id, job);
    const run = async (): Promise<void> => {
      let end: { readonly state: "done" | "failed"; readonly text: string; readonly hint?: string };
      try {
        end = { state: "done", text: await work(job, signal) };
      } catch (thrown) {
        const { message, hint } = asRelightError(thrown);
        end = { state: "failed", text: message, hint };
      }
      const { state, text, hint } = end;
      // The work is done, whether this can be written or not.
      this.#noting = note({ id, ...about, state, text }).catch(() => {});
      // Clear this first, because a client that sees "done" may start the next job at once.
      this.#running = undefined;
      job.end(state, text, hint);
      begun.resolve();
    };
    void run();
    return job.document;
  }

  /** Waits for what runs. */
  async end(): Promise<void> {
    await this.#running;
    await this.#noting;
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
    { id, what, steps }: { readonly id: string; readonly what: string; readonly steps: readonly string[] },
    onChange: (job: JobDocument) => void,
    clock: Clock,
  ) {
    this.#clock = clock;
    this.#onChange = onChange;
    const planned = steps.map((text): ClusterStep => ({ text, state: "planned", note: "" }));
    this.#document = { id, what, state: "running", steps: planned, text: "", hint: "" };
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
