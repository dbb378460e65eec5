import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import type { RecoveryOutcome } from "../../src/cluster/apply/recovery-request.ts";
import type { Ledger } from "../../src/cluster/state/ledger.ts";
import type { Proposal } from "../../src/cluster/watch/watch-request.ts";
import { waitTimeoutMs } from "./eventually.ts";
import type { RecoveryCluster } from "./recovery-cluster.ts";
import { type RelightProcess, type RelightRun, startRelight } from "./relight-process.ts";

/** A cluster takes this long to call a server offline, which a watch waits for. */
const offlineAfterMs = 150_000;

/** A line of `relight cluster watch --json`, with the fields that tests use. */
export interface WatchLine extends Partial<Proposal> {
  readonly type: string;
  readonly name?: string;
  readonly light?: string;
  readonly recovery?: RecoveryOutcome;
}

/** A process of `relight cluster watch`, on a cluster that will lose something. */
export class WatchProcess implements AsyncDisposable {
  readonly #process: RelightProcess;
  readonly #ledger: string;
  #stdout = "";
  #said = "";

  private constructor(process: RelightProcess, ledger: string) {
    this.#process = process;
    this.#ledger = ledger;
    process.child.stdout?.on("data", (text: string) => {
      this.#stdout += text;
      this.#said += text;
    });
    process.child.stderr?.on("data", (text: string) => {
      this.#said += text;
    });
  }

  static start(
    on: RecoveryCluster,
    args: readonly string[],
    { ledger, url = on.cluster.url }: { readonly ledger: string; readonly url?: string },
  ): WatchProcess {
    const asSystem = ["--system-user", "sys", "--system-password", "sys", "--ledger", ledger];
    const all = ["--server", url, "--timeout", "4s", "cluster", "watch", ...asSystem, ...args];
    return new WatchProcess(startRelight(on.directory, all), ledger);
  }

  /** The complete JSON lines so far. */
  get lines(): readonly WatchLine[] {
    const whole = this.#stdout.slice(0, this.#stdout.lastIndexOf("\n") + 1);
    return whole
      .split("\n")
      .filter((line) => line !== "")
      .map((line) => JSON.parse(line) as WatchLine);
  }

  /** Waits until the output matches. */
  async says(pattern: RegExp): Promise<void> {
    await this.#until(`says ${pattern}`, () => pattern.test(this.#stdout) || undefined);
  }

  /** Waits for a line of JSON. */
  line(type: string, right: (line: WatchLine) => boolean = () => true): Promise<WatchLine> {
    return this.#until(type, () => this.lines.find((line) => line.type === type && right(line)));
  }

  /** Waits until the ledger was written again and has the stream's content. */
  async remembers(stream: string): Promise<void> {
    const since = new Date().toISOString();
    await this.#until(`remembers ${stream}`, () => {
      if (!existsSync(this.#ledger)) return undefined;
      const { streams } = JSON.parse(readFileSync(this.#ledger, "utf8")) as Ledger;
      return streams.some(({ name, countersAt }) => name === stream && (countersAt ?? "") > since) || undefined;
    });
  }

  /** A stopped watch lets others come first, however slow the machine is. */
  signal(name: "SIGSTOP" | "SIGCONT"): void {
    this.#process.child.kill(name);
  }

  /** Ends the process like Ctrl-C. */
  stop(): Promise<RelightRun> {
    this.#process.child.kill("SIGINT");
    return this.#process.ended;
  }

  async #until<Value>(what: string, look: () => Value | undefined): Promise<Value> {
    const until = Date.now() + waitTimeoutMs + offlineAfterMs;
    for (;;) {
      const value = look();
      if (value !== undefined) return value;
      const { exitCode, signalCode } = this.#process.child;
      const end = exitCode ?? signalCode;
      assert.ok(end === null && Date.now() < until, `never: ${what} (ended with ${end})\n${this.#said}`);
      await sleep(100);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#process.child.kill("SIGKILL");
    await this.#process.ended;
  }
}
