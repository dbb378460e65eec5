import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, it } from "node:test";
import { BackupScene } from "../../../../test/support/backup-scene.ts";
import { MemoryJetStream } from "../../../../test/support/memory-jetstream/memory-jetstream.ts";
import { MergeScene } from "../../../../test/support/memory-jetstream/merge-scene.ts";
import { ReadableServer } from "../../../../test/support/readable-server.ts";
import { degraded, healed, lostR1 } from "../../../../test/support/scripted-cluster.ts";
import { backup, remembered, sketchRequest } from "../../../../test/support/sketch-situation.ts";
import { TestClock } from "../../../../test/support/test-clock.ts";
import type { ApplyRequest } from "../../../cluster/apply/apply-recovery.ts";
import type { ClusterSession } from "../../../cluster/apply/cluster-session.ts";
import { type PlannedRecovery, planWithDoubts } from "../../../cluster/apply/plan-recovery.ts";
import type { RecoveryOutcome } from "../../../cluster/apply/recovery-request.ts";
import { incidentsOf } from "../../../maintenance/overview/incidents.ts";
import type { Repository } from "../../../repository/repository.ts";
import { readHolds } from "../../../repository/retention/holds.ts";
import { readSites } from "../../../repository/sites/site-list.ts";
import { emptyReport } from "../../../restore/plan/loss-report.ts";
import type { JobDocument, ReleaseOrder } from "../api.ts";
import { Services } from "../services.ts";
import { listChanges } from "./change-log.ts";
import type { Jobs } from "./jobs.ts";
import { maxPlansPerUser } from "./open-plans.ts";
import { RecoveryService } from "./recovery-service.ts";
import { releaseJob } from "./release-losses.ts";
import type { PlanRequest } from "./restore-request.ts";
import { RestoreService } from "./restore-service.ts";
import type { Servers } from "./servers.ts";

const stateDirectory = mkdtempSync(join(tmpdir(), "relight-test-"));
process.env.XDG_STATE_HOME = stateDirectory;
after(() => rmSync(stateDirectory, { recursive: true, force: true }));

const { signal } = new AbortController();
const outdated = { code: "PLAN_OUTDATED" };
const system = {
  info: { version: "2.15.0", jetstream: true, cluster: "C", server_name: "c1", server_id: "C1" },
  getServer: () => "c1",
};
const servers: Servers = {
  openAccount: () => assert.fail("unexpected connection"),
  openCluster: async () => ({ system, async [Symbol.asyncDispose]() {} }) as unknown as ClusterSession,
  connectionOptions: () => [],
  repositoryOptions: [],
  tool: "test",
};
const newServices = (repository: Repository) => new Services({ repository, servers, signal, onChange() {} });
const firstSite = async (repository: Repository) => repository.ofSite((await readSites(repository))[0]!);
const auditLog = async (repository: Repository) =>
  (await listChanges(repository)).map(({ state, user, what }) => `${state} ${user}: ${what}`).sort();

async function finished(jobs: Jobs, starting: Promise<JobDocument>): Promise<JobDocument> {
  const { id } = await starting;
  await jobs.end();
  return jobs.get(id);
}

describe("a restore in the web UI", () => {
  /** The backup has m1, and the live stream also has m2. */
  async function setUp() {
    const scene = new MergeScene();
    scene.publish(1);
    await scene.backUp();
    scene.publish(1);
    const repository = await firstSite(scene.repository);
    const { jobs } = newServices(repository);
    const clock = new TestClock();
    const target = { server: scene.server };
    const openAccount = async (account: string) => (account === "APP" ? target.server.session : assert.fail(account));
    const service = new RestoreService(repository, { ...servers, openAccount }, jobs, clock);
    const request = { account: "APP", stream: "ORDERS", at: null, as: null, replace: true, merge: false };
    const plan = (options: Partial<PlanRequest> = {}, user = "ann") =>
      service.plan({ ...request, ...options }, { user, signal });
    const run = (order: { plan: string; confirm: string }) => finished(jobs, service.begin(order, "ann", signal));
    return { scene, repository, clock, target, plan, run };
  }

  it("needs the exact confirmation and a safety backup, runs once, and holds a safety snapshot", async () => {
    const { scene, repository, clock, plan, run } = await setUp();
    const objects = await repository.store.list("");
    const denied = await plan();
    for (const confirm of ["", "orders", "ORDER", "ORDERS2"])
      await assert.rejects(run({ ...denied, confirm }), { code: "USAGE" });
    scene.deniedWrites = /./;
    assert.equal((await run(denied)).state, "failed");
    assert.deepEqual([scene.server.changes, await repository.store.list("")], [[], objects]);

    scene.deniedWrites = undefined;
    const order = await plan();
    clock.time += 15 * 60_000;
    const attempts = await Promise.allSettled([run(order), run(order)]);
    const [job = assert.fail(), ...repeats] = attempts.flatMap((one) => (one.status === "fulfilled" ? one.value : []));
    assert.deepEqual(repeats, []);
    assert.equal(job.state, "done", job.text);
    await assert.rejects(run(order), outdated);
    assert.deepEqual(scene.stream.texts, ["m1"]);
    assert.deepEqual(
      (await readHolds(repository)).map(({ streams }) => streams),
      [["APP/ORDERS"]],
    );
    assert.deepEqual(await auditLog(repository), [
      "begun ann: Restore APP/ORDERS (replace)",
      "done ann: Restore APP/ORDERS (replace)",
    ]);
  });

  it("rejects a plan that has expired, was refused, or belongs to another user", async () => {
    const { scene, clock, plan, run } = await setUp();
    const expired = await plan();
    clock.time += 15 * 60_000 + 1;
    const refused = await plan({ replace: false });
    assert.equal(refused.refusals.length, 1);
    for (const order of [expired, refused, await plan({}, "bob")]) await assert.rejects(run(order), outdated);
    assert.deepEqual(scene.server.changes, []);
  });

  it("limits the open plans of each user separately", async () => {
    const { plan, run } = await setUp();
    const [oldest, kept] = [await plan({ as: "A" }), await plan({ as: "B" })];
    for (let count = 1; count < maxPlansPerUser; count++) await Promise.all([plan(), plan({}, "bob")]);
    await assert.rejects(run(oldest), outdated);
    assert.equal((await run(kept)).state, "done");
  });

  it("restores the planned backup under the confirmed name, even if a newer backup exists by then", async () => {
    const { scene, plan, run } = await setUp();
    const order = await plan({ as: "COPY" });
    scene.server.create({ name: "OTHER", subjects: ["other"] });
    await scene.backUp();
    await run({ ...order, confirm: "COPY" });
    assert.deepEqual([scene.server.streams.get("COPY")?.texts, scene.stream.texts], [["m1"], ["m1", "m2"]]);
    assert.equal((await plan({ others: ["OTHER", "ORDERS"] })).confirm, "2 streams");
  });

  it("does not replace a stream that was created after the plan", async () => {
    const { scene, plan, run } = await setUp();
    const order = await plan({ as: "COPY", replace: false });
    scene.server.create({ name: "COPY", subjects: ["copy"] }).add("copy", "new");
    await assert.rejects(run(order), outdated);
    assert.deepEqual(scene.server.changes, []);
  });

  it("changes no stream of another site, even if the servers change after the plan", async () => {
    const { scene, target, plan, run } = await setUp();
    const order = await plan();
    target.server = new MemoryJetStream();
    const { connection } = target.server.session.api;
    Object.assign(connection.info!, { server_name: "staging", server_id: "STAGING" });
    connection.getServer = () => "staging";
    target.server.create(scene.stream.config).created = "2020-01-01T00:00:00Z";
    await assert.rejects(run(order), { code: "SITE_MISMATCH" });
    await assert.rejects(plan(), { code: "SITE_MISMATCH" });
    await assert.rejects(plan({ replace: false, merge: true }), { code: "SITE_MISMATCH" });
    assert.deepEqual((await plan({ replace: false, as: "COPY" })).refusals, []);
    assert.deepEqual(target.server.changes, []);
  });
});

describe("a release in the web UI", () => {
  /** Confirms the losses as they are now. */
  function releasing(repository: Repository) {
    const { jobs, planRelease, release } = newServices(repository);
    const confirm = async (order: Omit<ReleaseOrder, "plan">, user: string) =>
      await release({ ...order, plan: (await planRelease(order)).plan }, user);
    return { jobs, release: confirm };
  }

  it("releases nothing if a loss is recorded between the confirmation and the job", async () => {
    using scene = await BackupScene.start({ S: {} });
    const lose = async () => {
      scene.server.publish("S", 2);
      await scene.backUp();
      scene.server.purge("S");
      await scene.backUp();
    };
    await lose();
    const { jobs, planRelease } = newServices(scene.repository);
    const request = { account: "APP", stream: "S" };
    const order = await releaseJob(scene.repository, servers, { ...request, ...(await planRelease(request)) });
    await lose();
    const job = await finished(jobs, Promise.resolve(jobs.begin({ ...order, user: "ann" })));
    assert.deepEqual([job.state, await scene.releasedStreams()], ["failed", []]);
  });

  it("covers only the confirmed stream of the selected account", async () => {
    using scene = await BackupScene.start({ S: {}, S2: {}, HEALTHY: {} });
    const other = new ReadableServer("OTHER");
    other.create("S");
    scene.sessions.push(other.session);
    await scene.backUp();
    for (const name of ["S", "S2"]) scene.server.purge(name);
    other.purge("S");
    assert.equal((await scene.backUp()).length, 3);
    const { jobs, release } = releasing(scene.repository);
    const run = (stream: string, confirm = stream) =>
      finished(jobs, release({ account: "APP", stream, confirm }, "ann"));
    for (const confirm of ["", "s", "S2", "1 stream"]) await assert.rejects(run("S", confirm), { code: "USAGE" });
    await assert.rejects(run("S*"), { message: 'type "2 streams" to confirm' });
    await assert.rejects(run("HEALTHY"), { code: "NO_STREAMS" });
    assert.deepEqual(await scene.releasedStreams(), []);
    await run("S");
    assert.deepEqual(await scene.releasedStreams(), ["APP/S"]);
    assert.equal((await auditLog(scene.repository))[0], "begun ann: Accept data loss in APP/S");
  });

  it("covers only the incident's losses, and needs their current count", async () => {
    using scene = await BackupScene.start({ A: {}, MIXED: {}, PURGED: {} });
    for (const name of ["MIXED", "PURGED"]) scene.server.purge(name);
    scene.server.publish("MIXED", 1);
    await scene.backUp();
    for (const name of ["A", "MIXED"]) scene.server.streams.delete(name);
    await scene.backUp();
    const losses = ["A", "MIXED"].map((stream) => ({
      account: "APP",
      stream,
      code: "vanished" as const,
      at: scene.entry(stream).vanishedAt!,
    }));
    const incident = [...incidentsOf(losses, { isWholeSite: true, hasAgent: true }).values()][0]!.id;
    const { jobs, release } = releasing(scene.repository);
    await assert.rejects(release({ incident, confirm: "2 streams" }, "ann"), /other unresolved data loss/);
    await finished(jobs, release({ account: "APP", stream: "MIXED", confirm: "MIXED" }, "ann"));
    scene.wait();
    await assert.rejects(release({ incident, confirm: "2 streams" }, "ann"), /type "1 stream"/);
    await finished(jobs, release({ incident, confirm: "1 stream" }, "ann"));
    assert.deepEqual(await scene.releasedStreams(), ["APP/A", "APP/MIXED"]);
  });
});

describe("a cluster recovery in the web UI", () => {
  /** The real planner decides on a simulated probe. The recovery is only recorded. */
  function setUp(situation = degraded, status = "recovered", repository = new MergeScene().repository) {
    const { jobs } = newServices(repository);
    const applied: ApplyRequest[] = [];
    const clock = new TestClock();
    const cluster = { situation };
    const service = new RecoveryService(repository, servers, jobs, clock, {
      async planRecovery({ words }) {
        const facts = { ...sketchRequest(cluster.situation), words };
        return {
          ...facts,
          facts,
          plan: planWithDoubts(facts),
          file: { before: facts.ledger },
        } as unknown as PlannedRecovery;
      },
      async applyRecovery(request) {
        applied.push(request);
        return { status, summary: "", left: [], lossReport: emptyReport } as unknown as RecoveryOutcome;
      },
    });
    const plan = async (...gone: string[]) => (await service.plan(gone, { user: "ann", signal })).plan;
    const run = async (plan: string | null, ...confirm: string[]) =>
      await finished(jobs, Promise.resolve(service.begin({ plan: plan ?? assert.fail("no plan"), confirm }, "ann")));
    return { applied, clock, cluster, jobs, service, plan, run };
  }

  it("is a running job from its confirmation on, and changes nothing if the plan has changed", async () => {
    const { applied, cluster, jobs, service, plan } = setUp();
    const order = { plan: (await plan("n3")) ?? assert.fail("no plan"), confirm: ["n3"] };
    cluster.situation = { ...lostR1, backups: [backup("ONE")] };
    const { id } = service.begin(order, "ann");
    assert.equal(jobs.running?.id, id);
    await jobs.end();
    const { state, text } = jobs.get(id);
    assert.deepEqual([state, text, applied], ["failed", "the recovery plan has changed", []]);
  });

  it("can be confirmed by each user who has requested it, and by nobody else", async () => {
    const { service, plan, run } = setUp();
    const id = (await plan("n3")) ?? assert.fail("no plan");
    for (const user of [null, "bob"]) assert.equal((await service.plan(["n3"], { user, signal })).plan, id);
    const order = { plan: id, confirm: ["n3"] };
    assert.throws(() => service.begin(order, "eve"), outdated);
    assert.equal((await run(id, "n3")).state, "done");
    assert.throws(() => service.begin(order, "bob"), outdated);
  });

  it("runs only the steps of the confirmed plan, and only once", async () => {
    const { applied, plan, run } = setUp();
    await assert.rejects(run("unknown", "n3"), outdated);
    const latest = await plan("n3");
    const job = await run(latest, "n3");
    assert.equal(job.state, "done", job.text);
    await assert.rejects(run(latest, "n3"), outdated);
    const facts = sketchRequest(degraded);
    const stepIds = new Set(planWithDoubts(facts).steps.map(({ id }) => id));
    assert.deepEqual(
      applied.map(({ only, words, accept }) => [only, words, accept]),
      [[stepIds, facts.words, []]],
    );
  });

  it("rejects a plan after 15 minutes", async () => {
    const { applied, clock, plan, run } = setUp();
    const expired = await plan("n3");
    clock.time += 15 * 60_000 + 1;
    await assert.rejects(run(expired, "n3"), outdated);
    assert.deepEqual(applied, []);
    const recent = await plan("n3");
    clock.time += 15 * 60_000;
    assert.equal((await run(recent, "n3")).state, "done");
  });

  it("needs the name of every lost server, and fails if the recovery is incomplete", async () => {
    const { applied, plan, run } = setUp(degraded, "left");
    const id = await plan("n3", "n9");
    for (const confirm of [[], ["C"], ["n3"], ["n3", "n3"], ["n", "n9"], ["n3", "n99"]])
      await assert.rejects(run(id, ...confirm), { code: "USAGE" });
    assert.deepEqual(applied, []);
    assert.equal((await run(id, "n3", "n9")).state, "failed");
  });

  it("needs the cluster's name if no server is lost", async () => {
    const { plan, run } = setUp({ ...healed, memory: [remembered("ONE", ["n1"])], backups: [backup("ONE")] });
    const id = await plan();
    await assert.rejects(run(id), { code: "USAGE" });
    assert.equal((await run(id, "C")).state, "done");
  });

  it("offers no plan for a healthy cluster, or with the backups of another site", async () => {
    assert.equal(await setUp(healed).plan(), null);
    using scene = await BackupScene.start({ S: {} }, "west");
    await assert.rejects(setUp(degraded, "recovered", await firstSite(scene.repository)).plan("n3"), {
      code: "SITE_MISMATCH",
    });
  });
});
