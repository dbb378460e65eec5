import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { RawBucket, RawObjectStore } from "../../test/support/bucket-clients.ts";
import { checkedJson } from "../../test/support/checked-json.ts";
import { inbox, restricted } from "../../test/support/documented-permissions.ts";
import { thisMoment } from "../../test/support/keys-story.ts";
import { openTestSession } from "../../test/support/open-test-session.ts";
import { readProjectFile } from "../../test/support/project-file.ts";
import { runRelight } from "../../test/support/relight-process.ts";
import { createStream, purgeStream } from "../../test/support/stream-setup.ts";
import { widens } from "../../test/support/tested-versions.ts";
import { LocalServer } from "../drill/servers/local-server.ts";
import type { Session } from "../jetstream/session.ts";
import type { RestoreResultJson } from "../results/restore-result-json.ts";

/** The subjects in the table of docs/design/permissions.md. None of them deletes or updates a stream. */
const documented = (/## Buckets and object stores[^#]*/.exec(readProjectFile("docs/design/permissions.md"))?.[0] ?? "")
  .split("\n")
  .filter((line) => line.startsWith("|"))
  .flatMap((line) => [...line.matchAll(/`(\$[^`]+)`/g)].map(([, subject = ""]) => subject));

describe("relight undo of buckets and object stores", () => {
  let server: LocalServer;
  let admin: Session;
  let repositories = 0;
  const login = (user: string): string => server.url.replace("//", `//${user}:x@`);

  before(async () => {
    const users = [{ user: "admin", password: "x" }, restricted("undoer", [...documented, "$SYS.REQ.USER.INFO"])];
    server = await LocalServer.start({ version: "2.15", accounts: [{ name: "APP", users }] });
    admin = await openTestSession(login("admin"));
  });
  after(async () => {
    await admin?.[Symbol.asyncDispose]();
    await server?.stop();
  });

  /** Runs commands with a new repository, in an empty account. */
  async function begin(user: string) {
    for (const name of await admin.api.streamNames()) await admin.api.deleteStream(name);
    const repository = ["-r", join(server.directory, `repository-${++repositories}`)];
    const flags = [...repository, "--server", login(user), "--inbox-prefix", inbox];
    await runRelight(server.directory, ["init", "--no-encryption", ...repository]);
    const run = async (code: number, ...words: readonly string[]): Promise<string> => {
      const ended = await runRelight(server.directory, [...words, ...flags]);
      assert.equal(ended.code, code, ended.stdout + ended.stderr);
      return ended.stdout + ended.stderr;
    };
    const json = async (code: number, ...words: readonly string[]): Promise<RestoreResultJson> => {
      const { streams } = await checkedJson(server.directory, () => "undo")(code, ...words, ...flags);
      return (streams as RestoreResultJson[])[0] ?? assert.fail();
    };
    return { run, json, nc: admin.api.connection };
  }

  it("KY-01, KY-03: takes keys back to a moment with the documented permissions, and a second run writes nothing", async () => {
    const { run, json, nc } = await begin("undoer");
    const kv = await RawBucket.create(nc, "conf", { max_msgs_per_subject: 2 });
    await kv.putAll({ "db.host": "backed up", "db.port": "1", other: "old" });
    await run(0, "backup");
    await kv.put("db.host", "only in the history");
    const undo = ["undo", "KV_conf", "--at", (await thisMoment()).toISOString(), "--key", "db.*"];
    await kv.putAll({ "db.host": "bad", "db.new": "bad", other: "new" });
    await kv.delete("db.port");
    const asking = await run(0, "undo", "KV_conf");
    assert.match(asking, /overwritten or deleted keys, pass --at/);
    assert.doesNotMatch(asking, /--at \d/);
    assert.match(
      await run(2, ...undo),
      /be reverted:\n +Key .*\n +db\.host +20.*be restored:\n.*db\.port +20.*be deleted \(.*db\.new +20[^\n]*\n/s,
    );

    const result = await json(0, ...undo, "--yes");
    assert.ok(result.status === "restored" && result.safety_snapshot);
    assert.deepEqual(result.keys, { changedBack: 1, broughtBack: 1, deleted: 1, left: [] });
    const to = Date.parse(result.plan.keys?.to ?? "");
    assert.deepEqual(
      result.plan.keys?.keys.map(({ changedAt = "" }) => Date.parse(changedAt) >= to),
      [true, true, true],
    );
    const undone = { "db.host": "only in the history", "db.port": "1", other: "new" };
    assert.deepEqual(await kv.values(), undone);
    const last = await kv.lastSequence();
    assert.match(await run(0, ...undo), /no changes/);
    assert.equal(await kv.lastSequence(), last);

    // The next accident must not bring back what was undone.
    await purgeStream(nc, kv.stream);
    assert.match(await run(3, "undo", "KV_conf", "--yes"), /3 earlier revisions are only in the backup/);
    assert.deepEqual(await kv.values(), undone);
    await run(0, "backup");
  });

  it("exits with 3 and names a key that cannot be written", widens, async () => {
    const { run, json, nc } = await begin("undoer");
    const kv = await RawBucket.create(nc, "conf");
    await kv.putAll({ small: "1", large: "x".repeat(500) });
    await run(0, "backup");
    await purgeStream(nc, kv.stream);
    await kv.update({ max_msg_size: 200 });
    const result = await json(3, "undo", "KV_conf", "--yes");
    assert.deepEqual("keys" in result && result.keys?.left.map(({ key }) => key), ["large"]);
    assert.match(await run(3, "undo", "KV_conf", "--yes"), /cannot be restored:\n +large .*max_msg_size/);
    assert.deepEqual(await kv.values(), { small: "1" });
  });

  it("takes objects back with the documented permissions", async () => {
    const { run, nc } = await begin("undoer");
    const store = await RawObjectStore.create(nc, "files");
    await store.put("a/b.txt", "the old content");
    await run(0, "backup");
    const to = (await thisMoment()).toISOString();
    await store.put("a/b.txt", "bad");
    await run(0, "undo", "OBJ_files", "--at", to, "--key", "a/*", "--yes");
    assert.deepEqual([await store.contents(), await store.orphans()], [{ "a/b.txt": "the old content" }, []]);
    await run(0, "backup");
  });

  it(
    "merges a bucket that was created again beside a stream, and restores some objects of a store that is gone",
    widens,
    async () => {
      const { run, nc } = await begin("admin");
      const kv = await RawBucket.create(nc, "conf");
      const store = await RawObjectStore.create(nc, "files");
      await createStream(nc, { name: "KV_plain", subjects: ["plain"] });
      await kv.publish("plain", "old");
      await kv.putAll({ a: "old", b: "old" });
      for (const name of ["a.txt", "b.pdf"]) await store.put(name, `old ${name}`);
      await run(0, "backup");
      for (const { stream } of [kv, store]) await admin.api.deleteStream(stream);
      await purgeStream(nc, "KV_plain");
      await (await RawBucket.create(nc, "conf")).put("b", "new");
      const { created } = await admin.api.streamInfo(kv.stream);
      assert.match(await run(2, "undo", "KV_plain", "--key", "a"), /neither a KV bucket/);
      await run(0, "undo", "OBJ_files", "--key", "*.pdf");
      assert.deepEqual([await store.contents(), await store.orphans()], [{ "b.pdf": "old b.pdf" }, []]);

      assert.match(await run(0, "restore", "latest", "--if-exists", "merge", "--yes"), /Done in .* stream "KV_plain"/);
      assert.deepEqual(await kv.values(), { a: "old", b: "new" });
      assert.deepEqual(Object.keys(await store.contents()).sort(), ["a.txt", "b.pdf"]);
      assert.equal((await admin.api.streamInfo(kv.stream)).created, created);
      await run(0, "backup");
    },
  );
});
