import { Worker, type WorkerOptions } from "node:worker_threads";
import { type TaskError, taskError } from "./worker-task.ts";

/** How many idle workers are kept. Starting one takes a tenth of a second, which matters for many small streams. */
const keptIdle = 4;

/** One worker, for one task at a time. */
export interface Lease<Order, Answer> {
  readonly send: (order: Order) => void;
  /** Called with each of the worker's messages. */
  onMessage: (answer: Answer) => void;
  /** Called if the worker crashes; `release` is then not needed. */
  onFailure: (error: unknown) => void;
  /** Returns the worker to the pool when the task is done. */
  readonly release: () => void;
}

/**
 * Workers for one kind of task. Each waits for an order, carries it out and reports the result. Idle workers do not
 * keep the process alive.
 */
export class WorkerPool<Order, Answer> {
  readonly #url: URL;
  readonly #options: WorkerOptions;
  readonly #idle: Worker[] = [];

  /** `file`: name without extension, in the directory of `base`, which is the caller's `import.meta.url`. */
  constructor(base: string, file: string, options: WorkerOptions = {}) {
    this.#url = new URL(`${file}${base.endsWith(".ts") ? ".ts" : ".js"}`, base);
    this.#options = options;
  }

  /** Starts a worker in advance, while the caller does something else. */
  warm(): void {
    if (this.#idle.length === 0) this.#rest(new Worker(this.#url, this.#options));
  }

  /** Runs one task that gives one answer. Never rejects: a crash of the worker becomes an error of the task. */
  run(order: Order): Promise<Answer | TaskError> {
    const lease = this.lease();
    return new Promise((resolve) => {
      lease.onMessage = (answer) => {
        lease.release();
        resolve(answer);
      };
      lease.onFailure = (error) => resolve(taskError(error));
      lease.send(order);
    });
  }

  /** An idle worker, or a new one. */
  lease(): Lease<Order, Answer> {
    const worker = this.#idle.pop() ?? new Worker(this.#url, this.#options);
    worker.ref();
    const lease: Lease<Order, Answer> = {
      send: (order) => worker.postMessage(order),
      onMessage: () => {},
      onFailure: () => {},
      release: () => {
        if (this.#idle.length < keptIdle) this.#rest(worker);
        else {
          worker.removeAllListeners();
          worker.on("error", () => {});
          void worker.terminate();
        }
      },
    };
    worker.removeAllListeners();
    worker.on("message", (answer: Answer) => lease.onMessage(answer));
    worker.on("error", (error) => lease.onFailure(error));
    worker.on("exit", (code) => lease.onFailure(new Error(`the worker ended with ${code}`)));
    return lease;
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
