import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { relightCommand } from "../../test/support/relight-process.ts";
import { serversIn } from "../../test/support/servers-in.ts";
import { ShippedSchemas } from "../../test/support/shipped-schemas.ts";
import { findServer } from "../drill/servers/find-server.ts";
import { minorOf, pinnedVersions } from "../drill/servers/server-versions.ts";

interface Report {
  readonly ok: boolean;
  readonly server_version: string;
  readonly servers: readonly string[];
  readonly spare: string;
  readonly killed: string;
  readonly directory: string;
  readonly seconds: { readonly recovery: number };
  readonly steps: readonly { readonly kind: string }[];
  readonly streams: readonly {
    readonly stream: string;
    readonly messages: number;
    readonly differences: readonly string[];
  }[];
}

const versions = Object.keys(pinnedVersions);
// To download or build a server must not count against a test's time limit.
for (const version of versions) await findServer({ version });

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

  /** Runs a drill that has to pass with these steps, and with all messages of its streams. */
  async function passes(
    args: readonly string[],
    steps: readonly string[],
    more: readonly unknown[] = [],
  ): Promise<Report> {
    const { child, output } = start(...args, "--keep", "--json");
    const [code] = (await once(child, "close")) as [number];
    assert.equal(code, 0, output.text);
    const report = JSON.parse(output.text) as Report;
    new ShippedSchemas().check("drill-cluster", report);
    assert.deepEqual(
      report.steps.map(({ kind }) => kind),
      steps,
      readFileSync(join(report.directory, "audit.jsonl"), "utf8"),
    );
    assert.deepEqual(
      report.streams.map(({ stream, messages, differences }) => [stream, messages, differences]),
      [["ORDERS", 5_197, []], ["CARTS", 1_200, []], ["AUDIT", 1_999, []], ...more],
    );
    return report;
  }

  for (const version of versions) {
    it(`${version}: starts the lost server again under its name, and recovers without a removal`, async () => {
      const report = await passes(["--server-version", version], ["delete-stub", "restore"]);
      assert.deepEqual(
        [minorOf(report.server_version), report.servers, report.spare],
        [version, ["n1", "n2", "n3"], ""],
      );
      // The comparison reads only the leader, so it would pass if the emptied server had got nothing back.
      const emptied = report.killed;
      const other = report.killed === "n1" ? "n2" : "n1";
      const bytesOn = (server: string): number => {
        const blocks = join(report.directory, "stores", server, "jetstream/APP/streams/CARTS/msgs");
        const names = readdirSync(blocks).filter((name) => name.endsWith(".blk"));
        return names.reduce((sum, name) => sum + statSync(join(blocks, name)).size, 0);
      };
      assert.equal(bytesOn(emptied), bytesOn(other));
    });
  }

  it("recovers a stream with five replicas too with --nodes 5", async () => {
    const { servers } = await passes(["--nodes", "5"], ["delete-stub", "restore"], [["PAYMENTS", 1_200, []]]);
    assert.equal(servers.length, 5);
  });

  it("replaces the lost server with a spare with --nodes 4, and keeps its files with --keep", async () => {
    const report = await passes(["--nodes", "4"], ["peer-remove", "delete-stub", "restore"]);
    assert.deepEqual([report.servers, report.spare], [["n1", "n2", "n3", "n4"], "n4"]);
    assert.ok(report.seconds.recovery < 60, `it took ${report.seconds.recovery} s`);
    for (const name of ["audit.jsonl", "ledger.json", "backup/AUDIT/relight.json", "n1.log", "stores/n1"]) {
      assert.ok(existsSync(join(report.directory, name)), `${name} was not kept`);
    }
    assert.deepEqual(readdirSync(scratch), [report.directory.slice(scratch.length + 1)]);
    assert.deepEqual(serversIn(scratch), []);
  });

  it("ends with 130 for Ctrl-C, and leaves no server and no file", async () => {
    const { child, output } = start();
    while (!output.text.includes("Creating test streams")) {
      assert.equal(child.exitCode, null, output.text);
      await sleep(50);
    }
    if (process.platform === "linux") assert.ok(serversIn(scratch).length >= 3);
    child.kill("SIGINT");
    const [code] = (await once(child, "close")) as [number];
    assert.equal(code, 130, output.text);
    assert.match(output.text, /the drill was cancelled; its test servers and temporary files were removed/);
    assert.deepEqual(readdirSync(scratch), []);
    assert.deepEqual(serversIn(scratch), []);
  });
});
