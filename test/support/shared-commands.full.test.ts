import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { RelightRun } from "./relight-process.ts";
import { type HangLimits, runInSharedProcess } from "./shared-commands.ts";

/** Runs a command whose `main` has this body. */
function run(body: string, limits: Partial<HangLimits> = {}): Promise<RelightRun> {
  const module = new URL(`data:text/javascript,${encodeURIComponent(`export async function main() { ${body} }`)}`);
  const order = { args: ["backup"], directory: process.cwd(), env: process.env };
  return runInSharedProcess(module, order, { runningMs: 60_000, exitingMs: 60_000, ...limits });
}

describe("a command in a shared process", () => {
  it("ends although late output follows its last mark in the same chunk", async () => {
    const { code, stdout } = await run(`
      process.stdout.write("done");
      const write = process.stdout.write.bind(process.stdout);
      process.stdout.write = (text) => write(text + "late");
      return 3;`);
    assert.deepEqual([code, stdout], [3, "done"]);
  });

  it("fails with its open handles if it leaves one behind", async () => {
    const leaking = run("setInterval(() => {}, 1000); return 0;", { exitingMs: 1 });
    await assert.rejects(leaking, /relight backup returned, but .*\nOpen handles: .*Timeout/);
  });

  it("fails if it never returns", async () => {
    const hanging = run("await new Promise(() => setInterval(() => {}, 1000));", { runningMs: 1 });
    await assert.rejects(hanging, /relight backup did not return within 1 ms\nOpen handles: /);
  });

  it("exits with code 13 if it waits for nothing", async () => {
    assert.equal((await run("await new Promise(() => {});")).code, 13);
  });
});
