import { basename } from "node:path";
import { Worker, type WorkerOptions } from "node:worker_threads";
import { RelightError } from "../../errors.ts";
import { type TaskError, taskError } from "./worker-task.ts";

/** The bundled program has the code of its workers inside: the one file has no paths, and an upgrade replaces files. */
declare const bundledWorker: ((name: string) => string) | undefined;

/** How many idle workers are kept. Starting one is slow, which matters for many small streams. */
const keptIdle = 4;
/** By default V8 reserves so much for each thread's machine code that it aborts under `ulimit -d`. */
const codeRangeSizeMb = 16;

const cancelled = (): TaskError => taskError(new RelightError("CANCELLED", "cancelled"));

/**
 * Workers for one kind of task. Each waits for an order, carries it out and reports the result. Idle workers do not
 * keep the process alive.
 */
export class WorkerPool<Order, Answer> {
  readonly #start: () => Worker;
  readonly #idle: Worker[] = [];
  #keptIdle = keptIdle;

  /** `file`: name without extension, in the directory of `base`, which is the caller's `import.meta.url`. */
  constructor(base: string, file: string, { resourceLimits }: Pick<WorkerOptions, "resourceLimits"> = {}) {
    const options = { resourceLimits: { codeRangeSizeMb, ...resourceLimits } };
    this.#start =
      typeof bundledWorker === "function"
        ? () => new Worker(bundledWorker(basename(file)), { ...options, eval: true })
        : () => new Worker(new URL(`${file}${base.endsWith(".ts") ? ".ts" : ".js"}`, base), options);
  }

  /** Starts workers in advance, while the caller does something else. */
  warm(count = 1): void {
    while (this.#idle.length < count) this.#rest(this.#start());
  }

  /** Ends each worker as soon as it is idle, which frees its memory. */
  close(): void {
    this.#keptIdle = 0;
    for (const worker of this.#idle.splice(0)) this.#release(worker);
  }

  /**
   * Runs one task that gives one answer. Never rejects: a crash of the worker becomes an error of the task.
   * `terminateOn` stops a task that cannot check for cancellation itself, without running its cleanup.
   */
  run(order: Order, terminateOn?: AbortSignal): Promise<Answer | TaskError> {
    if (terminateOn?.aborted) return Promise.resolve(cancelled());
    const worker = this.#idle.pop() ?? this.#start();
    worker.ref();
    worker.removeAllListeners();
    const terminate = (): void => {
      // An answer that is already queued must not return the worker to the pool.
      worker.removeAllListeners("message");
      void worker.terminate();
    };
    terminateOn?.addEventListener("abort", terminate, { once: true });
    return new Promise((settle) => {
      const resolve = (answer: Answer | TaskError): void => {
        terminateOn?.removeEventListener("abort", terminate);
        settle(terminateOn?.aborted ? cancelled() : answer);
      };
      worker.on("message", (answer: Answer) => {
        this.#release(worker);
        resolve(answer);
      });
      worker.on("error", (error) => resolve(taskError(error)));
      worker.on("exit", (code) => resolve(taskError(new Error(`the worker thread exited with code ${code}`))));
      worker.postMessage(order);
    });
  }

  #release(worker: Worker): void {
    if (this.#idle.length < this.#keptIdle) this.#rest(worker);
    else {
      worker.removeAllListeners();
      worker.on("error", () => {});
      void worker.terminate();
    }
  }

  #rest(worker: Worker): void {
    worker.removeAllListeners();
    // An idle worker that crashes must not end the process.
    worker.on("error", () => this.#forget(worker)).on("exit", () => this.#forget(worker));
    worker.unref();
    this.#idle.push(worker);
  }

  #forget(worker: Worker): void {
    const at = this.#idle.indexOf(worker);
    if (at >= 0) this.#idle.splice(at, 1);
  }
}
