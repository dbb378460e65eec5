import { syncBuiltinESMExports } from "node:module";
import { basename } from "node:path";
import threads, { type WorkerOptions } from "node:worker_threads";

const sources = new URL("../../src/", import.meta.url);
const built = new URL("../../dist/program/", import.meta.url);

/** Makes the sources start the workers of the built program, which load in a fraction of the time. */
export function useBuiltWorkers(): void {
  threads.Worker = class extends threads.Worker {
    constructor(file: string | URL, options?: WorkerOptions) {
      const isOurs = file instanceof URL && file.href.startsWith(sources.href) && file.href.endsWith("-worker.ts");
      super(isOurs ? new URL(`${basename(file.pathname, ".ts")}.js`, built) : file, options);
    }
  };
  syncBuiltinESMExports();
}
