import assert from "node:assert/strict";
import { type ChildProcessByStdio, spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import type { Readable, Writable } from "node:stream";
import { eventually } from "../eventually.ts";

const root = join(import.meta.dirname, "..", "..", "..");

/** A process of `npm run demo -- agent`, and a person at its terminal and its page. */
export class RunningDemo implements AsyncDisposable {
  readonly #child: ChildProcessByStdio<Writable, Readable, null>;
  readonly #ended: Promise<unknown[]>;
  #printed = "";
  #cookie: string | undefined;

  constructor(env: NodeJS.ProcessEnv = {}) {
    this.#child = spawn(process.execPath, [join(root, "scripts", "run.mjs"), "scripts/demo/agent.ts"], {
      cwd: root,
      env: { ...process.env, ...env },
      stdio: ["pipe", "pipe", "inherit"],
      // A process group of its own, which gets Ctrl-C as from a terminal.
      detached: true,
    });
    this.#ended = once(this.#child, "exit");
    this.#child.stdout.setEncoding("utf8").on("data", (text: string) => {
      this.#printed += text;
    });
  }

  /** Waits until it has printed this, and returns the match. */
  says(text: RegExp): Promise<string> {
    return eventually(() => {
      assert.equal(this.#child.exitCode, null, this.#printed);
      return text.exec(this.#printed)?.[0] ?? assert.fail(this.#printed);
    });
  }

  get page(): Promise<string> {
    return this.says(/http:\S+/);
  }

  get password(): Promise<string> {
    return this.says(/(?<=password )\w+(?=\n)/);
  }

  type(line: string): void {
    this.#child.stdin.write(`${line}\n`);
  }

  /** `path`: below /api/. With a body, it is a POST. */
  async ask<Document>(path: string, body?: object): Promise<Document> {
    const url = `${await this.page}api/`;
    if (this.#cookie === undefined) {
      const typed = JSON.stringify({ user: "demo", password: await this.password });
      const { headers } = await fetch(`${url}session`, { method: "POST", body: typed });
      this.#cookie = headers.get("set-cookie")?.split(";")[0] ?? assert.fail("the sign-in failed");
    }
    const sent = body ? { method: "POST", body: JSON.stringify(body) } : {};
    const response = await fetch(url + path, { ...sent, headers: { cookie: this.#cookie } });
    const text = await response.text();
    assert.equal(response.status, 200, text);
    return JSON.parse(text) as Document;
  }

  /** Presses Ctrl-C. Returns the exit code and the signal. */
  stop(): Promise<unknown[]> {
    const { pid, exitCode, signalCode } = this.#child;
    if (pid !== undefined && exitCode === null && signalCode === null) process.kill(-pid, "SIGINT");
    return this.#ended;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
  }
}
