import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { openTestSession } from "../../test/support/open-test-session.ts";
import { type RelightRun, runRelight } from "../../test/support/relight-process.ts";
import { ShippedSchemas } from "../../test/support/shipped-schemas.ts";
import { createConsumer, createStream } from "../../test/support/stream-setup.ts";
import { LocalCluster } from "../drill/servers/local-cluster.ts";
import { breakLine, wrapText } from "./output/wrap-text.ts";

interface Document {
  readonly light: string;
  readonly streams: readonly { readonly stream: string; readonly state: string; readonly light: string }[];
  readonly picture: { readonly earlier: unknown };
}

const schemas = new ShippedSchemas();
const asSystem = ["--system-user", "sys", "--system-password", "sys"];

describe("relight cluster", () => {
  const resources = new AsyncDisposableStack();
  let cluster: LocalCluster;
  let home: string;
  let victim: string;
  let url: string;

  before(async () => {
    home = mkdtempSync(join(tmpdir(), "relight-status-"));
    resources.defer(() => rmSync(home, { recursive: true, force: true }));
    cluster = resources.use(await LocalCluster.start({ version: "2.15" }));
    await using session = await openTestSession(cluster.url);
    const nc = session.api.connection;
    await createStream(nc, { name: "ORDERS", subjects: ["orders.>"], num_replicas: 3 });
    await createConsumer(nc, "ORDERS", { durable_name: "billing" });
    await createStream(nc, { name: "ONE", subjects: ["one.>"] });
    victim = (await session.api.streamInfo("ONE")).cluster?.leader ?? "";
    url = cluster.servers.find(({ name }) => name !== victim)?.url ?? "";
  });
  after(() => resources.disposeAsync());

  const run = (...args: string[]): Promise<RelightRun> =>
    runRelight(home, ["--server", url, "--timeout", "3s", "cluster", "status", ...args]);
  const doctor = (...args: string[]): Promise<RelightRun> =>
    runRelight(home, ["--server", url, "--timeout", "3s", "cluster", "doctor", ...args]);
  /** Parses the JSON output and checks it against its schema. */
  const parse = ({ stdout }: RelightRun): Document => {
    const document = JSON.parse(stdout) as Document;
    schemas.check("cluster-status", document);
    return document;
  };

  it("says at once that all is well", async () => {
    // Followers of a new stream can be behind for a moment; then it looks again.
    const { code, stdout, stderr } = await run(...asSystem);
    assert.equal(code, 0, stderr + stdout);
    assert.match(stdout, /^ok {4}Cluster relight, 2 streams: 2 healthy\nok {4}Meta group: leader n\d, 3 of 3 members/);
    assert.match(stdout, /^ok +ORDERS +R3 +n\d +0 +0 +3 replicas, all current$/m);
    assert.match(stdout, new RegExp(`^ok +ONE +R1 +${victim} +0 +0 +1 replica on ${victim}$`, "m"));
    const json = await run(...asSystem, "--once", "--json");
    assert.equal(json.code, 0);
    assert.equal(parse(json).light, "green");
  });

  it("says what it cannot see without the system account", async () => {
    const { code, stdout } = await run();
    assert.equal(code, 0, stdout);
    assert.match(stdout, /^\? {5}Meta group: unknown$/m);
    assert.match(stdout, /^Not checked: servers, meta group.*Pass system account credentials with --system/m);
    parse(await run("--json"));
  });

  it("doctor: names the stream with one replica, and the checks that it left out", async () => {
    const { code, stdout } = await doctor(...asSystem, "--once");
    assert.equal(code, 0, stdout);
    assert.match(stdout, /^INFO D1: .*a single replica[^\n]*\n {4}APP > ONE\n {2}Hint: /m);
    assert.match(stdout, /^Skipped \d+ checks? \(requires two probes\):\n {2}.*\(D9\)/m);
    const blind = await doctor("--once", "--json");
    assert.equal(blind.code, 0);
    const document = JSON.parse(blind.stdout) as { readonly findings: readonly { readonly id: string }[] };
    schemas.check("cluster-doctor", document);
    assert.deepEqual(
      document.findings.map(({ id }) => id),
      ["D1"],
    );
  });

  it("refuses a wrong system user, and one without a password", async () => {
    const wrong = await run("--system-user", "sys", "--system-password", "wrong");
    assert.equal(wrong.code, 14);
    assert.match(wrong.stderr, /system account user: authentication failed/);
    assert.match(wrong.stderr, /hint: Check --system-creds/);
    assert.equal((await run("--system-user", "sys")).code, 2);
  });

  it("shows what a dead node has taken, warns against harmful steps, and looks twice", async () => {
    await cluster.node(victim).kill();
    const [{ code, stdout, stderr }, brief] = await Promise.all([run(...asSystem, "--explain"), run(...asSystem)]);
    assert.deepEqual([code, brief.code], [3, 3]);
    const shown = wrapText(brief.stderr + brief.stdout, 80).split("\n");
    assert.ok(shown.flatMap((line) => breakLine(line, 80)).length <= 24, brief.stdout);
    assert.match(stderr, /Checking again in \d+ s/);
    assert.match(stdout, /^FAIL {2}Cluster relight, 2 streams: 1 unavailable, 1 degraded$/m);
    assert.match(stdout, new RegExp(`^FAIL +${victim} +unreachable.*; not yet marked offline`, "m"));
    assert.match(stdout, new RegExp(`^FAIL +ONE .*UNAVAILABLE: stored only on unreachable server ${victim}`, "m"));
    assert.match(stdout, new RegExp(`^WARN +ORDERS +R3 .*${victim} is down \\(no fault tolerance left\\)`, "m"));
    for (const text of [stdout, brief.stdout]) {
      assert.match(text, /Do not wipe n\d: it may have the only intact copy of APP\/ONE/);
      assert.match(text, /^ +relight cluster status --system-user sys --system-password \.\.\. --server /m);
    }
    const json = await run(...asSystem, "--once", "--json");
    assert.equal(json.code, 3);
    const document = parse(json);
    assert.equal(document.light, "red");
    assert.equal(document.picture.earlier, null);
    assert.deepEqual(
      document.streams.map(({ stream, state, light }) => [stream, state, light]),
      [
        ["ONE", "gone", "red"],
        ["ORDERS", "short", "yellow"],
      ],
    );
  });

  it("doctor: lists critical findings first", async () => {
    const { code, stdout } = await doctor(...asSystem, "--once", "--json");
    assert.equal(code, 3);
    const document = JSON.parse(stdout) as {
      readonly findings: readonly { readonly id: string; readonly severity: string; readonly evidence: string[] }[];
    };
    schemas.check("cluster-doctor", document);
    const critical = document.findings.filter(({ severity }) => severity === "critical");
    assert.deepEqual(
      critical.map(({ id }) => id),
      ["D5", "D8", "D17"],
    );
    assert.deepEqual(document.findings.slice(0, 3), critical);
    assert.deepEqual(critical[2]?.evidence, [victim]);
  });

  it("ends with a JSON summary when it reaches no server", async () => {
    const failed = await runRelight(home, ["--server", "nats://127.0.0.1:1", "cluster", "status", "--json"]);
    assert.equal(failed.code, 14);
    schemas.check("cluster-status", JSON.parse(failed.stdout));
  });
});
