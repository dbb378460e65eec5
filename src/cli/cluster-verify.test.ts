import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { flipByte } from "../../test/support/cluster-harness/flip-byte.ts";
import { eventually } from "../../test/support/eventually.ts";
import { fillStream } from "../../test/support/fill.ts";
import { openTestSession } from "../../test/support/open-test-session.ts";
import { type RelightRun, runRelight, startRelight } from "../../test/support/relight-process.ts";
import { ShippedSchemas } from "../../test/support/shipped-schemas.ts";
import { createStream } from "../../test/support/stream-setup.ts";
import { widens } from "../../test/support/tested-versions.ts";
import { LocalCluster } from "../drill/servers/local-cluster.ts";
import type { Session } from "../jetstream/session.ts";

const schemas = new ShippedSchemas();
const asSystem = ["--system-user", "sys", "--system-password", "sys"];

describe("relight cluster verify, stream cluster, doctor --deep", () => {
  const resources = new AsyncDisposableStack();
  let cluster: LocalCluster;
  let session: Session;
  let home: string;
  let damaged: string;

  before(async () => {
    home = mkdtempSync(join(tmpdir(), "relight-verify-"));
    resources.defer(() => rmSync(home, { recursive: true, force: true }));
    cluster = resources.use(await LocalCluster.start({ version: "2.15" }));
    session = resources.use(await openTestSession(cluster.url));
    const nc = session.api.connection;
    await createStream(nc, { name: "ORDERS", subjects: ["orders.>"], num_replicas: 3 });
    await createStream(nc, { name: "ONE", subjects: ["one.>"] });
    await fillStream(nc, "ORDERS", { messages: 2_500, size: 4_000, kind: "json", subjects: ["orders.a"] });
    await fillStream(nc, "ONE", { messages: 20, size: 300, kind: "json", subjects: ["one.a"] });
  });
  after(() => resources.disposeAsync());

  const run = (...args: string[]): Promise<RelightRun> => runRelight(home, ["--server", cluster.url, ...args]);
  async function consumersLeft(): Promise<number> {
    return (await session.api.consumers("ORDERS")).consumers.length;
  }

  it("proves healthy replicas, and says what stays unproven and how to prove it", async () => {
    const { code, stdout, stderr } = await run("cluster", "verify", "--deep", ...asSystem);
    assert.equal(code, 3, stderr + stdout);
    assert.match(
      stdout,
      /^ok {7}APP > ORDERS: messages match on all 3 replicas\. Read 2,500 messages \(sequences 1 to 2,500\) in [\d.]+ s\.$/m,
    );
    assert.match(stdout, /^\? {8}APP > ONE: skipped, .*relight stream backup <stream> <dir>/m);
    assert.match(stdout, /^1 stream not verified, 1 stream verified\.$/m);
  });

  it("refuses --sample and --rate without --deep, and unknown streams", async () => {
    assert.equal((await run("cluster", "verify", "--sample", "5")).code, 2);
    assert.equal((await run("cluster", "verify", "--stream", "NOPE")).code, 1);
  });

  it("leaves no consumer behind on Ctrl-C", widens, async () => {
    const args = ["cluster", "verify", "--deep", "--stream", "ORDERS", "--rate", "1M", "--no-progress"];
    const { child, ended } = startRelight(home, ["--server", cluster.url, ...args]);
    await eventually(async () => assert.notEqual(await consumersLeft(), 0, "it reads nothing"));
    child.kill("SIGINT");
    const { code, stderr } = await ended;
    assert.equal(code, 130, stderr);
    assert.equal(await consumersLeft(), 0);
  });

  it("makes a leader step down and names the new one; refuses an impossible change", async () => {
    const { cluster: before } = await session.api.streamInfo("ORDERS");
    const done = await run("stream", "cluster", "step-down", "ORDERS", "--json");
    assert.equal(done.code, 0, done.stderr);
    schemas.check("cluster-change", JSON.parse(done.stdout));
    const { cluster: now } = await session.api.streamInfo("ORDERS");
    assert.notEqual(now?.leader, before?.leader);
    const refused = await run("stream", "cluster", "step-down", "ONE");
    assert.equal(refused.code, 3);
    assert.match(
      refused.stdout,
      /^REFUSED .*single-replica stream\.\n[\s\S]*relight stream cluster move ONE --from n\d$/m,
    );
  });

  it("does not ask without a terminal, and accepts --force only with the right name", async () => {
    const unasked = await run("stream", "cluster", "peer-remove", "ORDERS", "n1", ...asSystem);
    assert.equal(unasked.code, 2);
    assert.match(unasked.stderr, /stdin is not a terminal\n {3}hint: .*--dry-run/);
    assert.equal((await run("server", "raft", "peer-remove", "n1", "--force", "n2", ...asSystem)).code, 2);
    const blind = await run("server", "raft", "peer-remove", "n1", "--yes");
    assert.equal(blind.code, 2);
    assert.match(blind.stderr, /removing a server requires system account credentials/);
    const json = await run("server", "raft", "peer-remove", "n1", "--yes", "--json", ...asSystem);
    assert.equal(json.code, 3, json.stderr);
    schemas.check("cluster-change", JSON.parse(json.stdout));
  });

  it("names a damaged replica whose counters are right, its sequences and how to repair it", widens, async () => {
    const { cluster: group } = await session.api.streamInfo("ORDERS");
    const node = cluster.servers.find(({ name }) => name !== group?.leader);
    assert.ok(node);
    damaged = node.name;
    await node.terminate("SIGTERM");
    await flipByte(node, "APP", "ORDERS");
    await node.launch();
    await cluster.ready();
    const counted = await run("cluster", "verify", "--json", ...asSystem);
    assert.equal(counted.code, 0, counted.stdout);
    schemas.check("cluster-verify", JSON.parse(counted.stdout));
    const { code, stdout } = await run("cluster", "verify", "--deep", "--stream", "ORDERS", ...asSystem);
    assert.equal(code, 13, stdout);
    assert.match(stdout, new RegExp(`^ {2}DAMAGED {2}${damaged} {2}2,500 messages reported, [\\d,]+ read$`, "m"));
    assert.match(stdout, /^ +unreadable: (?:sequence|[\d,]+ messages, sequences) 1,[0-4]\d{2}/m);
    assert.match(stdout, new RegExp(`^ {2}2\\. Stop nats-server on ${damaged} only\\.$`, "m"));
    assert.equal(await consumersLeft(), 0);
    const json = await run("cluster", "verify", "--deep", "--stream", "ORDERS", "--json", ...asSystem);
    schemas.check("cluster-verify", JSON.parse(json.stdout));
  });

  it("doctor: finds messages that no backup has, and with --deep the damaged replica", widens, async () => {
    const all = join(home, "all");
    assert.equal((await run("stream", "backup", "ONE", all, "--no-progress")).code, 0);
    const { code, stdout } = await run("cluster", "doctor", "--backups", all, "--deep", "--json", ...asSystem);
    assert.equal(code, 3, stdout);
    const document = JSON.parse(stdout) as {
      findings: { id: string; evidence: string[] }[];
      skipped: { id: string }[];
    };
    schemas.check("cluster-doctor", document);
    const evidence = (id: string): readonly string[] =>
      document.findings.filter((one) => one.id === id).flatMap((one) => one.evidence);
    assert.deepEqual(evidence("D2"), ["APP > ORDERS"]);
    // A sample can miss one damaged message, but not a whole block that the server has given up.
    assert.ok(evidence("D11").length > 0);
    assert.deepEqual(document.skipped, []);
    assert.ok(readdirSync(home).length > 0);
  });
});
