import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { waitTimeoutMs } from "../eventually.ts";
import type { Transcript } from "../three-servers/transcript.ts";
import type { Job, Run } from "./judge.ts";

export type Command = readonly [program: string, ...args: string[]];

export interface Started {
  /** Rejects if the process ends first, or never says that it is ready. */
  ready(): Promise<void>;
  readonly ended: Promise<number | null>;
  /** Asks the process to end, as a service manager does, and then kills what is left of it. */
  stop(): Promise<void>;
}

const gracefulMs = 8_000;
const shownLines = 15;

/** The process groups that are alive. A worker of taskiq has processes of its own, so each program gets a group. */
const groups = new Set<number>();

function killGroup(pid: number): void {
  try {
    if (groups.delete(pid)) process.kill(-pid, "SIGKILL");
  } catch {
    // Its last process has just ended.
  }
}

process.on("exit", () => {
  for (const pid of groups) killGroup(pid);
});

/** Runs the processes of one application, and collects what they report: see `python/report.py`. */
export class Processes implements AsyncDisposable {
  readonly jobs: Job[] = [];
  readonly runs: Run[] = [];
  readonly #env: NodeJS.ProcessEnv;
  readonly #transcript: Transcript;
  readonly #started: Started[] = [];

  constructor(variables: NodeJS.ProcessEnv, transcript: Transcript) {
    this.#env = { ...process.env, ...variables };
    this.#transcript = transcript;
  }

  start(name: string, [program, ...args]: Command): Started {
    const child = spawn(program, args, { env: this.#env, stdio: ["ignore", "pipe", "pipe"], detached: true });
    const { pid = 0 } = child;
    if (pid > 0) groups.add(pid);
    const log: string[] = [];
    const isReady = Promise.withResolvers<boolean>();
    child.on("error", ({ message }) => log.push(message));
    const read = (line: string): void => {
      if (line === "ready") isReady.resolve(true);
      else if (!this.#record(line) && !line.includes("INFO")) log.push(line);
    };
    for (const output of [child.stdout, child.stderr]) createInterface(output).on("line", read);
    const ended = new Promise<number | null>((resolve) => {
      child.once("close", (code, signal) => {
        groups.delete(pid);
        this.#transcript.note(`${name} has ended with ${signal ?? code}`, log.slice(-shownLines).join("\n"));
        resolve(code);
      });
    });
    const started: Started = {
      ended,
      ready: async () => {
        const gaveUp = [ended, sleep(waitTimeoutMs, null, { ref: false })];
        if ((await Promise.race([isReady.promise, ...gaveUp])) !== true) throw new Error(`${name} did not start`);
      },
      stop: async () => {
        child.kill("SIGTERM");
        await Promise.race([ended, sleep(gracefulMs, null, { ref: false })]);
        killGroup(pid);
        await ended;
      },
    };
    this.#started.push(started);
    return started;
  }

  /** Runs a command to its end. Returns whether it succeeded. */
  async run(name: string, command: Command): Promise<boolean> {
    const { ended, stop } = this.start(name, command);
    const code = await Promise.race([ended, sleep(waitTimeoutMs, null, { ref: false })]);
    await stop();
    return code === 0;
  }

  #record(line: string): boolean {
    const [fact, name = "", sentAt] = line.split(" ");
    if (fact === "accepted") this.jobs.push({ name, sentAt: Number(sentAt), acceptedAt: Date.now() });
    if (fact === "done") this.runs.push({ name, at: Date.now() });
    return fact === "accepted" || fact === "done";
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#started.map(({ stop }) => stop()));
  }
}
