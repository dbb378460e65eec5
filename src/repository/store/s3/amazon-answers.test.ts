import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { inTemporaryDirectory } from "../../../../test/support/temporary-directory.ts";
import { SleeplessClock } from "../../../../test/support/test-clock.ts";
import { s3Error, UnrulyS3 } from "../../../../test/support/unruly-s3.ts";
import { thawObjects } from "../../verify/archived-objects.ts";
import { limitedStore } from "../limited-store.ts";
import type { RemoteStore } from "../remote/remote-store.ts";
import type { RenewedLocks, Store } from "../store.ts";
import { emptiedHint, storeAsOf } from "../store-as-of.ts";
import { md5Of } from "./s3-client.ts";
import { s3Store } from "./s3-store.ts";

const dayMs = 24 * 3_600_000;
const open = ({ bucket, endpoint }: UnrulyS3): RemoteStore =>
  s3Store(`s3://${bucket}`, { endpoint, clock: new SleeplessClock() });
const packName = (number: number): string => `packs/${String(number).padStart(32, "0")}`;
const pack = packName(0);
const text = async (store: Store, name: string): Promise<string> => Buffer.from(await store.get(name)).toString();

/** Puts a version over an object, as another program would. */
async function overwrite({ endpoint, bucket }: UnrulyS3, key: string, body: string): Promise<void> {
  const answer = await fetch(`${endpoint}/${bucket}/${key}`, {
    method: "PUT",
    body,
    headers: { "content-md5": md5Of(body) },
  });
  assert.equal(answer.status, 200);
}

describe("an S3 store with Amazon's answers", () => {
  it("writes and locks in a bucket that demands a checksum and knows only MD5", async () => {
    await using server = await UnrulyS3.start();
    Object.assign(server.amazon, { lockedDays: 1, rejectsNewerChecksums: true });
    const store = open(server);
    await store.put(pack, Buffer.from("plain"));
    await limitedStore(store, { upload: 1e9 }).put(packName(1), Buffer.from("paced"));
    const later = new Date(Date.now() + dayMs);
    assert.deepEqual(await store.renewLocks(() => true, later), { renewed: 2 });
    for (const { lockedUntil } of server.objects.values()) assert.ok(Number(lockedUntil) > +later + dayMs - 1_000);
    assert.equal((await fetch(`${server.endpoint}/backups/other`, { method: "PUT", body: "x" })).status, 400);
  });

  it("says what is wrong with an endpoint that lacks its scheme, or ends with the bucket", async () => {
    await using server = await UnrulyS3.start();
    for (const endpoint of [new URL(server.endpoint).host, "localhost:9000", "minio.example.com"])
      assert.throws(() => s3Store("s3://backups", { endpoint }), { code: "USAGE", hint: /https:\/\/ or http:/ });
    const store = s3Store("s3://backups", { endpoint: `${server.endpoint}/backups` });
    await assert.rejects(store.list(""), { code: "STORE_FAILED", hint: /ends with the bucket name/ });
  });

  it("soon gives up on lifecycle rules that the server always fails to show", async () => {
    await using server = await UnrulyS3.start();
    const clock = new SleeplessClock();
    const store = s3Store("s3://backups", { endpoint: server.endpoint, clock });
    await store.put(pack, Buffer.from("x"));
    server.fault = ({ query }) => (query.has("lifecycle") ? s3Error(500, "InternalError") : undefined);
    await assert.rejects(store.rules(), { code: "STORE_FAILED" });
    const attempts = server.requests.filter(({ query }) => query.has("lifecycle")).length;
    assert.ok(attempts > 1 && attempts < 12, `${attempts} attempts`);
  });

  it("takes no list for complete that is truncated and has no token", async () => {
    await using server = await UnrulyS3.start();
    for (const number of [1, 2, 3]) await open(server).put(packName(number), Buffer.from("x"));
    [server.amazon.pageSize, server.omitsTokens] = [2, true];
    await assert.rejects(open(server).list("packs/"), /truncated listing/);
  });

  it("locks an object from before the bucket's versions, on a server that cannot name its version", async () => {
    await using server = await UnrulyS3.start();
    await open(server).put(pack, Buffer.from("old"));
    server.amazon.lockedDays = 1;
    server.fault = ({ query }) => (query.get("versionId") === "null" ? s3Error(404, "NoSuchVersion") : undefined);
    assert.deepEqual(await open(server).renewLocks(() => true, new Date(Date.now() + dayMs)), { renewed: 1 });
    assert.ok(Number(server.objects.get(pack)?.lockedUntil) > Date.now() + dayMs);
  });

  for (const [before, after] of [
    ["GOVERNANCE", "COMPLIANCE"],
    ["COMPLIANCE", "GOVERNANCE"],
  ] as const) {
    it(`renews each lock in its own mode after the default has changed from ${before} to ${after}`, async () => {
      await using server = await UnrulyS3.start();
      Object.assign(server.amazon, { lockedDays: 1, lockMode: before });
      await open(server).put(pack, Buffer.from("old"));
      server.amazon.lockMode = after;
      await open(server).put("config", Buffer.from("new"));
      const renew = (days: number): Promise<RenewedLocks> =>
        open(server).renewLocks(() => true, new Date(Date.now() + days * dayMs));
      assert.deepEqual(await renew(1), { renewed: 2 });
      assert.equal(server.objects.get(pack)?.lockMode, before);
      assert.ok(Number(server.objects.get(pack)?.lockedUntil) > Date.now() + dayMs);
      // Without the old mode, the other objects are still renewed.
      server.amazon.denied.add("s3:GetObjectRetention");
      const failure = { code: "LOCKS_NOT_RENEWED", hint: /s3:GetObjectRetention/, context: { renewed: 1 } };
      await assert.rejects(renew(2), failure);
    });
  }

  it("names the permission that it lacks to renew locks, and fails only if locks are left to end", async () => {
    await using server = await UnrulyS3.start();
    const renew = (...denied: readonly string[]): Promise<RenewedLocks> => {
      server.amazon.denied.clear();
      for (const permission of denied) server.amazon.denied.add(permission);
      return open(server).renewLocks(() => true, new Date(Date.now() + dayMs));
    };
    const ask = "s3:GetBucketObjectLockConfiguration";
    await open(server).put("config", Buffer.from("no versions"));
    assert.deepEqual(await renew(ask), { renewed: 0 });
    server.amazon.isVersioned = true;
    await open(server).put(pack, Buffer.from("no lock"));
    assert.match((await renew(ask, "s3:GetObjectRetention")).warning ?? "", new RegExp(ask));
    server.amazon.lockedDays = 1;
    for (const denied of [[ask], [ask, "s3:GetObjectRetention"], ["s3:PutObjectRetention"]]) {
      await assert.rejects(renew(...denied), { code: "LOCKS_NOT_RENEWED", hint: new RegExp(denied[0] as string) });
    }
    const { renewed, warning = "" } = await renew("s3:ListBucketVersions");
    assert.deepEqual([renewed, warning.includes("s3:ListBucketVersions")], [2, true]);
    // Other servers take a write without a checksum, so only the object shows the lock.
    server.amazon.lockedDays = undefined;
    await assert.rejects(renew(ask), { code: "LOCKS_NOT_RENEWED" });
  });

  it("RP-35 reads and locks the original, whatever is on top of it", async () => {
    await using server = await UnrulyS3.start();
    server.amazon.lockedDays = 1;
    const store = open(server);
    await store.put(pack, Buffer.from("the original"));
    assert.equal(await text(store, pack), "the original");
    // More versions than a page has.
    for (let count = 0; count < 25; count++) await overwrite(server, pack, `no ${count}`);
    assert.equal(await text(store, pack), "the original");
    assert.equal(Buffer.from(await store.get(pack, { offset: 8, length: 4 })).toString(), "inal");
    await store.delete(pack);
    await overwrite(server, pack, "after a deletion");
    Object.assign(server.objects.get(pack) ?? {}, { storageClass: "DEEP_ARCHIVE" });
    assert.equal(await text(store, pack), "the original");
    const later = new Date(Date.now() + dayMs);
    await open(server).renewLocks(() => true, later);
    const renewed = server.amazon.versions
      .get(pack)
      ?.filter(({ lockedUntil }) => Number(lockedUntil) > +later + dayMs / 2);
    assert.deepEqual(
      renewed?.map(({ bytes }) => bytes.toString()),
      ["the original"],
    );
  });

  it("does not download a large version that is on top of the original", async () => {
    await using server = await UnrulyS3.start();
    server.amazon.isVersioned = true;
    const store = open(server);
    await store.put(pack, Buffer.from("the original"));
    await overwrite(server, pack, "x".repeat(8 << 20));
    let downloaded = 0;
    const pace = async (bytes: number): Promise<void> => {
      downloaded += bytes;
      await sleep(50);
    };
    assert.equal(Buffer.from(await store.get(pack, undefined, pace)).toString(), "the original");
    assert.ok(downloaded < 8 << 20, `${downloaded} bytes`);
  });

  it("RP-36 shows an emptied bucket as it was, at the time that its hint names, and changes nothing", async () => {
    await using server = await UnrulyS3.start();
    const store = open(server);
    await assert.rejects(storeAsOf(store, new Date()).list(""), { code: "USAGE" });
    server.amazon.isVersioned = true;
    let seconds = 0;
    const at = (second: number): Date => new Date(Date.UTC(2026, 0, 1, 0, 0, second));
    server.clock = () => at(seconds);
    const names = ["config", pack, "snapshots/20260101T000002.000Z-00000000"];
    for (const [index, name] of names.entries()) {
      seconds = index;
      await store.put(name, Buffer.from(name));
    }
    // Within the second of the last write.
    for (const name of names) await store.delete(name);
    assert.match((await emptiedHint(store, "config")) ?? "", /--as-of 2026-01-01T00:00:02.000Z$/);
    const listed = async (second: number): Promise<readonly string[]> =>
      (await storeAsOf(store, at(second)).list("")).map(({ name }) => name);
    assert.deepEqual([await listed(1), await listed(2), await listed(3)], [names.slice(0, 2), names, []]);
    const earlier = storeAsOf(store, at(2));
    assert.equal(await text(earlier, pack), pack);
    await assert.rejects(earlier.put("keys/1", new Uint8Array(1)), { code: "STORE_DENIED" });
    await assert.rejects(earlier.delete(pack), { code: "STORE_DENIED" });
  });

  it("tells archived objects from readable ones, and thaws each in the way of its tier", async () => {
    await using server = await UnrulyS3.start();
    const store = open(server);
    const tiers = [
      { storageClass: "GLACIER" },
      { storageClass: "DEEP_ARCHIVE" },
      { storageClass: "INTELLIGENT_TIERING", accessTier: "ARCHIVE_ACCESS" },
      { storageClass: "INTELLIGENT_TIERING" },
      { storageClass: "GLACIER_IR" },
    ];
    for (const [index, tier] of tiers.entries()) {
      await store.put(packName(index), Buffer.from("cold"));
      Object.assign(server.objects.get(packName(index)) ?? {}, tier);
    }
    const read = (): Promise<readonly string[]> =>
      Promise.all(tiers.map((_, index) => text(store, packName(index)).catch(({ code }) => code)));
    const thaw = async (): Promise<readonly number[]> =>
      Object.values(await thawObjects(store, { days: 1 })).map(({ objects }) => objects);
    assert.deepEqual(await read(), [...Array(3).fill("OBJECT_ARCHIVED"), "cold", "cold"]);
    assert.deepEqual(
      [await thaw(), await thaw()],
      [
        [3, 0, 1],
        [0, 3, 1],
      ],
    );
    server.amazon.finishThaws();
    assert.deepEqual([await thaw(), await read()], [[0, 0, 4], Array(5).fill("cold")]);
  });

  it("outlasts an expired token, and reads a renewed credentials file and the profile's region", async () => {
    await using server = await UnrulyS3.start();
    await inTemporaryDirectory(async (directory) => {
      const file = join(directory, "credentials");
      const write = (id: string): void =>
        writeFileSync(file, `[dr]\naws_access_key_id=${id}\naws_secret_access_key=secret\nregion=eu-north-1\n`);
      process.env.AWS_SHARED_CREDENTIALS_FILE = file;
      write("old");
      const store = s3Store("s3://backups", { endpoint: server.endpoint, profile: "dr", clock: new SleeplessClock() });
      await store.now();
      let refusals = 0;
      server.fault = ({ headers }) => {
        if (!headers.authorization?.includes("Credential=old/")) return undefined;
        // The file is renewed late.
        if (++refusals === 3) write("new");
        return s3Error(400, "ExpiredToken");
      };
      await store.put("config", Buffer.from("here"));
      assert.match(server.requests.at(-1)?.headers.authorization ?? "", /Credential=new\/\d+\/eu-north-1\//);
      // The answer to a HEAD has no body that would say why it is refused.
      server.fault = ({ method, headers }) => {
        if (method === "PUT" || !headers.authorization?.includes("Credential=new/")) return undefined;
        write("newest");
        return s3Error(400, "ExpiredToken");
      };
      await store.now();
      server.fault = () => s3Error(400, "ExpiredToken");
      await assert.rejects(
        s3Store("s3://backups", { endpoint: server.endpoint, clock: new SleeplessClock() }).list(""),
        {
          code: "STORE_DENIED",
          message: /expired/,
        },
      );
    });
  });
});
