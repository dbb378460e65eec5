import { execFile } from "node:child_process";
import { renameSync, writeFileSync } from "node:fs";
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
      await sleep(3_000, undefined, { signal: this.#end.signal }).catch(() => {});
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

let script: Promise<string> | undefined;

/** A story starts a dozen processes, and each would spend over a second on loading the sources one by one. */
async function bundleEntry(): Promise<string> {
  const { build } = await import("esbuild");
  const program = new URL("../../dist/program/", import.meta.url).href;
  const path = fileURLToPath(new URL("../../build/killed-recovery.mjs", import.meta.url));
  // Other test processes may be running the previous file.
  const outfile = `${path}.${process.pid}`;
  const readWorker = `process.getBuiltinModule("fs").readFileSync(new URL(name + ".cjs", "${program}"), "utf8")`;
  await build({
    entryPoints: [entry],
    outfile,
    bundle: true,
    packages: "external",
    platform: "node",
    target: "node26",
    format: "esm",
    logLevel: "warning",
    // The package's files and the workers come from the built program.
    define: { "import.meta.url": JSON.stringify(`${program}relight.js`) },
    banner: { js: `globalThis.bundledWorker = (name) => ${readWorker};` },
  });
  renameSync(outfile, path);
  return path;
}

/** Runs a recovery in a process of its own, which kills itself as it is told. */
export async function runKilled(told: KilledRecovery): Promise<KilledRun> {
  script ??= process.env.RELIGHT_IS_BUILT === "1" ? bundleEntry() : Promise.resolve(entry);
  const args = ["--disable-warning=ExperimentalWarning", await script, JSON.stringify(told)];
  return await new Promise((resolve) => {
    execFile(process.execPath, args, { maxBuffer: 1e8 }, (error, stdout, stderr) => {
      resolve({ signal: error?.signal ?? null, stdout, stderr });
    });
  });
}
