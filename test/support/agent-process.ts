import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { eventually } from "./eventually.ts";
import { type RelightProcess, type RelightRun, startRelight } from "./relight-process.ts";

interface AgentLine {
  readonly type: string;
  readonly time: string;
  readonly text: string;
  readonly hint?: string;
}

/** A process of `relight agent --json`. */
export class AgentProcess implements AsyncDisposable {
  readonly #process: RelightProcess;
  readonly #file: string;
  #stdout = "";

  /** `settings`: lines of its configuration, which is written to `file`. Undefined: the file exists. */
  constructor(
    home: string,
    file: string,
    settings: readonly string[] | undefined,
    { entry, variables }: { readonly entry?: string; readonly variables?: Readonly<Record<string, string>> } = {},
  ) {
    this.#file = file;
    if (settings) this.configure(settings);
    this.#process = startRelight(home, ["agent", "--agent-config", file, "--json"], entry, variables);
    this.#process.child.stdout?.on("data", (text: string) => {
      this.#stdout += text;
    });
  }

  configure(settings: readonly string[]): void {
    writeFileSync(this.#file, `${settings.join("\n")}\n`);
  }

  get lines(): readonly AgentLine[] {
    const whole = this.#stdout.slice(0, this.#stdout.lastIndexOf("\n") + 1);
    return whole.split("\n").flatMap((line) => (line === "" ? [] : [JSON.parse(line) as AgentLine]));
  }

  /** Waits for an event of this type, after the first `seen` lines. */
  async says(type: string, text = /(?:)/, seen = 0): Promise<AgentLine> {
    return await eventually(() => {
      const { exitCode, signalCode } = this.#process.child;
      const found = this.lines.slice(seen).find((line) => line.type === type && text.test(line.text));
      return found ?? assert.fail(`never: ${type} ${text} (exit code ${exitCode ?? signalCode})\n${this.#stdout}`);
    });
  }

  /** Waits until the web UI is listening, and returns its URL. */
  async webUrl(): Promise<string> {
    const { text } = await this.says("page");
    return /https?:\/\/\S+/.exec(text)?.[0] ?? assert.fail(`no URL in: ${text}`);
  }

  get pid(): number {
    return this.#process.child.pid ?? 0;
  }

  signal(name: NodeJS.Signals): void {
    this.#process.child.kill(name);
  }

  /** Ends it as systemd does. */
  async stop(): Promise<RelightRun> {
    this.signal("SIGTERM");
    return await this.#process.ended;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.signal("SIGKILL");
    await this.#process.ended;
  }
}
