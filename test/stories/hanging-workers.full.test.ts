import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { backupToRepository } from "../../src/backup/repository/backup-to-repository.ts";
import type { ConsumerInfo } from "../../src/jetstream/api-types.ts";
import { Repository } from "../../src/repository/repository.ts";
import { DiskStore } from "../../src/repository/store/disk/disk-store.ts";
import { Fetcher } from "../support/bystanders/fetcher.ts";
import { pullEndlessly } from "../support/endless-pull.ts";
import { eventually } from "../support/eventually.ts";
import { jsRequest } from "../support/js-request.ts";
import { answer, fetchMessages } from "../support/pull.ts";
import { purged } from "../support/purged-stream.ts";
import { RecoveryCluster } from "../support/recovery-cluster.ts";
import { runRelight } from "../support/relight-process.ts";
import { addStream } from "../support/site/fill-site.ts";
import { SiteStory } from "../support/site/site-story.ts";
import { createConsumer, createStream, purgeStream } from "../support/stream-setup.ts";
import { UndoScene } from "../support/undo-scene.ts";
import { UndoStage } from "../support/undo-stage.ts";

// Each story waits for the whole hold, or for its workers, or for both.
describe("a worker that hangs", { concurrency: 8 }, () => {
  for (const [version, command] of [
    ["2.10", "undo S --yes"],
    ["2.15", "restore latest S --if-exists replace"],
  ] as const) {
    it(`MG-56: is a fault of "${command}" on ${version}`, async () => {
      await using stage = await UndoStage.start({ version });
      await stage.create("S");
      await createConsumer(stage.nc, "S", { durable_name: "tasks" });
      await stage.publish("S.old", "old", 5);
      await stage.expect(0, "backup");
      await purgeStream(stage.nc, "S");
      await pullEndlessly(stage.nc, "S", "tasks");
      const said = await stage.expect(3, ...command.split(" "), "--safety-dir", stage.path("safety"));
      assert.match(said, /pull requests on consumer "tasks" are still pending and will be interrupted/);
      assert.match(said, /Action required: no client resumed reading from consumer "tasks"/);
    });
  }

  it("MG-56: is a fault of a replicated consumer, whose pull ends in the hold", async () => {
    await using stage = await UndoStage.start({ version: "2.15", size: 3 });
    await purged(stage, "S");
    await createConsumer(stage.nc, "S", { durable_name: "tasks" });
    await pullEndlessly(stage.nc, "S", "tasks");
    const said = await stage.expect(3, "undo", "S", "--yes");
    assert.match(said, /Action required: no client resumed reading from consumer "tasks"/);
    assert.doesNotMatch(said, /will be interrupted|rebuilding the stream interrupted/);
  });

  it("MG-56: is a fault of the restore of a site, which does not wait account by account", async () => {
    const accounts = ["SHOP", "BANK"];
    await using story = await SiteStory.start({ accounts });
    for (const account of accounts) await addStream(story.site, `${account}/S`, 5);
    await story.backUp();
    for (const account of accounts) {
      const nc = await story.site.connect(account);
      await purgeStream(nc, "S");
      await createConsumer(nc, "S", { durable_name: "work", deliver_subject: "to" });
      const client = nc.subscribe("to", { callback: () => {} });
      nc.subscribe("$JS.API.STREAM.DELETE.S", { max: 1, callback: () => client.unsubscribe() });
      await eventually(async () => assert.ok((await jsRequest<ConsumerInfo>(nc, "CONSUMER.INFO.S.work")).push_bound));
    }
    const { stdout, stderr } = await story.restore(3, "--yes", "--if-exists", "merge", "--parallel", "1");
    assert.equal(stderr.match(/the stream is back online\. Waiting/g)?.length, 2, stderr);
    assert.match(stdout, /no client resumed reading from consumer "work"/);
  });

  it("MG-58: is not looked for at a paused consumer", async () => {
    await using stage = await UndoStage.start({ version: "2.15" });
    await purged(stage, "S");
    await createConsumer(stage.nc, "S", { durable_name: "tasks", pause_until: "2100-01-01T00:00:00Z" });
    await pullEndlessly(stage.nc, "S", "tasks");
    assert.match(await stage.expect(0, "undo", "S", "--yes"), /did not wait for clients of paused consumer "tasks"/);
  });

  it("MG-57: is not hidden by another worker of its consumer, and is among the faults of the JSON", async () => {
    await using stage = await UndoStage.start({ version: "2.15" });
    await purged(stage, "S");
    await createConsumer(stage.nc, "S", { durable_name: "tasks" });
    await pullEndlessly(stage.nc, "S", "tasks");
    // Unlike a fetch, it has a pull waiting whenever the hold begins.
    stage.nc.subscribe("healthy", { callback: () => {} });
    const pull = JSON.stringify({ batch: 1, expires: 30e9 });
    stage.nc.publish("$JS.API.CONSUMER.MSG.NEXT.S.tasks", pull, { reply: "healthy" });
    await eventually(async () =>
      assert.equal((await jsRequest<ConsumerInfo>(stage.nc, "CONSUMER.INFO.S.tasks")).num_waiting, 2),
    );
    await using worker = new Fetcher(stage.nc, "S", "tasks");
    assert.match(
      await stage.expect(3, "undo", "S", "--yes", "--json"),
      /"faults":\[\{"text":"rebuilding the stream interrupted 1 pull/,
    );
    await eventually(() => assert.equal(worker.got.size, 20));
  });

  it("MG-56: is a fault of a copy that was taken away for the swap of its origin", async () => {
    await using stage = await UndoStage.start({ version: "2.15" });
    await stage.create("S");
    await createStream(stage.nc, { name: "COPY", mirror: { name: "S" } });
    await stage.publish("S.old", "old", 5);
    await eventually(async () => assert.equal((await stage.info("COPY")).state.messages, 5));
    await stage.expect(0, "backup");
    for (const name of ["COPY", "S"]) await jsRequest(stage.nc, `STREAM.DELETE.${name}`);
    await stage.create("S");
    await stage.publish("S.new", "new", 2);
    await createStream(stage.nc, { name: "COPY", mirror: { name: "S" } });
    await eventually(async () => assert.equal((await stage.info("COPY")).state.messages, 2));
    await createConsumer(stage.nc, "COPY", { durable_name: "tasks", deliver_policy: "new" });
    await pullEndlessly(stage.nc, "COPY", "tasks");
    const said = await stage.expect(3, "restore", "latest", "--if-exists", "merge", "--yes");
    assert.match(said, /Action required: no client resumed reading from consumer "tasks"/);
  });

  it("MG-56, is left for a person by cluster apply, which warns before it merges", async () => {
    await using on = await RecoveryCluster.start({ version: "2.15", size: 3 });
    const repository = await Repository.init(new DiskStore(on.at("repository")), undefined);
    const scene = new UndoScene("S", on.session, repository);
    await scene.create();
    await scene.publish(20);
    await backupToRepository(repository, on.session, { tool: "test" });
    await on.goodDay();
    await scene.createAgain();
    await scene.publish(1);
    await createConsumer(on.nc, "S", { durable_name: "tasks", num_replicas: 1, ack_wait: 600e9 });
    for (const word of ["-NAK", "+ACK"] as const)
      await answer(on.nc, await fetchMessages(on.nc, "S", "tasks", 1), word);
    await pullEndlessly(on.nc, "S", "tasks");
    const flags = ["-s", on.cluster.url, "--system-user", "sys", "--system-password", "sys", "--yes"];
    const places = ["-r", on.at("repository"), "--ledger", on.at("ledger.json")];
    const run = await runRelight(on.directory, ["cluster", "apply", "--if-exists", "merge", ...flags, ...places]);
    assert.equal(run.code, 3, run.stdout + run.stderr);
    assert.match(run.stderr, /WARNING: .*stop consumer applications first.*: done/s);
    assert.match(
      run.stdout,
      /Action required:\n.*S: no client resumed reading from consumer "tasks".*\n +Restart the consumer's clients/,
    );
  });
});

it("the restore of a site warns before it merges", async () => {
  await using story = await SiteStory.start({ accounts: ["SHOP"] });
  await addStream(story.site, "SHOP/S", 5);
  await story.backUp();
  const nc = await story.site.connect("SHOP");
  await jsRequest(nc, "STREAM.DELETE.S");
  await addStream(story.site, "SHOP/S", 1);
  await createConsumer(nc, "S", { durable_name: "work" });
  for (const word of ["-NAK", "+ACK"] as const) await answer(nc, await fetchMessages(nc, "S", "work", 1), word);
  const { stderr } = await story.restore(0, "--yes", "--if-exists", "merge");
  assert.match(stderr, /^warning: SHOP\/S: .*stop consumer applications first/m);
});
