import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { getPriority, setPriority } from "node:os";
import { relative } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { heapFlags, sharedProcessFlags } from "../../test/support/node-flags.ts";
import type { TestEvent } from "./test-process.ts";

export interface TestFileResult {
  readonly file: string;
  readonly seconds: number;
  /** Names of tests with their suites: "LocalServer > starts 2.9 ...". */
  readonly passed: readonly string[];
  readonly skipped: readonly string[];
  readonly failed: readonly { readonly name: string; readonly reason: string }[];
  /** What the file printed. Complete only if something failed. */
  readonly output: string;
}

export interface TestLimits {
  /** The time limit of tests that do not set their own. */
  readonly testMs: number;
  /** How long a file may be silent. Longer than a test may take, so that a hanging test is named. */
  readonly silenceMs: number;
}

interface RunnerOptions {
  /** Its files, and all that they start, get a core only when files with clusters leave one. */
  readonly givesWay?: boolean;
  /** The caller will not end the process after each file. */
  readonly isShared?: boolean;
  /** Run only the tests whose names match this regular expression. */
  readonly namePattern?: string | undefined;
}

/** Only a hanging test takes this long, even on a busy machine. */
export const testLimits: TestLimits = { testMs: 540_000, silenceMs: 600_000 };

/** Limits for the long loops and suites. */
export const longLimits: TestLimits = { testMs: 3_500_000, silenceMs: 3_600_000 };

/**
 * The product sets the first two while it runs, and each other set of flags has its own compile cache. The third hides
 * the collector from it: a forced collection is quick in a command, but slow in a heap with many test files.
 */
const collectorFlags = ["--expose-gc", "--no-concurrent-array-buffer-sweeping", "--expose-gc-as=hiddenGc"];

/**
 * Runs test files one after another, in one process as long as they pass. Each gets the same environment. Failures
 * outside of tests count too: in hooks and suites, a crash, something that was left open, and a file without tests.
 */
export class TestRunner implements AsyncDisposable {
  readonly #limits: TestLimits;
  readonly #givesWay: boolean;
  readonly #isShared: boolean;
  readonly #namePattern: string | undefined;
  #child: ChildProcess | undefined;
  #output = "";

  constructor(limits: TestLimits, { givesWay = false, isShared = false, namePattern }: RunnerOptions = {}) {
    this.#namePattern = namePattern;
    this.#limits = limits;
    this.#givesWay = givesWay;
    this.#isShared = isShared;
  }

  /** Runs one file, given by its absolute path. A runner takes each file only once, and one at a time. */
  async run(file: string, stop: AbortSignal): Promise<TestFileResult> {
    const began = performance.now();
    const own = relative(process.cwd(), file);
    const passed: string[] = [];
    const skipped: string[] = [];
    const failed: { name: string; reason: string }[] = [];
    const child = this.#child ?? this.#start();
    this.#output = "";

    const ended = Promise.withResolvers<{ readonly reusable: boolean }>();
    const fail = (reason: string): void => {
      failed.push({ name: own, reason });
      ended.resolve({ reusable: false });
    };
    const { silenceMs } = this.#limits;
    const silence = setTimeout(fail, silenceMs, `the file did not end: it was silent for ${silenceMs / 1000} s`);
    const onStop = (): void => fail("stopped");
    const onClose = (code: number | null, signal: string | null): void =>
      fail(`its process ended with ${signal ?? `code ${code}`}`);
    const onEvent = (event: TestEvent): void => {
      silence.refresh();
      if (event.type === "ended") ended.resolve(event);
      else if (event.type === "failed") failed.push({ name: event.name ?? own, reason: event.reason });
      else (event.type === "passed" ? passed : skipped).push(event.name);
    };
    stop.addEventListener("abort", onStop);
    child.on("close", onClose).on("message", onEvent).send(file);
    const { reusable } = await ended.promise;
    clearTimeout(silence);
    stop.removeEventListener("abort", onStop);
    child.off("close", onClose).off("message", onEvent);

    const isEmpty = passed.length + skipped.length + failed.length === 0;
    if (isEmpty && this.#namePattern === undefined) fail("the file has no tests");
    if (failed.length > 0) await this.#end(() => child.kill());
    else if (!reusable) await this.endProcess();
    return { file, seconds: (performance.now() - began) / 1000, passed, skipped, failed, output: this.#output };
  }

  /** The next file gets a new process. */
  endProcess(): Promise<void> {
    return this.#end((child) => child.disconnect());
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.endProcess();
  }

  #start(): ChildProcess {
    const child = fork(new URL("test-process.ts", import.meta.url), {
      execArgv: [
        "--disable-warning=ExperimentalWarning",
        `--test-timeout=${this.#limits.testMs}`,
        ...(this.#namePattern === undefined ? [] : [`--test-name-pattern=${this.#namePattern}`]),
        ...heapFlags,
        ...(this.#isShared ? sharedProcessFlags : []),
        ...collectorFlags,
      ],
      stdio: ["ignore", "pipe", "pipe", "ipc"],
    });
    if (this.#givesWay) lowerPriority(child);
    for (const stream of [child.stdout, child.stderr]) {
      stream?.setEncoding("utf8").on("data", (text: string) => {
        if (this.#child === child) this.#output += text;
      });
    }
    child.on("exit", () => {
      // A program that it started may live on and hold the pipes.
      const letGo = (): void => [child.stdout, child.stderr].forEach((stream) => void stream?.destroy());
      setTimeout(letGo, 1_000).unref();
    });
    this.#child = child;
    return child;
  }

  async #end(ask: (child: ChildProcess) => void): Promise<void> {
    const child = this.#child;
    if (child?.connected) {
      const exited = once(child, "exit");
      ask(child);
      await Promise.race([exited, sleep(10_000, undefined, { ref: false })]);
    }
    child?.kill("SIGKILL");
    this.#child = undefined;
  }
}

/** A higher value can stall a test until its agent raises an alarm. */
const niceness = 4;

export function lowerPriority({ pid }: ChildProcess): void {
  if (pid !== undefined) setPriority(pid, Math.max(getPriority(), niceness));
}
