import assert from "node:assert/strict";
import { cpSync, existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { assertSameStream } from "../../test/support/compare-streams.ts";
import { RecoveryCluster } from "../../test/support/recovery-cluster.ts";
import { type RelightRun, runRelight } from "../../test/support/relight-process.ts";
import { ShippedSchemas } from "../../test/support/shipped-schemas.ts";
import { widens } from "../../test/support/tested-versions.ts";
import type { RecoveryOutcome } from "../cluster/apply/recovery-request.ts";
import type { ClusterPlan } from "../cluster/plan/cluster-plan.ts";

const schemas = new ShippedSchemas();

/** A cluster with streams, and the command line connected to it. */
class Scene implements AsyncDisposable {
  readonly on: RecoveryCluster;

  private constructor(on: RecoveryCluster) {
    this.on = on;
  }

  static async start(version: string, size: 4 | 5): Promise<Scene> {
    return new Scene(await RecoveryCluster.start({ version, size }));
  }

  run(command: "plan" | "apply", ...args: string[]): Promise<RelightRun> {
    const urls = this.on.cluster.servers.filter(({ running }) => running).map(({ url }) => url);
    const asSystem = ["--system-user", "sys", "--system-password", "sys"];
    const ledger = ["--ledger", this.on.at("ledger.json")];
    const all = ["--server", urls.join(","), "--timeout", "4s", "cluster", command, ...asSystem, ...ledger, ...args];
    return runRelight(this.on.directory, all);
  }

  /** Parses the JSON output and checks it against its schema. */
  outcome({ stdout, stderr }: RelightRun): RecoveryOutcome {
    assert.ok(stdout.startsWith("{"), stderr);
    const outcome = JSON.parse(stdout) as RecoveryOutcome;
    schemas.check("cluster-recovery", outcome);
    return outcome;
  }

  /** The members of the meta group, as its leader reports them. */
  async members(): Promise<readonly string[]> {
    const { meta } = await this.on.probe();
    assert.ok("peers" in meta && Array.isArray(meta.peers), JSON.stringify(meta));
    return meta.peers.map(({ name }) => name ?? "").sort();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.on[Symbol.asyncDispose]();
  }
}

const done = ({ steps }: RecoveryOutcome): string[] => steps.map(({ id, state }) => `${id} ${state}`);

describe("relight cluster apply", () => {
  it("CA-05, CA-07: removes a dead server only when a backup has its R1 stream, and then recovers everything (2.15)", async () => {
    await using scene = await Scene.start("2.15", 4);
    const { on } = scene;
    const [victim = ""] = await on.fillReplicated("ORDERS", 3);
    await on.fillOneOn(victim, "ONE");
    await on.goodDay();
    const before = await on.contents("ORDERS", "ONE");

    const dry = await scene.run("apply", "--dry-run");
    assert.deepEqual([dry.code, /^ok {2}Nothing to do\.$/m.test(dry.stdout)], [0, true], dry.stderr);
    const apply = (): Promise<RelightRun> => scene.run("apply", "--yes", "--json");
    const [mute, ...two] = await Promise.all([scene.run("apply"), apply(), apply()]);
    assert.equal(mute.code, 2, mute.stderr);
    assert.match(mute.stderr, /stdin is not a terminal/);
    // Only one recovery can run at a time.
    const [healthy = assert.fail(), locked = assert.fail()] = two.sort((a, b) => (a.code ?? 0) - (b.code ?? 0));
    assert.equal(locked.code, 11, locked.stderr);
    assert.match(locked.stderr, /another Relight process \(PID \d+\) is using .*recovery/);
    assert.equal(healthy.code, 0, healthy.stderr + healthy.stdout);
    assert.deepEqual([scene.outcome(healthy).status, scene.outcome(healthy).steps], ["whole", []]);

    await on.cluster.wipe(victim);
    await on.reconnect();
    await on.elected("ORDERS");
    const words = ["--gone", victim];
    const backups = ["--backups", on.at("all")];
    const [planned, blocked] = await Promise.all([
      scene.run("plan", ...words, ...backups, "--json"),
      scene.run("apply", ...words, "--yes"),
    ]);
    assert.equal(blocked.code, 3, blocked.stderr + blocked.stdout);
    assert.match(
      blocked.stdout,
      /all replicas would be lost, and .*APP\/ONE.*\nShow the remaining steps: relight cluster plan --gone n\d --system-user/s,
    );
    assert.match(blocked.stdout, /^INCOMPLETE {2}No steps were completed\. /m);
    assert.deepEqual(await scene.members(), ["n1", "n2", "n3", "n4"]);

    assert.equal(planned.code, 0, planned.stdout);
    // A damaged archive must be found before anything is removed, while the disk can still be saved.
    cpSync(on.at("all"), on.at("rotten"), { recursive: true });
    const archive = join(on.at("rotten"), "ONE", "stream.arc.s2");
    const bytes = readFileSync(archive);
    bytes[bytes.length >> 1] = (bytes[bytes.length >> 1] ?? 0) ^ 0x55;
    writeFileSync(archive, bytes);
    const rotten = await scene.run("apply", ...words, "--backups", on.at("rotten"), "--yes");
    assert.equal(rotten.code, 3, rotten.stderr + rotten.stdout);
    assert.match(rotten.stdout, /^INCOMPLETE {2}No steps were completed\. /m);
    assert.match(rotten.stdout, /backup: .*SHA-256 checksum mismatch: .*stream\.arc\.s2 /);
    assert.deepEqual(await scene.members(), ["n1", "n2", "n3", "n4"]);

    writeFileSync(on.at("plan.json"), planned.stdout);
    const recovered = await scene.run("apply", on.at("plan.json"), ...words, ...backups, "--yes", "--json");
    assert.equal(recovered.code, 0, recovered.stderr + recovered.stdout);
    const outcome = scene.outcome(recovered);
    assert.deepEqual(
      done(outcome),
      [`peer-remove:${victim} done`, "delete-stub:APP/ONE done", "restore:APP/ONE done"],
      recovered.stderr,
    );
    assert.deepEqual([outcome.status, outcome.left, outcome.plan?.steps], ["recovered", [], []]);
    assert.match(recovered.stderr, new RegExp(`peer-remove ${victim}: done`));

    assert.ok(!(await scene.members()).includes(victim));
    const after = await on.contents("ORDERS", "ONE");
    for (const [index, stream] of before.entries()) {
      // Snapshots of 2.15 clusters lack pending acknowledgements, so those messages are delivered again.
      const rolledBackToAckFloor = stream.name === "ONE";
      assertSameStream(stream, after[index] ?? assert.fail(), { rolledBackToAckFloor });
    }
    const audit = readFileSync(outcome.audit, "utf8").trim().split("\n");
    const written = audit.map((line) => JSON.parse(line) as { readonly event: string; readonly step: { id: string } });
    assert.deepEqual(
      written.filter(({ event }) => event === "step-done").map(({ step }) => step.id),
      outcome.steps.map(({ id }) => id),
    );

    // With a given plan, steps that are not in it are not done.
    const { steps: _, ...rest } = JSON.parse(planned.stdout) as ClusterPlan;
    writeFileSync(on.at("other.json"), JSON.stringify({ ...rest, steps: [] }));
    await on.session.api.deleteStream("ONE");
    const misfit = await scene.run("apply", on.at("other.json"), "--restore", "APP/ONE", ...backups, "--yes");
    assert.equal(misfit.code, 3, misfit.stderr + misfit.stdout);
    assert.match(
      misfit.stdout,
      /"restore APP\/ONE" is not in the plan file\n +The cluster has changed .*Create a new plan\./,
    );
    assert.deepEqual(await on.session.api.streamNames(), ["ORDERS"]);
  });

  it(
    "saves a stream that has lost two of three replicas, and gives up an R1 stream only after --allow-loss (2.10)",
    widens,
    async () => {
      await using scene = await Scene.start("2.10.26", 5);
      const { on } = scene;
      const [home = "", other = ""] = await on.fillReplicated("ORDERS", 3);
      await on.fillOneOn(home, "ONE");
      await on.goodDay();
      const [before] = await on.contents("ORDERS");
      const victims = [home, other].sort();
      // After a graceful stop the cluster marks them as offline at once.
      for (const victim of victims) await on.cluster.node(victim).terminate("SIGTERM");
      await on.reconnect();

      const gone = ["--gone", ...victims, "--yes", "--json"];
      const blocked = await scene.run("apply", ...gone);
      assert.equal(blocked.code, 3, blocked.stderr + blocked.stdout);
      const first = scene.outcome(blocked);
      assert.equal(first.status, "left");
      assert.ok(
        first.left.some(({ text }) => /all replicas would be lost/.test(text)),
        JSON.stringify(first.left),
      );
      // The lost stream blocks only the removal of its own server.
      assert.deepEqual(done(first).slice(0, 2), ["salvage:APP/ORDERS done", "scale-down:APP/ORDERS done"]);
      assert.ok((await scene.members()).includes(home), JSON.stringify(done(first)));

      const released = await scene.run("apply", ...gone, "--allow-loss", "APP/ONE");
      assert.equal(released.code, 0, released.stderr + released.stdout);
      const outcome = scene.outcome(released);
      const gaps = outcome.lossReport.inNoBackup.map(({ stream, hasNoBackup }) => [stream, hasNoBackup]);
      assert.deepEqual(gaps, [["ONE", true]]);
      assert.doesNotMatch(outcome.summary, /healthy/);
      assert.equal(done(outcome).at(-1), "scale-up:APP/ORDERS done", JSON.stringify(done(outcome)));
      assert.deepEqual(
        await scene.members(),
        ["n1", "n2", "n3", "n4", "n5"].filter((name) => !victims.includes(name)),
      );
      const [after] = await on.contents("ORDERS");
      assertSameStream(before ?? assert.fail(), after ?? assert.fail());
      const { cluster } = await on.session.api.streamInfo("ORDERS");
      assert.equal(cluster?.replicas?.length, 2);
      assert.ok(existsSync(on.at("ledger.backups")), "what was salvaged is kept");
    },
  );
});
