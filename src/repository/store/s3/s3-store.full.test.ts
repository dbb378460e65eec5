import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import {
  DeleteObjectCommand,
  GetObjectRetentionCommand,
  ListObjectVersionsCommand,
  PutObjectCommand,
} from "@aws-sdk/client-s3";
import { BucketStory } from "../../../../test/support/bucket-story.ts";
import { MeddlingProxy, refusingDeletions } from "../../../../test/support/clouds/meddling-proxy.ts";
import { findS3Server } from "../../../../test/support/find-s3-server.ts";
import { RepositoryStory } from "../../../../test/support/repository-story.ts";
import { S3Server } from "../../../../test/support/s3-server.ts";
import { itIsAStore } from "../../../../test/support/store-tests.ts";
import { createStream } from "../../../../test/support/stream-setup.ts";
import { forgetSnapshots } from "../../retention/forget.ts";
import { pruneRepository } from "../../retention/prune.ts";
import { packsOf } from "../../snapshots/snapshot.ts";
import { limitedStore } from "../limited-store.ts";
import { s3Store } from "./s3-store.ts";

const dayMs = 24 * 3_600_000;
const server = findS3Server();

/** No restore needs these objects, so a prune does not renew their locks. */
const isRecordOnly = (name: string): boolean => /^(?:daily|history|receipts)\//.test(name);

describe("a store in an S3 bucket", () => {
  const start = (): Promise<S3Server> => S3Server.start(server);

  itIsAStore(async (refusesDeletions) => {
    const started = new AsyncDisposableStack();
    const server = started.use(await start());
    const proxy = refusesDeletions ? started.use(await MeddlingProxy.start(server.endpoint)) : undefined;
    if (proxy) proxy.meddle = refusingDeletions({ status: 403, body: "<Error><Code>AccessDenied</Code></Error>" });
    const store = s3Store(`s3://${await server.makeBucket()}/nats/east`, {
      endpoint: proxy?.origin ?? server.endpoint,
    });
    return { store, [Symbol.asyncDispose]: () => started.disposeAsync() };
  });

  it("accepts streaming uploads", async () => {
    await using server = await start();
    const limits = { upload: 64 * 1024 * 1024, download: 64 * 1024 * 1024 };
    const bucket = await server.makeBucket();
    const store = limitedStore(s3Store(`s3://${bucket}`, { endpoint: server.endpoint }), limits);
    const bytes = randomBytes(5 * 1024 * 1024);
    await store.put("packs/1", bytes);
    assert.ok(bytes.equals(await store.get("packs/1")));
    await assert.rejects(store.put("packs/1", randomBytes(100)), { code: "OBJECT_EXISTS" });
  });

  it("with locks: prunes renew the locks of needed objects, and deleted objects can be recovered", async () => {
    await using server = await start();
    await using story = await RepositoryStory.start("2.15");
    const { client, endpoint } = server;
    const Bucket = await server.makeBucket({ lockedDays: 1 });
    const repository = await story.init(s3Store(`s3://${Bucket}`, { endpoint }));
    await createStream(story.server.nc, { name: "S", subjects: ["S.>"] });
    for (let run = 0; run < 2; run++) {
      await story.publish("S", 5);
      await story.backUp(repository);
    }
    await forgetSnapshots(repository, { last: 1 });
    const [latest, ...others] = await repository.snapshots();
    assert.deepEqual([latest !== undefined, others], [true, []]);
    const needed = packsOf(await repository.readSnapshot(latest as NonNullable<typeof latest>));

    const stored = await repository.store.list("");

    // Their locks should end three days from now, as if they were two days old.
    await server.lock(Bucket, 3);
    const { kept, noted } = await pruneRepository(repository, { graceMs: 0 });
    assert.deepEqual([kept.packs, noted.packs > 0], [needed.size, true]);
    for (const { name } of stored) {
      // Versitygw does not report locks that an object inherits from the bucket.
      const lock = await client.send(new GetObjectRetentionCommand({ Bucket, Key: name })).catch(() => undefined);
      const until = lock?.Retention?.RetainUntilDate?.getTime() ?? 0;
      const isNeeded = name.startsWith("packs/") ? needed.has(name.slice("packs/".length)) : !isRecordOnly(name);
      assert.equal(until > Date.now() + 2 * dayMs, isNeeded, name);
    }
    // A lock cannot be shortened, and that is no error.
    await server.lock(Bucket, 2);
    assert.ok((await pruneRepository(repository, { graceMs: 0 })).renewedLocks > needed.size);

    for (const pack of needed) await repository.deleting.delete(`packs/${pack}`);
    const { DeleteMarkers = [] } = await client.send(new ListObjectVersionsCommand({ Bucket, Prefix: "packs/" }));
    for (const { Key, VersionId } of DeleteMarkers) {
      if (needed.has(Key?.slice("packs/".length) ?? "")) {
        await client.send(new DeleteObjectCommand({ Bucket, Key, VersionId }));
      }
    }
    const again = await story.open(s3Store(`s3://${Bucket}`, { endpoint }));
    assert.equal((await story.restored({}, again)).messages.length, 10);
  });

  it("with locks: restores after every object was overwritten, and after the bucket was emptied", async () => {
    await using server = await start();
    const { client, endpoint } = server;
    const Bucket = await server.makeBucket({ lockedDays: 1 });
    await using story = await BucketStory.start(Bucket, endpoint);
    await story.run(0, "init --no-encryption");
    await story.run(0, "backup");
    const store = s3Store(`s3://${Bucket}/nats`, { endpoint });
    const names = (await store.list("")).map(({ name }) => name);
    for (const name of names)
      await client.send(
        new PutObjectCommand({ Bucket, Key: `nats/${name}`, Body: "pay us", ChecksumAlgorithm: "CRC32" }),
      );
    await story.restores();
    const { stdout } = await story.run(13, "verify --read-data");
    assert.equal(
      stdout.match(/object was overwritten/g)?.length,
      names.filter((name) => !name.startsWith("receipts/")).length,
    );
    await server.lock(Bucket, 3);
    await story.run(0, "prune");
    for (const name of names) {
      const renewed = [];
      for (const { version: VersionId, bytes } of (await store.history.list(name)) ?? []) {
        const asked = new GetObjectRetentionCommand({ Bucket, Key: `nats/${name}`, VersionId });
        const lock = await client.send(asked).catch(() => undefined);
        if (Number(lock?.Retention?.RetainUntilDate) > Date.now() + 2 * dayMs) renewed.push(bytes > "pay us".length);
      }
      assert.deepEqual(renewed, isRecordOnly(name) ? [] : [true], name);
    }

    await sleep(1_100);
    for (const { name } of await store.list("")) await store.delete(name);
    const { stderr } = await story.run(10, "restore latest");
    assert.match((await story.follow(0, stderr, "snapshots")).stdout, /\d{8}T/);
    const asOf = /--as-of \S+Z/.exec(stderr)?.[0] ?? "";
    const versions = await store.history.list("");
    for (const words of [
      "verify --read-data",
      "show latest",
      "stats",
      "key list",
      "export-dir latest out",
      "drill restore",
    ]) {
      await story.run(0, `${words} ${asOf}`);
    }
    await story.restores(`${asOf} latest`);
    await story.server.session.api.connection.request("$JS.API.STREAM.PURGE.ORDERS");
    for (const how of ["merge", "replace"])
      await story.run(0, `restore latest --if-exists ${how} --safety-dir safety --yes ${asOf}`);
    assert.equal((await story.server.session.api.streamInfo("ORDERS")).state.messages, 3 * 64);
    await story.server.session.api.connection.request("$JS.API.STREAM.PURGE.ORDERS");
    await story.run(0, `undo ORDERS --safety-dir safety --yes ${asOf}`);
    assert.equal((await story.server.session.api.streamInfo("ORDERS")).state.messages, 3 * 64);
    await story.run(2, `backup ${asOf}`);
    assert.deepEqual(await store.history.list(""), versions);
  });

  it("gives a hint if the bucket or the credentials are wrong", async (context) => {
    await using server = await start();
    const { endpoint } = server;
    const bucket = await server.makeBucket();
    await assert.rejects(s3Store("s3://no-such-bucket", { endpoint }).list(""), { code: "BUCKET_NOT_FOUND" });
    await assert.rejects(s3Store("s3://no-such-bucket", { endpoint }).get("config"), { code: "BUCKET_NOT_FOUND" });
    const secret = process.env.AWS_SECRET_ACCESS_KEY;
    context.after(() => Object.assign(process.env, { AWS_SECRET_ACCESS_KEY: secret }));
    process.env.AWS_SECRET_ACCESS_KEY = "another one";
    await assert.rejects(s3Store(`s3://${bucket}`, { endpoint }).get("config"), { code: "STORE_DENIED" });
  });
});
