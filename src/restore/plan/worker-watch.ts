import type { Findings } from "./fault.ts";

/** Watches an open stream for its workers, beside all other work. It needs the connection of the swap. Nothing rejects. */
export interface WorkerWatch {
  readonly findings: Promise<Findings>;
  /** Says what it still waits for, once the quick clients have had their time. Undefined: nothing. */
  waitsFor(): Promise<string | undefined>;
  /** Ends it early. A worker that was not seen is then no fault. */
  stop(): void;
}
