import { breakPipe, createPipe, type SharedPipe } from "../../system/workers/shared-pipe.ts";
import { WorkerPool } from "../../system/workers/worker-pool.ts";
import { type TaskError, thrownBy } from "../../system/workers/worker-task.ts";
import type { PackAnswer, PackOrder } from "./pack-worker.ts";

const pool = new WorkerPool<PackOrder, PackAnswer>(import.meta.url, "./pack-worker", {
  resourceLimits: { maxYoungGenerationSizeMb: 8 },
});

/** A worker that compresses the output of an edit. It is only started for large files. */
export class PackInWorker {
  readonly pipe: SharedPipe = createPipe();
  readonly #order: Omit<PackOrder, "pipe">;
  #answer: Promise<PackAnswer | TaskError> | undefined;

  constructor(order: Omit<PackOrder, "pipe">) {
    this.#order = order;
  }

  /** Starts the worker, if it is not running yet. */
  start(): void {
    this.#answer ??= pool.run({ ...this.#order, pipe: this.pipe }).then((answer) => {
      // The worker may have crashed without closing the pipe.
      if (answer.kind === "error") breakPipe(this.pipe);
      return answer;
    });
  }

  /** Waits until the worker has finished with the file. Throws FILE_SYSTEM if it could not write. */
  async left(): Promise<void> {
    const answer = await this.#answer;
    if (answer?.kind === "error") throw thrownBy(answer);
  }

  /** Stops the worker, because the edit has failed. */
  break(): void {
    breakPipe(this.pipe);
  }
}
