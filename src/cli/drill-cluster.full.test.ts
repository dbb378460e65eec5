import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { relightCommand } from "../../test/support/relight-process.ts";
import { serversIn } from "../../test/support/servers-in.ts";
import { ShippedSchemas } from "../../test/support/shipped-schemas.ts";

interface Report {
  readonly ok: boolean;
  readonly directory: string;
  readonly seconds: { readonly recovery: number };
  readonly steps: readonly { readonly kind: string }[];
  readonly streams: readonly {
    readonly stream: string;
    readonly messages: number;
    readonly differences: readonly string[];
  }[];
}

describe("relight drill cluster", () => {
  /** The temporary directory of the drill, where anything that it leaves can be found. */
  let scratch: string;
  let running: ChildProcess | undefined;
  beforeEach(() => {
    scratch = mkdtempSync(join(tmpdir(), "relight-drills-"));
  });
  afterEach(() => {
    running?.kill("SIGKILL");
    rmSync(scratch, { recursive: true, force: true, maxRetries: 5 });
  });

  function start(...args: string[]): { readonly child: ChildProcess; readonly output: { text: string } } {
    const env = { ...process.env, TMPDIR: scratch };
    const [program, ...first] = relightCommand();
    const child = spawn(program, [...first, "drill", "cluster", ...args], { env });
    running = child;
    const output = { text: "" };
    for (const name of ["stdout", "stderr"] as const) {
      child[name].setEncoding("utf8").on("data", (text: string) => {
        if (name === "stdout" || !args.includes("--json")) output.text += text;
      });
    }
    return { child, output };
  }

  it("loses a node, recovers everything, and keeps its files with --keep", async () => {
    const { child, output } = start("--keep", "--json");
    const [code] = (await once(child, "close")) as [number];
    const report = JSON.parse(output.text) as Report;
    assert.equal(code, 0, output.text);
    new ShippedSchemas().check("drill-cluster", report);
    assert.deepEqual(
      report.steps.map(({ kind }) => kind),
      ["peer-remove", "delete-stub", "restore"],
      readFileSync(join(report.directory, "audit.jsonl"), "utf8"),
    );
    assert.deepEqual(
      report.streams.map(({ stream, messages, differences }) => [stream, messages, differences]),
      [
        ["ORDERS", 5_197, []],
        ["CARTS", 1_200, []],
        ["AUDIT", 1_999, []],
      ],
    );
    assert.ok(report.seconds.recovery < 60, `it took ${report.seconds.recovery} s`);
    for (const name of ["audit.jsonl", "ledger.json", "backup/AUDIT/relight.json", "n1.log", "stores/n1"]) {
      assert.ok(existsSync(join(report.directory, name)), `${name} was not kept`);
    }
    assert.deepEqual(readdirSync(scratch), [report.directory.slice(scratch.length + 1)]);
    assert.deepEqual(serversIn(scratch), []);
  });

  it("ends with 130 for Ctrl-C, and leaves no server and no file", async () => {
    const { child, output } = start();
    while (!output.text.includes("Load it")) {
      assert.equal(child.exitCode, null, output.text);
      await sleep(50);
    }
    if (process.platform === "linux") assert.ok(serversIn(scratch).length >= 3);
    child.kill("SIGINT");
    const [code] = (await once(child, "close")) as [number];
    assert.equal(code, 130, output.text);
    assert.match(output.text, /the drill was cancelled; its servers were stopped, and its files were removed/);
    assert.deepEqual(readdirSync(scratch), []);
    assert.deepEqual(serversIn(scratch), []);
  });
});
