import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { ConsumerInfo, StreamInfo } from "../../src/jetstream/api-types.ts";
import { interimNames } from "../../src/jetstream/restore-leftovers.ts";
import { RawBucket } from "../support/bucket-clients.ts";
import { Fetcher } from "../support/bystanders/fetcher.ts";
import { eventually } from "../support/eventually.ts";
import { jsRequest } from "../support/js-request.ts";
import { purged } from "../support/purged-stream.ts";
import { runRelight } from "../support/relight-process.ts";
import { createConsumer, createStream, purgeStream } from "../support/stream-setup.ts";
import { widens } from "../support/tested-versions.ts";
import { UndoStage } from "../support/undo-stage.ts";

describe("an append that other streams store too", () => {
  it("MG-50: is refused if its headers would stop a copy, or if the account has no room for the copies", async () => {
    const accounts = [{ name: "A", users: [{ user: "a", password: "a" }], jetstream: { max_file: 1_000_000 } }];
    await using stage = await UndoStage.start({ version: "2.15", accounts, noAuthUser: "a" });
    await stage.create("S");
    await createStream(stage.nc, { name: "M", mirror: { name: "S" }, max_msg_size: 10_050 });
    await createStream(stage.nc, {
      name: "NONE",
      mirror: { name: "S", filter_subject: "S.none" },
      max_msg_size: 10_050,
    });
    for (let n = 0; n < 36; n++) await stage.nc.request("S.old", "x".repeat(10_000));
    await eventually(async () =>
      assert.equal((await jsRequest<StreamInfo>(stage.nc, "STREAM.INFO.M")).state.messages, 36),
    );
    await stage.expect(0, "backup", "S");
    await purgeStream(stage.nc, "S");
    const refusal = async (): Promise<string> => (await stage.run("undo", "S", "--append", "--yes")).said;
    assert.match(await refusal(), /too large for downstream stream "M"/);
    const { config } = await jsRequest<StreamInfo>(stage.nc, "STREAM.INFO.M");
    await jsRequest(stage.nc, "STREAM.UPDATE.M", { ...config, max_msg_size: -1, discard: "new", max_msgs: 71 });
    assert.match(await refusal(), /"M" would exceed its limits/);
    await jsRequest(stage.nc, "STREAM.UPDATE.M", { ...config, max_msg_size: -1, max_msgs_per_subject: 71 });
    assert.match(await refusal(), /"M" could exceed max_msgs_per_subject.*--no-append/s);
    await jsRequest(stage.nc, "STREAM.UPDATE.M", { ...config, max_msg_size: -1 });
    assert.match(await refusal(), /"M" has no space for its copy of the messages .* storage limit/);
    await purgeStream(stage.nc, "M");
    await stage.expect(0, "undo", "S", "--append", "--yes");
  });

  it(
    "MG-50: is refused if a copy keeps only last values, and is not blamed for a copy that gets none of it",
    widens,
    async () => {
      await using stage = await UndoStage.start({ version: "2.15" });
      await purged(stage, "S");
      const copyOf = (filter_subject: string) => ({ mirror: { name: "S", filter_subject }, max_msgs_per_subject: 1 });
      await createStream(stage.nc, { name: "LAST", ...copyOf("S.old") });
      await createStream(stage.nc, { name: "BEATS", sources: [{ name: "S", filter_subject: "S.beat" }], max_msgs: 1 });
      for (const subject of ["S.old", "S.beat"]) await stage.publish(subject, "new", 1);
      await eventually(async () => assert.equal((await stage.info("LAST")).state.messages, 1));
      assert.match(await stage.expect(1, "undo", "S", "--append", "--yes"), /"LAST" keeps one value per subject/);
      await jsRequest(stage.nc, "STREAM.DELETE.LAST");
      stage.nc.subscribe("S.old", { callback: () => stage.nc.publish("S.beat", "new") });
      assert.doesNotMatch(await stage.expect(0, "undo", "S", "--append", "--yes"), /BEATS/);
    },
  );
});

it("MG-50: a second undo after an append does not repeat the live jobs that were done", async () => {
  await using stage = await UndoStage.start({ version: "2.15" });
  const fill = async (text: string): Promise<void> => {
    await stage.create("JOBS", { retention: "workqueue", max_msgs: 1_000 });
    await createConsumer(stage.nc, "JOBS", { durable_name: "work", ack_policy: "explicit" });
    await stage.publish("JOBS.a", text, 6);
  };
  await fill("old");
  await stage.expect(0, "backup");
  await jsRequest(stage.nc, "STREAM.DELETE.JOBS");
  await fill("live");
  await stage.expect(0, "undo", "JOBS", "--yes");
  await using _worker = new Fetcher(stage.nc, "JOBS", "work");
  await eventually(async () => assert.equal((await stage.info("JOBS")).state.messages, 0));
  assert.match((await stage.run("undo", "JOBS", "--yes")).said, /no messages to restore/);
  assert.equal((await stage.info("JOBS")).state.last_seq, 12);
});

it(
  "MG-47: the undo of a bucket takes later values from a mirror, and names a source with some and a mirror that skips writes",
  widens,
  async () => {
    await using stage = await UndoStage.start({ version: "2.15" });
    const bucket = await RawBucket.create(stage.nc, "conf", {});
    await createStream(stage.nc, { name: "KV_far", mirror: { name: bucket.stream }, allow_rollup_hdrs: true });
    await createStream(stage.nc, { name: "ALL", sources: [{ name: bucket.stream }] });
    await bucket.putAll({ a: "old", b: "old", c: "old" });
    // A source that attaches late would never see the value that is overwritten.
    await eventually(async () => assert.equal((await stage.info("ALL")).state.last_seq, 3));
    await stage.expect(0, "backup", bucket.stream);
    await bucket.put("a", "later");
    await eventually(async () => assert.equal((await stage.info("KV_far")).state.last_seq, 4));
    await eventually(async () => assert.equal((await stage.info("ALL")).state.last_seq, 4));
    await jsRequest(stage.nc, `STREAM.DELETE.${bucket.stream}`);
    await (await RawBucket.create(stage.nc, "conf", {})).putAll({ y: "new", z: "new" });
    const said = await stage.expect(3, "undo", bucket.stream, "--yes");
    assert.match(
      said,
      /from mirror "KV_far".*downstream stream "ALL" may have newer values.*Action required: mirror "KV_far" was ahead/s,
    );
    assert.deepEqual(await bucket.values(), { a: "later", b: "old", c: "old", y: "new", z: "new" });
  },
);

it("KY-15: a value that only a sourcing bucket has is backed up before a restored key overwrites it", async () => {
  await using stage = await UndoStage.start({ version: "2.15" });
  for (const name of ["repository", "directory"]) {
    const bucket = await RawBucket.create(stage.nc, name, {});
    const copy = `COPY_${name}`;
    await createStream(stage.nc, { name: copy, sources: [{ name: bucket.stream }], max_msgs_per_subject: 1 });
    const copyHas = (value: string) => eventually(async () => assert.deepEqual(await stage.texts(copy), [value]));
    const isDirectory = name === "directory";
    await bucket.put("key", "old");
    await stage.expect(0, ...(isDirectory ? ["stream", "backup", bucket.stream, stage.path(name)] : ["backup"]));
    await bucket.put("key", "later");
    await copyHas("later");
    await purgeStream(stage.nc, bucket.stream);
    const undo = isDirectory ? ["stream", "restore", stage.path(name), "--if-exists", "merge"] : ["undo", name];
    const said = await stage.expect(0, ...undo, "--yes");
    await copyHas("old");
    const [, place = ""] = new RegExp(`"${copy}"\\s+in\\s+(?:snapshot\\s+)?(\\S+)`).exec(said) ?? assert.fail(said);
    const reading = isDirectory ? ["archive", "export", place] : ["export", place, copy, ...stage.repository];
    assert.match((await runRelight(stage.path(""), reading)).stdout, /later|bGF0ZXI=/);
  }
});

it("MG-50: an append gives an interest stream nothing if its consumer cannot come back", widens, async () => {
  await using stage = await UndoStage.start({ version: "2.15" });
  await stage.create("Q", { retention: "interest" });
  await createConsumer(stage.nc, "Q", { durable_name: "w", ack_policy: "explicit" });
  await stage.publish("Q.a", "old", 5);
  await stage.expect(0, "backup");
  await jsRequest(stage.nc, "STREAM.DELETE.Q");
  await stage.create("Q", { retention: "interest", max_consumers: 1 });
  await createConsumer(stage.nc, "Q", { durable_name: "b", ack_policy: "explicit", filter_subject: "Q.b" });
  assert.match(await stage.expect(1, "undo", "Q", "--append", "--yes"), /is missing consumer "w".*maximum consumers/s);
  await jsRequest(stage.nc, "CONSUMER.DELETE.Q.b");
  await stage.expect(0, "undo", "Q", "--append", "--yes");
  assert.equal((await stage.info("Q")).state.messages, 5);
});

it("MG-47: a replacement names a mirror that still answers reads of the bucket with later values", widens, async () => {
  await using stage = await UndoStage.start({ version: "2.15" });
  const bucket = await RawBucket.create(stage.nc, "conf", { allow_direct: true });
  await createStream(stage.nc, {
    name: "COPY",
    mirror: { name: bucket.stream },
    mirror_direct: true,
    allow_direct: true,
  });
  await bucket.put("host", "good");
  await stage.expect(0, "backup", bucket.stream);
  await bucket.put("host", "bad");
  await eventually(async () => assert.equal((await stage.info("COPY")).state.last_seq, 2));
  const said = await stage.expect(3, "restore", "latest", bucket.stream, "--if-exists", "replace", "--safety-snapshot");
  assert.match(
    said,
    /Action required: some reads of .* newer than the backup\. Mirror "COPY" still contains them and has mirror_direct enabled/,
  );
});

for (const version of ["2.14", "2.15"] as const) {
  it(
    `an interest stream that has a mirror keeps what only its other consumer wants, on ${version}`,
    widens,
    async () => {
      await using stage = await UndoStage.start({ version });
      await stage.create("O", { retention: "interest" });
      await createConsumer(stage.nc, "O", { durable_name: "work" });
      await createStream(stage.nc, { name: "COPY", mirror: { name: "O" } });
      await eventually(async () => assert.equal((await stage.info("O")).state.consumer_count, 2));
      const texts = await stage.publish("O.old", "old", 30);
      await eventually(async () => {
        const { consumers } = await jsRequest<{ consumers: ConsumerInfo[] }>(stage.nc, "CONSUMER.LIST.O");
        assert.ok(consumers.some(({ ack_floor }) => ack_floor.stream_seq === 30));
      });
      await stage.expect(0, "backup", "O");
      await stage.expect(0, "restore", "latest", "O", "--if-exists", "replace", "--safety-snapshot");
      assert.deepEqual([await stage.texts("O"), (await stage.info("O")).config.retention], [texts, "interest"]);
    },
  );
}

it("a replacement removes the stream with which a killed one has tested the room", widens, async () => {
  await using stage = await UndoStage.start({ version: "2.15" });
  await purged(stage, "S");
  const id = "0".repeat(22);
  await createStream(stage.nc, { name: interimNames.origin("S", id), subjects: [interimNames.originSubject(id)] });
  await stage.expect(0, "restore", "latest", "S", "--if-exists", "replace", "--safety-snapshot");
  assert.deepEqual((await jsRequest<{ streams: string[] }>(stage.nc, "STREAM.NAMES")).streams, ["S"]);
});
