import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { readFile, writeFile } from "node:fs/promises";
import { connect } from "node:net";
import { describe, it } from "node:test";
import { RawBucket, RawObjectStore } from "../../../../test/support/bucket-clients.ts";
import { eventually } from "../../../../test/support/eventually.ts";
import { actionsOf, bucketBackup, thisMoment } from "../../../../test/support/keys-story.ts";
import { NatsCli } from "../../../../test/support/nats-cli.ts";
import { openTestSession } from "../../../../test/support/open-test-session.ts";
import { publishAll } from "../../../../test/support/publish.ts";
import { StoryServer } from "../../../../test/support/story-server.ts";
import { purgeStream } from "../../../../test/support/stream-setup.ts";
import { LocalServer } from "../../../drill/servers/local-server.ts";
import { JetStreamApi } from "../../../jetstream/jetstream-api.ts";
import type { KeysOutcome } from "../../plan/keys-plan.ts";
import { executeKeys } from "./execute-keys.ts";
import { type KeysOptions, prepareKeys } from "./prepare-keys.ts";

const undo = async (api: JetStreamApi, stream: string, options: KeysOptions): Promise<KeysOutcome> =>
  await executeKeys(api, await prepareKeys(api, stream, options));

const fill = (kv: RawBucket, count: number, value: string): Promise<unknown> =>
  publishAll(
    kv.nc,
    Array.from({ length: count }, (_, index) => ({ subject: `${kv.prefix}k.${index}`, payload: `${value} ${index}` })),
  );

/** How many keys have the value that `fill` gave them. */
const countOf = (values: Readonly<Record<string, string>>, value: string): number =>
  Object.entries(values).filter(([key, has]) => has === `${value} ${key.slice("k.".length)}`).length;

for (const version of ["2.10", "2.15"]) {
  describe(`keys and objects on ${version}`, () => {
    it("gives the nats CLI its old values and objects", async () => {
      await using story = await StoryServer.start(version);
      const cli = await NatsCli.find(story.directory);
      const nats = (...args: readonly string[]): Promise<string> => cli.run(story.server.url, ...args);
      const content = randomBytes(3_000_000);
      await writeFile(story.path("old"), content);
      await writeFile(story.path("bad"), "bad");
      await nats("kv", "add", "conf");
      await nats("kv", "put", "conf", "db.host", "old");
      await nats("object", "add", "files");
      await nats("object", "put", "files", story.path("old"), "--name", "a/b.bin", "--no-progress");
      const keys = await bucketBackup(story.session, "KV_conf");
      const objects = await bucketBackup(story.session, "OBJ_files");
      const to = await thisMoment();
      await nats("kv", "put", "conf", "db.host", "bad");
      await nats("kv", "put", "conf", "db.new", "bad");
      for (const name of ["a/b.bin", "new"])
        await nats("object", "put", "files", story.path("bad"), "--name", name, "-f", "--no-progress");
      await undo(story.session.api, "KV_conf", { backups: [keys], to });
      await undo(story.session.api, "OBJ_files", { backups: [objects], to });
      assert.equal((await nats("kv", "get", "conf", "db.host", "--raw")).trim(), "old");
      assert.equal((await nats("kv", "ls", "conf")).trim(), "db.host");
      assert.equal((await nats("object", "ls", "files", "--names")).trim(), "a/b.bin");
      await nats("object", "get", "files", "a/b.bin", "-O", story.path("got"), "--no-progress");
      assert.ok(content.equals(await readFile(story.path("got"))));
    });

    it("changes 100,000 keys back, and overwrites no value of a writer that goes on", async (t) => {
      await using story = await StoryServer.start(version);
      const kv = await RawBucket.create(story.nc, "many");
      await fill(kv, 100_000, "old");
      const options = { backups: [await bucketBackup(story.session, kv.stream)], to: await thisMoment() };
      await fill(kv, 100_000, "bad");
      const began = performance.now();
      const prepared = await prepareKeys(story.session.api, kv.stream, options);
      const planned = performance.now();
      await using other = await openTestSession(story.server.url);
      const writer = new RawBucket(other.api.connection, kv.stream);
      const writing = (async () => {
        for (let index = 99_999; index >= 99_800; index--) await writer.put(`k.${index}`, `newer ${index}`);
      })();
      const { changedBack, left } = await executeKeys(story.session.api, prepared);
      t.diagnostic(`plan ${Math.round(planned - began)} ms, writes ${Math.round(performance.now() - planned)} ms`);
      await writing;
      const values = await kv.values();
      assert.deepEqual([countOf(values, "old"), countOf(values, "newer")], [99_800, 200]);
      assert.ok(left.length > 0 && changedBack + left.length === 100_000);
    });

    it("writes into another domain, and not into a bucket of the same name in its own", async () => {
      await using hub = await StoryServer.start(version, {
        domain: "hub",
        config: 'leafnodes { listen: "127.0.0.1:-1" }',
      });
      const address = await eventually(async () => {
        const log = await readFile(hub.server.logPath, "utf8");
        return /leafnode connections on (\S+)/.exec(log)?.[1] ?? assert.fail("the hub does not listen");
      });
      const config = `leafnodes { remotes: [{ url: "nats://${address}" }] }`;
      await using leaf = await LocalServer.start({ version, domain: "leaf", config });
      await using atLeaf = await openTestSession(leaf.url);
      const api = new JetStreamApi(atLeaf.api.connection, { domain: "hub" });
      const kv = await RawBucket.create(hub.nc, "conf");
      const store = await RawObjectStore.create(hub.nc, "files");
      const namesake = await RawBucket.create(api.connection, "conf");
      await kv.put("a", "old");
      await store.put("a", "the old content");
      const keys = await bucketBackup(hub.session, kv.stream);
      const objects = await bucketBackup(hub.session, store.stream);
      for (const { stream } of [kv, store]) await purgeStream(hub.nc, stream);
      await eventually(() => api.streamInfo(kv.stream));
      await undo(api, kv.stream, { backups: [keys] });
      await undo(api, store.stream, { backups: [objects] });
      assert.deepEqual([await kv.values(), await namesake.values()], [{ a: "old" }, {}]);
      assert.deepEqual(await store.contents(), { a: "the old content" });
      await purgeStream(hub.nc, store.stream);
      await RawObjectStore.create(api.connection, "files");
      await assert.rejects(undo(api, store.stream, { backups: [objects] }), { code: "RESTORE_REFUSED" });
    });

    it("does not make a bucket with a source copy anything again", async () => {
      await using story = await StoryServer.start(version);
      const origin = await RawBucket.create(story.nc, "origin");
      const sources = [{ name: origin.stream, subject_transforms: [{ src: "$KV.origin.>", dest: "$KV.copy.>" }] }];
      const copy = await RawBucket.create(story.nc, "copy", { sources });
      await origin.put("a", "old");
      await eventually(async () => assert.deepEqual(await copy.values(), { a: "old" }));
      const options = { backups: [await bucketBackup(story.session, copy.stream)], to: await thisMoment() };
      await origin.put("a", "bad");
      await eventually(async () => assert.deepEqual(await copy.values(), { a: "bad" }));
      await undo(story.session.api, copy.stream, options);
      assert.deepEqual([await copy.values(), await origin.values()], [{ a: "old" }, { a: "bad" }]);
      assert.doesNotMatch(String((await copy.entry("a"))?.headers), /Nats-Stream-Source/);
    });

    it("names a key that is not text, and writes the others", async () => {
      await using story = await StoryServer.start(version);
      const kv = await RawBucket.create(story.nc, "odd");
      const socket = connect(story.server.port, "127.0.0.1").resume();
      socket.end(Buffer.from('CONNECT {"verbose":false}\r\nPUB $KV.odd.a\xff 1\r\nx\r\n', "latin1"));
      await once(socket, "close");
      await eventually(async () => assert.equal(await kv.lastSequence(), 1));
      await kv.put("b\x1b", "x");
      const backups = [await bucketBackup(story.session, kv.stream)];
      await purgeStream(story.nc, kv.stream);
      const { left } = await undo(story.session.api, kv.stream, { backups });
      assert.deepEqual([left.map(({ key }) => key), await kv.values()], [["a\udcff"], { "b\x1b": "x" }]);
    });
  });
}

it("gives a key the rest of its TTL, and takes a limit marker for a deletion", async () => {
  await using story = await StoryServer.start("2.15");
  const { api } = story.session;
  const kv = await RawBucket.create(story.nc, "ttl", { allow_msg_ttl: true, subject_delete_marker_ttl: 3_600e9 });
  for (const [key, ttl] of Object.entries({ long: "1h", never: "never", short: "5s" }))
    await kv.put(key, "old", { "Nats-TTL": ttl });
  const backups = [await bucketBackup(story.session, kv.stream)];
  await eventually(async () => assert.match(String((await kv.entry("short"))?.headers), /Nats-Marker-Reason/));
  assert.deepEqual((await prepareKeys(api, kv.stream, { backups, to: await thisMoment() })).plan.keys, []);
  await purgeStream(story.nc, kv.stream);
  const prepared = await prepareKeys(api, kv.stream, { backups });
  assert.deepEqual(actionsOf(prepared.plan), { long: "bring-back", never: "bring-back", short: "expired" });
  await executeKeys(api, prepared);
  assert.match(String((await kv.entry("long"))?.headers), /Nats-TTL: 3[0-5]\d\ds/);
  assert.match(String((await kv.entry("never"))?.headers), /Nats-TTL: never/);
});
