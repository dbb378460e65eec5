import { syncBuiltinESMExports } from "node:module";
import { basename } from "node:path";
import threads, { type WorkerOptions } from "node:worker_threads";

const sources = new URL("../../src/", import.meta.url);
const program = new URL("../../dist/program/", import.meta.url);

/**
 * Fits worker threads to a process that runs many tests or commands: they see later changes of the environment. With
 * `built`, the sources start the workers of the built program, which load in a fraction of the time.
 */
export function shareWorkers({ built }: { readonly built: boolean }): void {
  threads.Worker = class extends threads.Worker {
    constructor(file: string | URL, options?: WorkerOptions) {
      const isOurs = file instanceof URL && file.href.startsWith(sources.href) && file.href.endsWith("-worker.ts");
      const script = built && isOurs ? new URL(`${basename(file.pathname, ".ts")}.cjs`, program) : file;
      super(script, { env: threads.SHARE_ENV, ...options });
    }
  };
  syncBuiltinESMExports();
}
