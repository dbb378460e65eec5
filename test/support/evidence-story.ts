import assert from "node:assert/strict";
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { type RelightRun, runRelightOf } from "./relight-process.ts";
import { numbered, type Place, read, write } from "./sites.ts";

const dayMs = 86_400_000;
const checkout = fileURLToPath(new URL("../..", import.meta.url));

/** A host with a repository, an off-site copy and a clock that skips days. Its last day is today. */
export class EvidenceStory {
  readonly home: string;
  readonly #days: number;
  readonly #server: Place;
  readonly #jumps: [realMs: number, offsetMs: number][] = [];
  /** The snapshot that the operator has deleted. */
  forgotten = "";

  constructor(home: string, server: Place, days: number) {
    this.home = home;
    this.#server = server;
    this.#days = days;
  }

  get variables(): Record<string, string> {
    return {
      NODE_OPTIONS: `--import=${new URL("simulation/shift-clock.ts", import.meta.url)}`,
      SIMULATED_JUMPS: JSON.stringify(this.#jumps),
    };
  }

  async run(code: number, words: string): Promise<RelightRun> {
    const run = await runRelightOf(checkout, this.home, words.split(" "), this.variables);
    assert.equal(run.code, code, `${words}\n${run.stdout}${run.stderr}`);
    return run;
  }

  async json<Summary>(code: number, words: string): Promise<Summary> {
    return JSON.parse((await this.run(code, `${words} --json`)).stdout.trim().split("\n").at(-1) ?? "");
  }

  /** Day 0 is the first. No backup runs on the days 2, 3 and 4. A purge, a `forget` and a new password follow. */
  async play(): Promise<void> {
    const { home } = this;
    const { url } = this.#server;
    const password = join(home, "password");
    await mkdir(join(home, "relight"), { recursive: true });
    await writeFile(password, "first\n");
    const settings = [`server: ${url}`, `repository: ${home}/main`, `password_file: ${password}`, "rpo: 26h"];
    const copies = `copies: {offsite: {repository: ${home}/offsite}}`;
    await writeFile(join(home, "relight", "relight.yaml"), [...settings, copies].join("\n"));
    for (let day = 0; day <= this.#days; day++) {
      this.#jumps.push([day === 0 ? 0 : Date.now(), (day - this.#days) * dayMs]);
      if (day === 0) for (const where of ["", " --copy offsite"]) await this.run(0, `init${where}`);
      if (day >= 2 && day <= 4) continue;
      await write(url, numbered(`day ${day}`, 10));
      await this.run(0, "backup");
      if (day === 5) await this.#purgeAndUndo();
      if (day === 6) await this.#forget();
      if (day === 7) await this.#changePassword(password);
      if (day >= 6) await this.run(0, "copy");
    }
  }

  async #purgeAndUndo(): Promise<void> {
    const messages = await read(this.#server.url);
    await this.#server.api("STREAM.PURGE.ORDERS");
    await this.run(0, "undo ORDERS --dry-run");
    await this.run(0, "undo ORDERS --yes");
    assert.deepEqual(await read(this.#server.url), messages);
    await this.run(0, "verify");
  }

  async #forget(): Promise<void> {
    const { snapshots } = await this.json<{ snapshots: { id: string }[] }>(0, "snapshots");
    this.forgotten = snapshots[1]?.id ?? "";
    await this.run(0, `forget ${this.forgotten}`);
    await this.run(0, "export latest ORDERS");
  }

  async #changePassword(file: string): Promise<void> {
    const { keys } = await this.json<{ keys: { id: string }[] }>(0, "key list");
    await writeFile(join(this.home, "new"), "second\n");
    await this.run(0, "key add --new-password-file new --name rotated");
    await writeFile(file, "second\n");
    await this.run(0, `key remove ${keys[0]?.id}`);
  }
}
