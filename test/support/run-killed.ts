import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import type { Probe } from "../../src/cluster/state/cluster-state.ts";
import type { KilledRecovery } from "./killed-recovery.ts";
import type { RecoveryCluster } from "./recovery-cluster.ts";

const entry = fileURLToPath(new URL("killed-recovery.ts", import.meta.url));
/** The age that a probe needs to be the older one of a cluster state, in ms. */
const oldEnoughMs = 12_500;

/** Keeps observing a cluster, so that every new run has an older probe at once. */
export class Watcher {
  readonly #on: RecoveryCluster;
  readonly #probes: Probe[] = [];
  readonly #end = new AbortController();
  readonly #probing: Promise<void>;

  constructor(on: RecoveryCluster) {
    this.#on = on;
    this.#probing = this.#probe();
  }

  async #probe(): Promise<void> {
    while (!this.#end.signal.aborted) {
      this.#probes.push(await this.#on.probe(this.#probes.at(-1)));
      await sleep(1_000, undefined, { signal: this.#end.signal }).catch(() => {});
    }
  }

  /** The file of the newest probe that is old enough. */
  async old(): Promise<string> {
    for (;;) {
      const probe = this.#probes.findLast(({ takenAt }) => Date.now() - Date.parse(takenAt) >= oldEnoughMs);
      if (probe) {
        writeFileSync(this.#on.at("earlier.json"), JSON.stringify(probe));
        return this.#on.at("earlier.json");
      }
      await sleep(200);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#end.abort();
    await this.#probing;
  }
}

export interface KilledRun {
  readonly signal: string | null;
  readonly stdout: string;
  readonly stderr: string;
}

/** Runs a recovery in a process of its own, which kills itself as it is told. */
export function runKilled(told: KilledRecovery): Promise<KilledRun> {
  const args = ["--disable-warning=ExperimentalWarning", entry, JSON.stringify(told)];
  return new Promise((resolve) => {
    execFile(process.execPath, args, { maxBuffer: 1e8 }, (error, stdout, stderr) => {
      resolve({ signal: error?.signal ?? null, stdout, stderr });
    });
  });
}
