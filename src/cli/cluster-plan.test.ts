import assert from "node:assert/strict";
import {
  copyFileSync,
  cpSync,
  existsSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { eventually } from "../../test/support/eventually.ts";
import { openTestSession } from "../../test/support/open-test-session.ts";
import { publishAll } from "../../test/support/publish.ts";
import { type RelightRun, runRelight } from "../../test/support/relight-process.ts";
import { ShippedSchemas } from "../../test/support/shipped-schemas.ts";
import { createStream } from "../../test/support/stream-setup.ts";
import { testedVersions } from "../../test/support/tested-versions.ts";
import type { ClusterPlan } from "../cluster/plan/cluster-plan.ts";
import type { Ledger } from "../cluster/state/ledger.ts";
import { LocalCluster } from "../drill/servers/local-cluster.ts";
import { LocalServer } from "../drill/servers/local-server.ts";

const schemas = new ShippedSchemas();
const asSystem = ["--system-user", "sys", "--system-password", "sys"];

for (const version of testedVersions(["2.15"], "2.10.26")) {
  describe(`relight cluster plan on ${version}`, () => {
    const resources = new AsyncDisposableStack();
    let cluster: LocalCluster;
    let home: string;
    let victim: string;
    let url: string;
    const at = (name: string): string => join(home, name);

    before(async () => {
      home = mkdtempSync(join(tmpdir(), "relight-plan-"));
      resources.defer(() => rmSync(home, { recursive: true, force: true }));
      cluster = resources.use(await LocalCluster.start({ version }));
      await using session = await openTestSession(cluster.url);
      const nc = session.api.connection;
      await createStream(nc, { name: "ORDERS", subjects: ["orders.>"], num_replicas: 3 });
      await createStream(nc, { name: "ONE", subjects: ["one.>"] });
      await publishAll(
        nc,
        Array.from({ length: 25 }, (_, index) => ({ subject: "one.a", payload: `${index}` })),
      );
      victim = (await session.api.streamInfo("ONE")).cluster?.leader ?? "";
      url = cluster.servers.find(({ name }) => name !== victim)?.url ?? "";
      const backup = await runRelight(home, ["--server", url, "account", "backup", at("all")]);
      assert.equal(backup.code, 0, backup.stderr);
      const older = ["--server", url, "account", "backup", at("config"), "--layout", "config", "--data"];
      assert.equal((await runRelight(home, older)).code, 0);
    });
    after(() => resources.disposeAsync());

    const run = (...args: string[]): Promise<RelightRun> =>
      runRelight(home, ["--server", url, "--timeout", "2s", "cluster", "plan", ...asSystem, ...args]);
    /** Parses the JSON output and checks it against its schema. */
    const parse = ({ stdout }: RelightRun): ClusterPlan => {
      const plan = JSON.parse(stdout) as ClusterPlan;
      schemas.check("cluster-plan", plan);
      return plan;
    };
    const removal = (plan: ClusterPlan) => plan.steps.find(({ kind }) => kind === "peer-remove");
    /** Copies the ledger for a run that is parallel to others. */
    const ledger = (name: string): string => {
      copyFileSync(at("ledger"), at(name));
      return at(name);
    };

    /** Waits for a new meta leader, as a plan needs the same leader in both probes. */
    const newMetaLeader = async (): Promise<void> => {
      const args = ["--server", url, "--timeout", "1s", "cluster", "status", ...asSystem, "--once", "--json"];
      await eventually(async () => {
        const { stdout } = await runRelight(home, args);
        const leader: unknown = JSON.parse(stdout).picture?.later.meta.leader;
        assert.ok(typeof leader === "string" && leader !== victim, "no server leads the meta group");
      });
    };

    it("has nothing to do in a healthy cluster, and remembers what it saw", async () => {
      const [json, text, none, blind] = await Promise.all([
        run("--json", "--ledger", at("ledger")),
        run(),
        run("--no-ledger"),
        runRelight(home, ["--server", url, "cluster", "plan"]),
      ]);
      assert.equal(json.code, 0, json.stderr + json.stdout);
      assert.match(json.stderr, /again in \d+ s/);
      assert.match(json.stderr, /created cluster ledger .*ledger to record stream state$/m);
      const plan = parse(json);
      assert.deepEqual([plan.outlook, plan.complete, plan.steps], ["whole", true, []]);
      const { streams } = JSON.parse(readFileSync(at("ledger"), "utf8")) as Ledger;
      assert.deepEqual(
        streams.map(({ name, counters }) => [name, counters?.lastSeq]),
        [
          ["ONE", 25],
          ["ORDERS", 0],
        ],
      );
      // The default is the cluster's own ledger.
      assert.equal(text.code, 0, text.stderr);
      assert.match(text.stdout, /^ok {2}Nothing to do\.$/m);
      assert.match(text.stdout, /^No changes were made\.$/m);
      const own = at(join(".local", "state", "relight", "clusters", "relight.json"));
      assert.equal(/^Cluster ledger: (.*)$/m.exec(text.stdout)?.[1], own);
      assert.deepEqual((JSON.parse(readFileSync(own, "utf8")) as Ledger).streams.length, 2);
      assert.match(none.stdout, /^Note: No cluster ledger \(the record of earlier stream state\) is available/m);
      assert.doesNotMatch(none.stdout, /^Cluster ledger:/m);
      // Without the system account nothing can be planned.
      assert.equal(blind.code, 3, blind.stderr);
      assert.match(blind.stdout, /^HOLD {2}It is not safe to make changes\. Reason: the servers could not be queried/);
    });

    it("uses what earlier commands remembered", async () => {
      const status = ["--server", url, "cluster", "status", ...asSystem, "--once"];
      const [named, own] = await Promise.all([
        runRelight(home, [...status, "--ledger", at("of-status")]),
        runRelight(home, [...status, "--no-ledger"]),
      ]);
      assert.equal(named.code, 0, named.stderr);
      assert.equal((JSON.parse(readFileSync(at("of-status"), "utf8")) as Ledger).streams.length, 2);
      assert.doesNotMatch(own.stderr, /created cluster ledger/);
    });

    it("refuses an unknown server, a wrong ledger and a missing backup before it waits", async () => {
      writeFileSync(at("other"), JSON.stringify({ format: "else" }));
      const [unknown, other, none] = await Promise.all([
        run("--gone", victim, "n7", "--json"),
        run("--ledger", at("other")),
        run("--backups", at("nothing")),
      ]);
      assert.equal(unknown.code, 2, unknown.stderr);
      assert.match(unknown.stderr, /server n7 not found in this cluster/);
      assert.match(unknown.stderr, /Known servers: n1, n2 and n3\./);
      assert.equal(JSON.parse(unknown.stdout).error.code, "USAGE");
      assert.equal(other.code, 2);
      assert.match(other.stderr, /not a cluster ledger/);
      assert.match(none.stderr, /does not exist/);
      assert.equal(existsSync(at("nothing")), false);
      for (const { stderr } of [unknown, other, none]) assert.doesNotMatch(stderr, /again in \d+ s/);
    });

    it("with a dead node: waits first, and is blocked by an R1 stream until a backup has it", async () => {
      await cluster.node(victim).kill();
      await newMetaLeader();
      cpSync(at("all"), at("cut"), { recursive: true });
      truncateSync(join(at("cut"), "ONE", version === "2.15" ? "stream.arc.s2" : "stream.tar.s2"), 10);
      const gone = ["--gone", victim, "--without-spare"];
      // A removal first waits for any election, lagging replica or meta group change, which a busy machine prolongs.
      const runSettled = (...args: string[]): Promise<RelightRun> =>
        eventually(async () => {
          const result = await run(...gone, "--json", ...args);
          assert.deepEqual(removal(parse(result))?.after, []);
          return result;
        });
      const [wait, spare, uncovered, covered, older, blank, cut] = await Promise.all([
        run("--explain", "--ledger", ledger("l1")),
        run("--explain", "--gone", victim, "--ledger", ledger("l2")),
        run(...gone, "--json", "--ledger", ledger("l3")),
        runSettled("--ledger", ledger("l4"), "--backups", at("all")),
        runSettled("--ledger", ledger("l5"), "--backups", at("config")),
        runSettled("--no-ledger", "--backups", join(at("all"), "ONE"), at("all")),
        run(...gone, "--explain", "--ledger", ledger("l6"), "--backups", at("cut")),
      ]);
      assert.equal(wait.code, 0, wait.stdout);
      assert.match(wait.stdout, /^WAITING {2}Waiting for the cluster\. No step can run yet\.$/m);
      // The wait for a slow election can come first.
      assert.match(
        wait.stdout,
        new RegExp(`^\\d\\. WAITING {2}wait for ${victim}, until [-0-9]+ [:0-9]+ UTC \\(in \\d+ min`, "m"),
      );
      assert.match(wait.stdout, /^ +Risk: +these streams are unavailable while waiting: APP\/ONE$/m);
      assert.match(wait.stdout, /^This is only a plan\. No changes were made\.$.*^Next steps:\n.*Restart n\d/ms);

      assert.equal(spare.code, 3);
      // On a busy machine the meta group may still be at work, and waiting for it comes first.
      assert.match(spare.stdout, /^\d\. READY {2}add server capacity \(manual\)$/m);
      assert.match(spare.stdout, /--without-spare/);

      assert.equal(uncovered.code, 3);
      assert.deepEqual(
        removal(parse(uncovered))?.blockers.map(({ code }) => code),
        ["r1-uncovered"],
      );

      assert.equal(covered.code, 0, covered.stdout);
      const plan = parse(covered);
      assert.equal(removal(plan)?.state, "ready");
      const restore = plan.steps.find(({ kind }) => kind === "restore");
      assert.deepEqual([restore?.id, restore?.arguments.backup], ["restore:APP/ONE", join(at("all"), "ONE")]);

      // Backups in the older layout are read to prove them. Without a ledger the backups show which streams there were.
      assert.equal(removal(parse(older))?.state, "ready");
      const fromOlder = parse(older).steps.find(({ kind }) => kind === "restore");
      assert.match(String(fromOlder?.arguments.backup), /stream_ONE\.tgz$/);
      assert.equal(removal(parse(blank))?.state, "ready");

      // A manifest does not count when its archive differs from it.
      assert.equal(cut.code, 3, cut.stdout);
      assert.match(cut.stdout, /^Note: Skipped backup: .*ONE.*but found 10\b/m);
      assert.match(cut.stdout, /^ +Blocked: .*\[r1-uncovered\]$/m);
      assert.match(cut.stdout, /^Action required:\n {2}Step \d+ \(peer-remove /m);
      assert.match(
        cut.stdout,
        /--backups <dir> +use the backups in this directory\n +--allow-loss ACCOUNT\/STREAM +continue even if this stream loses messages/,
      );
    });
  });
}

describe("relight cluster plan and apply on a standalone server", () => {
  it("say at once that there is nothing to plan", async () => {
    await using resources = new AsyncDisposableStack();
    const home = mkdtempSync(join(tmpdir(), "relight-plan-"));
    resources.defer(() => rmSync(home, { recursive: true, force: true }));
    const server = resources.use(await LocalServer.start({ version: "2.15", systemAccount: true }));
    for (const command of [["plan"], ["apply", "--dry-run"], ["apply", "--yes"]]) {
      const { code, stderr } = await runRelight(home, ["--server", server.url, "cluster", ...command, ...asSystem]);
      assert.equal(code, 2, stderr);
      assert.match(stderr, /not part of a cluster/);
    }
  });
});
