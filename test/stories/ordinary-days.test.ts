import assert from "node:assert/strict";
import { mkdir, readdir, readFile, rename, rm, writeFile } from "node:fs/promises";
import { after, before, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { changeLedgerFile, readLedgerFile } from "../../src/cluster/ledger/ledger-file.ts";
import { takeOverChanges } from "../../src/cluster/ledger/take-over-changes.ts";
import type { StreamInfo } from "../../src/jetstream/api-types.ts";
import { FactReader } from "../../src/maintenance/overview/facts.ts";
import { releaseStream } from "../../src/maintenance/release/release-stream.ts";
import { Repository } from "../../src/repository/repository.ts";
import { Run } from "../../src/repository/runs/run.ts";
import { DiskStore } from "../../src/repository/store/disk/disk-store.ts";
import { RestoreLog } from "../../src/restore/job/restore-log.ts";
import { RawBucket } from "../support/bucket-clients.ts";
import { eventually } from "../support/eventually.ts";
import { jsRequest } from "../support/js-request.ts";
import { startRelight } from "../support/relight-process.ts";
import { RepositoryStory } from "../support/repository-story.ts";
import { SharedRepository, withConnection } from "../support/sites.ts";
import { remembered } from "../support/sketch-situation.ts";
import { createConsumer, purgeStream } from "../support/stream-setup.ts";
import { widens } from "../support/tested-versions.ts";
import { UndoStage } from "../support/undo-stage.ts";
import { watchedStore } from "../support/watched-store.ts";

const keys = (prefix: string, count: number): string[] => Array.from({ length: count }, (_, at) => `${prefix}${at}`);
const valuesOf = (names: readonly string[]): Record<string, string> =>
  Object.fromEntries(names.map((key) => [key, "v"]));

describe("what is no loss", () => {
  let stage: UndoStage;
  before(async () => {
    stage = await UndoStage.start({ version: "2.15" });
  });
  after(() => stage[Symbol.asyncDispose]());

  it("a compaction is none, but the purge of live keys beside many markers is one", async () => {
    const bucket = await RawBucket.create(stage.nc, "conf", { max_msgs_per_subject: 5 });
    await bucket.putAll(valuesOf([...keys("old.", 200), ...keys("a.", 40), ...keys("b.", 40)]));
    await Promise.all(keys("old.", 200).map((key) => bucket.delete(key)));
    await stage.expect(0, "backup", "conf");
    for (const key of keys("old.", 100)) await purgeStream(stage.nc, bucket.stream, { filter: bucket.prefix + key });
    assert.doesNotMatch(await stage.expect(0, "undo"), /KV_conf/);
    await stage.expect(0, "backup", "conf");
    await purgeStream(stage.nc, bucket.stream, { filter: `${bucket.prefix}a.>` });
    await stage.expect(16, "backup", "conf");
  });

  it("the deletion of a stream that is excluded is none", async () => {
    for (const name of ["KEPT", "TMP"]) await stage.create(name);
    await stage.expect(0, "backup", "KEPT", "TMP");
    await jsRequest(stage.nc, "STREAM.DELETE.TMP");
    await stage.expect(0, "backup", "--exclude", "TMP");
    await stage.expect(16, "backup");
  });
});

it("a restart only warns of a stream in memory, which an undo brings back, but its deletion is a loss", async () => {
  await using stage = await UndoStage.start({ version: "2.15" });
  for (const name of ["CACHE", "EMPTY"]) await stage.create(name, { storage: "memory" });
  const old = await stage.publish("CACHE.a", "old", 5);
  await stage.expect(0, "backup");
  await stage.servers[0]?.restart();
  const said = await stage.expect(0, "backup");
  assert.match(said, /CACHE: a server restart emptied this in-memory stream/);
  assert.doesNotMatch(said, /EMPTY|LOSS/);
  await stage.expect(0, "undo", "CACHE", "--yes");
  assert.deepEqual(await eventually(() => stage.texts("CACHE")), old);
  assert.match(await stage.expect(0, "status"), /1 stream is protected/);
  await stage.expect(0, "backup");
  await jsRequest(stage.nc, "STREAM.DELETE.CACHE");
  await stage.expect(16, "backup");
});

it("lists a memory stream that a restart has emptied, also after retention and until it is undone", async () => {
  await using stage = await UndoStage.start({ version: "2.15" });
  await stage.create("CACHE", { storage: "memory" });
  const old = await stage.publish("CACHE.a", "old", 5);
  await stage.expect(0, "backup");
  await stage.servers[0]?.restart();
  await stage.nc.reconnect();
  await eventually(() => stage.nc.rtt());
  await stage.create("CACHE", { storage: "memory" });
  await stage.expect(0, "backup");
  await stage.expect(0, "forget", "--keep-last", "1");
  assert.match(await stage.expect(0, "undo"), /CACHE \(memory storage\) was emptied by a server restart/);
  await stage.expect(0, "undo", "CACHE", "--yes");
  assert.deepEqual(await stage.texts("CACHE"), old);
  assert.doesNotMatch(await stage.expect(0, "undo"), /CACHE/);
});

it("undoes a purge of a memory stream without its earlier restart, which a merge then restores", async () => {
  await using stage = await UndoStage.start({ version: "2.15" });
  await stage.create("CACHE", { storage: "memory" });
  const old = await stage.publish("CACHE.a", "old", 5);
  await stage.expect(0, "backup");
  await stage.servers[0]?.restart();
  await stage.nc.reconnect();
  await eventually(() => stage.nc.rtt());
  await stage.create("CACHE", { storage: "memory" });
  const fresh = await stage.publish("CACHE.a", "fresh", 3);
  await stage.expect(0, "backup");
  await purgeStream(stage.nc, "CACHE");
  await stage.expect(16, "backup");
  assert.match(await stage.expect(0, "undo"), /CACHE lost messages.*emptied by a server restart/s);
  await stage.expect(0, "undo", "CACHE", "--yes");
  await stage.expect(0, "backup");
  assert.deepEqual(await stage.texts("CACHE"), fresh);
  assert.match(await stage.expect(0, "undo"), /CACHE \(memory storage\) was emptied by a server restart/);
  await stage.expect(0, "restore", "latest", "--if-exists", "merge", "--yes");
  assert.deepEqual(await stage.texts("CACHE"), [...old, ...fresh]);
  assert.doesNotMatch(await stage.expect(0, "undo"), /CACHE/);
});

it("a restore of all streams creates one whose messages have all expired, with its consumers", async () => {
  await using stage = await UndoStage.start({ version: "2.14" });
  await stage.create("BRIEF", { max_age: 50e9, duplicate_window: 1e9 });
  await createConsumer(stage.nc, "BRIEF", { durable_name: "work" });
  await stage.publish("BRIEF.a", "old", 5);
  await stage.expect(0, "backup");
  await jsRequest(stage.nc, "STREAM.DELETE.BRIEF");
  assert.match(await stage.expect(1, "restore", "latest", "BRIEF"), /--lift-max-age/);
  assert.match(await stage.expect(0, "restore", "latest"), /max_age will delete all 5/);
  await jsRequest(stage.nc, "CONSUMER.INFO.BRIEF.work");
});

it("a release counts although a backup that began before it ends after it", widens, async () => {
  await using stage = await UndoStage.start({ version: "2.15" });
  for (const name of ["GONE", "PURGED"]) await stage.create(name).then(() => stage.publish(`${name}.a`, "old", 5));
  await stage.expect(0, "backup");
  await jsRequest(stage.nc, "STREAM.DELETE.GONE");
  await purgeStream(stage.nc, "PURGED");
  await stage.expect(16, "backup");
  const repository = await Repository.open(new DiskStore(stage.path("repository")), {});
  await using slow = await Run.begin(repository);
  for (const name of ["GONE", "PURGED"]) await releaseStream(repository, name, { tool: "test" });
  await slow.commit({ tool: "test", server: "", unexpected: [], streams: [...slow.known.values()] });
  assert.doesNotMatch(await stage.expect(0, "backup", "--fail-until-released"), /LOSS/);
});

it(
  "before any agent, the status goes by the file's target, and knows that the restore drill during setup failed",
  widens,
  async () => {
    await using stage = await UndoStage.start({ version: "2.15" });
    await stage.create("S");
    await stage.publish("S.a", "old", 5);
    const home = stage.path("home");
    const file = stage.path("relight.yaml");
    await mkdir(home);
    const run = (words: readonly string[], variables = {}) => startRelight(home, words, undefined, variables).ended;
    const setup = ["setup", "--yes", "--server", stage.url, "-r", stage.path("own")];
    assert.notEqual((await run(setup, { RELIGHT_DRILL_SPACE: "1" })).code, 0);
    const status = await run(["status"]);
    assert.deepEqual(
      [status.code, /the restore drill during setup failed/.test(status.stdout)],
      [3, true],
      status.stdout,
    );
    assert.equal((await run(["drill", "restore"])).code, 0);
    assert.equal((await run(["status"])).code, 0);

    await stage.expect(0, "backup");
    await writeFile(file, `server: ${stage.url}\nrepository: ${stage.path("repository")}\nrpo: 5s\n`);
    await sleep(5_100);
    assert.match((await run(["status"], { RELIGHT_CONFIG: file })).stdout, /exceeds the RPO of 5 s/);
  },
);

it("a loss whose messages have expired since ends with its undo, unless max_age was lowered", widens, async () => {
  await using stage = await UndoStage.start({ version: "2.15" });
  const brief = { max_age: 6e9, duplicate_window: 1e9 };
  for (const [name, config] of Object.entries({ BRIEF: brief, LOWERED: {} })) {
    await stage.create(name, config);
    await stage.publish(`${name}.old`, "old", 5);
  }
  await stage.expect(0, "backup");
  // A stream that is created again is a loss however slow this machine is.
  for (const name of ["BRIEF", "LOWERED"]) {
    await jsRequest(stage.nc, `STREAM.DELETE.${name}`);
    await stage.create(name, brief);
  }
  await stage.expect(16, "backup");
  await sleep(6_000);
  await stage.run("restore", "latest", "--lost", "--if-exists", "merge", "--yes");
  const { said } = await stage.run("snapshots");
  assert.deepEqual(said.match(/(?<=LOSS +\S+\/)\w+/g), ["LOWERED"], said);
});

it("a cluster's ledger learns of an undo that has given messages new sequences", widens, async () => {
  await using stage = await UndoStage.start({ version: "2.15" });
  await stage.create("S");
  await stage.publish("S.old", "old", 20);
  await stage.expect(0, "backup");
  await jsRequest(stage.nc, "STREAM.DELETE.S");
  await stage.create("S");
  await stage.publish("S.new", "new", 3);
  const path = stage.path("ledger.json");
  const streams = [remembered("S", ["n1"], { account: "$G", lastSeq: 3 })];
  await changeLedgerFile(path, (ledger) => ({ ...ledger, streams }));
  await stage.expect(0, "undo", "S", "--yes");
  await takeOverChanges(await Repository.open(new DiskStore(stage.path("repository")), {}), path);
  const [{ counters } = assert.fail()] = (await readLedgerFile(path))?.streams ?? [];
  const { state } = await jsRequest<StreamInfo>(stage.nc, "STREAM.INFO.S");
  assert.deepEqual([counters?.lastSeq, counters?.firstTime], [23, state.first_ts]);
});

for (const accident of ["DELETE", "PURGE"]) {
  it(`a pack that is missing for a while does not end the loss of a ${accident}`, widens, async () => {
    await using stage = await UndoStage.start({ version: "2.15" });
    await stage.create("S");
    await stage.publish("S.old", "old", 50);
    await stage.expect(0, "backup");
    const packs = await readdir(stage.path("repository/packs"));
    await jsRequest(stage.nc, `STREAM.${accident}.S`);
    await stage.create("OTHER");
    await stage.expect(16, "backup");
    for (const pack of packs) await rename(stage.path(`repository/packs/${pack}`), stage.path(pack));
    for (const _run of [1, 2]) assert.match(await stage.expect(0, "backup"), /LOSS +\S+\/S /);
    await stage.expect(1, "status");
    for (const pack of packs) await rename(stage.path(pack), stage.path(`repository/packs/${pack}`));
    await stage.expect(0, "backup");
    assert.match(await stage.expect(0, "undo", "S", "--yes"), /50 messages/);
  });
}

it(
  "on 2.10, a bucket whose keys were all written again is the same one after updates and restarts",
  widens,
  async () => {
    await using shared = await SharedRepository.start();
    const place = await shared.place("one", "2.10");
    const config = { name: "KV_beats", subjects: ["$KV.beats.>"], max_msgs_per_subject: 1 };
    for (const action of ["CREATE", "UPDATE", "UPDATE", "UPDATE"]) {
      await place.api(`STREAM.${action}.KV_beats`, config);
      await withConnection(place.url, (nc) => new RawBucket(nc, config.name).put("pod", "alive"));
      await shared.ends(0, place, "backup");
      await place.restart();
    }
  },
);

it("verify names no snapshot that needs only whole segments of a damaged pack", widens, async () => {
  await using stage = await UndoStage.start({ version: "2.15" });
  for (const name of ["BIG", "TMP"]) await stage.create(name);
  await stage.nc.request("BIG.a", Array.from({ length: 500 }, () => crypto.randomUUID()).join(""));
  await stage.publish("TMP.a", "small", 2);
  const damaged = /Snapshot (\S+):/.exec(await stage.expect(0, "backup"))?.[1];
  const packs = (await readdir(stage.path("repository/packs"))).map((name) => stage.path(`repository/packs/${name}`));
  for (const path of packs) {
    const bytes = await readFile(path);
    if (bytes.length > 8_000) await rm(path).then(() => writeFile(path, bytes.fill("damage", 4_000, 4_006)));
  }
  await stage.expect(13, "verify", "--read-data");
  await stage.expect(0, "backup", "--exclude", "TMP");
  assert.equal(/in snapshot (\S+)$/m.exec(await stage.expect(13, "verify"))?.[1], damaged);
  await stage.expect(0, "forget", damaged ?? "");
  assert.doesNotMatch((await stage.run("status")).said, /damaged/);
});

it(
  "a backup waits for the record of a merge that had nothing to change, but not for the rest of its run",
  widens,
  async () => {
    await using story = await RepositoryStory.start("2.15");
    const { repository, server } = story;
    const skipped = async (): Promise<string[]> =>
      [...((await new FactReader(repository).read()).restoring ?? [])].sort();
    let beforeRecord: readonly string[] = [];
    const store = watchedStore(story.store, async ({ kind, name }, work) => {
      if (kind === "put" && name.endsWith("-restore")) beforeRecord = await skipped();
      return await work();
    });
    await using log = new RestoreLog(server.session, { repository: repository.through(store) });
    await log.announce(["LARGE"]);
    const after = { created: "", messages: 0, lastSequence: 0, lastTime: "" };
    log.add({ stream: "KV_same", action: "keys", backups: [], returned: 0, after });
    await log.settled();
    assert.deepEqual([beforeRecord, await skipped()], [["$G/KV_same", "$G/LARGE"], ["$G/LARGE"]]);
  },
);
