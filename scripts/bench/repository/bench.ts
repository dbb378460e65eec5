import { existsSync, mkdirSync } from "node:fs";
import { readdir, readlink, stat } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { build } from "esbuild";
import { type Measured, measure, median, usageOf } from "../measure-command.ts";
import { findRestic } from "./find-restic.ts";

export interface BenchCase {
  /** What the size counts: "small streams in one account". */
  readonly about: string;
  /** The goals are for this size. */
  readonly size: number;
  /** The commit that the goals compare with, if any. */
  readonly release?: string;
  run(bench: Bench): Promise<void>;
}

export interface Release {
  readonly commit: string;
  /** The path of its bin/relight.js. */
  readonly program: string;
}

export interface BenchOptions {
  /** The path of the `relight` command. */
  readonly program: string;
  /** An earlier build to compare with. */
  readonly release?: Release | undefined;
  /** The path of the `nats` CLI. */
  readonly nats: string;
  readonly size: number;
  /** How often a comparison is repeated. */
  readonly rounds: number;
  /** Runs the server on loopback in the cases that would use a separate host. */
  readonly isLoopback: boolean;
  /** A directory that is removed afterwards. */
  readonly scratch: string;
}

export interface RunOptions {
  /** The processes whose processor time counts as the server's. */
  readonly servers?: readonly { readonly pid: number }[];
  /** Another build's bin/relight.js. */
  readonly program?: string | undefined;
  /** The exit code that the command must have. Default: 0. */
  readonly code?: number;
  /** Gets each line of the command's stderr. */
  readonly onLine?: ((line: string) => void) | undefined;
  /** What the servers still have to do after the command. It counts as the command's time. */
  readonly afterwards?: (() => Promise<void>) | undefined;
}

export interface Run extends Measured {
  readonly serverCpu: number;
  /** The most bytes that were seen in TMPDIR. */
  readonly temporary: number;
}

export type Unit = "s" | "MiB" | "KB" | "bytes" | "objects" | "requests" | "times";

/** The most that a command may take. */
export interface Goals {
  /** A multiple of the wall time of the `nats` CLI. */
  readonly times?: number | undefined;
  readonly seconds?: number | undefined;
  readonly mebibytes?: number | undefined;
  readonly temporary?: number | undefined;
}

/** A row of the table that ends the output. */
export interface Ratio {
  readonly what: string;
  readonly beside: string;
  readonly ratio: number;
  readonly goal?: number | undefined;
}

type Time = "seconds" | "cpu" | "mainCpu" | "serverCpu";

export const middle = (runs: readonly Run[], of: Time): number => median(runs.map((run) => run[of]));

export const ratioLine = ({ what, beside, ratio, goal }: Ratio): string =>
  `${what.padEnd(34)}${beside.padEnd(20)}${ratio.toFixed(2)}${goalText(ratio, goal)}`;

/** The geometric mean of each kind of time, over all jobs that were compared with a release. */
export function releaseMeans(ratios: readonly Ratio[], commit: string): Ratio[] {
  return ["wall time", "processor time"].map((kind) => {
    const compared = ratios.filter(({ what, beside }) => beside === commit && what.endsWith(kind));
    const meanLog = compared.reduce((sum, { ratio }) => sum + Math.log(ratio), 0) / compared.length;
    return { what: `geometric mean, ${kind}`, beside: commit, ratio: Math.exp(meanLog), goal: 1.05 };
  });
}

export const password = "of the benchmark";

/** Runs commands for a case, and prints each figure beside its goal. */
export class Bench {
  readonly size: number;
  readonly rounds: number;
  readonly scratch: string;
  readonly isLoopback: boolean;
  readonly release: Release | undefined;
  readonly ratios: Ratio[] = [];
  readonly #options: BenchOptions;
  readonly #temporary: string;

  constructor(options: BenchOptions) {
    this.#options = options;
    this.size = options.size;
    this.rounds = options.rounds;
    this.scratch = options.scratch;
    this.isLoopback = options.isLoopback;
    this.release = options.release;
    this.#temporary = join(options.scratch, "tmp");
    mkdirSync(this.#temporary);
  }

  /** Relight's cache directory. */
  get cache(): string {
    return join(this.scratch, "code");
  }

  /** Runs `relight`, and prints nothing. Throws if it fails. */
  relight(args: readonly string[], options: RunOptions = {}): Promise<Run> {
    return this.#measure([process.execPath, options.program ?? this.#options.program, ...args], options);
  }

  /** Bundles `floor.ts`, so that loading its modules does not count. */
  async floorProgram(): Promise<string> {
    const outfile = join(this.scratch, "floor.mjs");
    const js = 'import { createRequire as toRequire } from "node:module"; const require = toRequire(import.meta.url);';
    const entryPoints = [join(import.meta.dirname, "floor.ts")];
    const external = ["@aws-sdk/*", "@azure/*", "@google-cloud/*", "@smithy/*"];
    const forNode = { bundle: true, minify: true, platform: "node", format: "esm", target: "node26" } as const;
    if (!existsSync(outfile)) await build({ ...forNode, entryPoints, outfile, external, banner: { js } });
    return outfile;
  }

  /** Runs the `nats` CLI, and prints nothing. Throws if it fails. */
  nats(args: readonly string[], options: RunOptions = {}): Promise<Run> {
    return this.#measure([this.#options.nats, "--timeout", "60s", ...args], options);
  }

  /** Runs restic, and prints nothing. Throws if it fails. */
  async restic(args: readonly string[], { hasCache = true } = {}): Promise<Run> {
    const cache = hasCache ? ["--cache-dir", join(this.scratch, "cache")] : ["--no-cache"];
    return await this.#measure([await findRestic(), ...cache, ...args], {});
  }

  /** Runs `relight`, and prints what it took. Throws if it fails. */
  async run(what: string, args: readonly string[], goals: Goals = {}): Promise<void> {
    this.compare(what, [await this.relight(args)], [], goals);
  }

  /** Prints the medians of Relight's runs, beside those of the CLI if there are any. */
  compare(what: string, ours: readonly Run[], theirs: readonly Run[], goals: Goals = {}): void {
    const time = (title: string, of: Time, goal?: number): void => {
      const peer = theirs.length > 0 ? `   nats ${middle(theirs, of).toFixed(2).padStart(6)} s` : "";
      console.log(line(title, middle(ours, of), "s", goal) + peer);
    };
    time(what, "seconds", goals.seconds);
    if (theirs.length > 0)
      this.print("  against nats", middle(ours, "seconds") / middle(theirs, "seconds"), "times", goals.times);
    time("  processor time", "cpu");
    this.print("    of the main thread", middle(ours, "mainCpu"), "s");
    if (middle(ours, "serverCpu") > 0) time("  processor time of the server", "serverCpu");
    this.print("  memory", Math.max(...ours.map(({ peak }) => peak)) / 2 ** 20, "MiB", goals.mebibytes);
    this.print("  temporary space", Math.max(...ours.map(({ temporary }) => temporary)), "bytes", goals.temporary);
  }

  /** `goal`: the most that it may be. */
  print(what: string, value: number, unit: Unit, goal?: number | undefined): void {
    console.log(line(what, value, unit, goal));
  }

  async #measure(command: readonly string[], options: RunOptions): Promise<Run> {
    const { servers = [], code = 0, afterwards, program, onLine } = options;
    const serverCpu = (): number => servers.reduce((sum, { pid }) => sum + (usageOf(pid)?.cpu ?? 0), 0);
    // The user's contexts and notes must neither change a run nor be changed by it.
    const kept = Object.entries(process.env).filter(([name]) => !/^(NATS_|RESTIC_|NODE_COMPILE_CACHE)/.test(name));
    const home = {
      XDG_CONFIG_HOME: this.scratch,
      XDG_STATE_HOME: this.scratch,
      // Two builds that shared a cache would replace each other's compiled code at every run.
      RELIGHT_CACHE: program ? join(this.scratch, "code-of-release") : this.cache,
      TMPDIR: this.#temporary,
    };
    const passwords = {
      RELIGHT_PASSWORD: password,
      RELIGHT_TO_PASSWORD: password,
      RESTIC_PASSWORD: password,
      RESTIC_FROM_PASSWORD: password,
    };
    const env = { ...Object.fromEntries(kept), ...home, ...passwords };
    const before = serverCpu();
    let pid = 0;
    let temporary = 0;
    const running = measure(command, {
      env,
      onLine,
      onStart: (started) => {
        pid = started;
      },
    });
    let measured: Measured | undefined;
    while (measured === undefined) {
      temporary = Math.max(temporary, await spaceIn(this.#temporary, pid));
      measured = await Promise.race([running, sleep(100, undefined)]);
    }
    if (measured.code !== code) throw new Error(`${command.join(" ")}: exit code ${measured.code}: ${measured.said}`);
    const ended = performance.now();
    await afterwards?.();
    const seconds = measured.seconds + (performance.now() - ended) / 1000;
    return { ...measured, seconds, serverCpu: serverCpu() - before, temporary };
  }
}

function line(what: string, value: number, unit: Unit, goal: number | undefined): string {
  const digits = unit === "s" || unit === "times" ? 2 : 0;
  return `${what.padEnd(36)}${value.toFixed(digits).padStart(11)} ${unit}${goalText(value, goal)}`;
}

const goalText = (value: number, goal: number | undefined): string =>
  goal === undefined ? "" : `   at most ${+goal.toPrecision(3)}${value > goal ? ": MISSED" : ""}`;

/** The bytes below a directory, also in files that a process has deleted there and still holds open. */
async function spaceIn(directory: string, pid: number): Promise<number> {
  // Files come and go while they are counted.
  let { bytes } = await sizeOf(directory).catch(() => ({ bytes: 0 }));
  for (const descriptor of await readdir(`/proc/${pid}/fd`).catch(() => [])) {
    const path = `/proc/${pid}/fd/${descriptor}`;
    const target = await readlink(path).catch(() => "");
    if (target.startsWith(directory) && target.endsWith(" (deleted)")) bytes += await bytesOf(path);
  }
  return bytes;
}

/** The files below a directory, and their bytes. */
export async function sizeOf(directory: string): Promise<{ readonly files: number; readonly bytes: number }> {
  const entries = await readdir(directory, { recursive: true, withFileTypes: true });
  const files = entries.filter((entry) => entry.isFile());
  const sizes = await Promise.all(files.map((file) => bytesOf(join(file.parentPath, file.name))));
  return { files: files.length, bytes: sizes.reduce((sum, size) => sum + size, 0) };
}

const bytesOf = async (path: string): Promise<number> => (await stat(path).catch(() => undefined))?.size ?? 0;
