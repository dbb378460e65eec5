import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { describe, it } from "node:test";
import { BucketScene } from "../../../../test/support/memory-jetstream/bucket-scene.ts";
import { dropReply, precededBy, refuse } from "../../../../test/support/memory-jetstream/memory-jetstream.ts";
import { JetStreamApi } from "../../../jetstream/jetstream-api.ts";
import { ObjectChunks } from "./object-chunks.ts";
import { prepareKeys } from "./prepare-keys.ts";

class ObjectScene extends BucketScene {
  constructor() {
    super({ name: "OBJ_b", subjects: ["$O.b.C.>", "$O.b.M.>"], allow_rollup_hdrs: true, discard: "new" });
  }

  /** Stores one chunk for each letter of the content, which is also the nuid. */
  upload(content: string): void {
    for (const letter of content) this.stream.add(`$O.b.C.${content}`, letter);
  }

  describe(name: string, content: string, fields: object = {}): void {
    const digest = `SHA-256=${hash("sha256", content, "base64url")}=`;
    const meta = { name, bucket: "b", nuid: content, size: content.length, chunks: content.length, digest, ...fields };
    this.stream.add(metaSubject(name), JSON.stringify(meta), { "Nats-Rollup": "sub" });
  }

  put(name: string, content: string, fields?: object): void {
    this.upload(content);
    this.describe(name, content, fields);
  }

  get(name: string): string | undefined {
    const { nuid, deleted } = JSON.parse(String(this.stream.last(metaSubject(name))?.payload));
    return deleted ? undefined : this.#contentOf(`$O.b.C.${nuid}`);
  }

  /** The content under each nuid, whether or not an object refers to it. */
  get uploads(): string[] {
    const subjects = new Set(this.stream.messages.map(({ subject }) => subject));
    return [...subjects].flatMap((subject) => (subject.includes(".C.") ? this.#contentOf(subject) : [])).sort();
  }

  #contentOf(chunkSubject: string): string {
    return this.stream.messages.map(({ subject, payload }) => (subject === chunkSubject ? payload : "")).join("");
  }
}

const metaSubject = (name: string): string => `$O.b.M.${Buffer.from(name).toString("base64url")}`;
const chunkWrites = /^\$O\.b\.C\./;
const metaWrites = /^\$O\.b\.M\./;

/** The object "a" was "old" in the backup, and is "new" now. */
async function replacedObject(fieldsInBackup?: object) {
  const scene = new ObjectScene();
  scene.put("a", "old", fieldsInBackup);
  const to = await scene.checkpoint();
  scene.put("a", "new");
  scene.stream.purge("$O.b.C.old");
  return { scene, to };
}

describe("writing objects", () => {
  it("purges the chunks of reverted and deleted objects, but not a client's upload", async () => {
    const { scene, to } = await replacedObject();
    scene.put("b", "added");
    scene.upload("xrelight");
    assert.deepEqual(await scene.actions(), []);
    assert.deepEqual(await scene.execute(await scene.prepare({ to })), []);
    assert.deepEqual([scene.get("a"), scene.get("b"), scene.uploads], ["old", undefined, ["old", "xrelight"]]);
    await scene.execute(await scene.prepare({ to }));
    assert.equal(scene.get("a"), "old");
  });

  it("keeps chunks that a renamed object uses", async () => {
    for (const deleted of [false, true]) {
      const { scene, to } = await replacedObject();
      scene.describe("renamed", "new");
      scene.describe("a", "new", { deleted });
      await scene.execute(await scene.prepare({ to, keys: ["a"] }));
      assert.deepEqual([scene.get("a"), scene.get("renamed")], ["old", "new"]);
    }
  });

  it("rolls up only the metadata of the object that it writes, and restores purged empty objects", async () => {
    const scene = new ObjectScene();
    scene.put("a", "old");
    scene.put("empty", "");
    const to = await scene.checkpoint();
    scene.put("a", "new");
    scene.put("added", "x");
    scene.stream.purge(metaSubject("empty"));
    assert.deepEqual(await scene.execute(await scene.prepare({ to })), []);
    const metadata = scene.stream.messages.filter(({ subject }) => metaWrites.test(subject));
    const objects = metadata.map(({ payload }) => JSON.parse(payload.toString()));
    assert.deepEqual(
      objects.map(({ bucket, name }) => `${bucket}/${name}`),
      ["b/added", "b/a", "b/empty"],
    );
    assert.equal(objects[0].digest, "");
    assert.equal(
      String(metadata[2]?.headers),
      "NATS/1.0\r\nNats-Expected-Last-Subject-Sequence: 0\r\nNats-Rollup: sub\r\n\r\n",
    );
  });

  it("reports an object whose chunks have left its source since the plan", async () => {
    const scene = new ObjectScene();
    const mirror = scene.server.create({ name: "OBJ_copy", mirror: { name: "OBJ_b" } });
    await scene.checkpoint();
    scene.put("a", "old");
    const { messages, lastSequence, lastTime } = scene.stream;
    Object.assign(mirror, { messages, lastSequence, lastTime });
    scene.stream.purge();
    const prepared = await scene.prepare({ streams: [mirror.info()] });
    mirror.remove(2);
    assert.deepEqual([await scene.execute(prepared), scene.uploads], [["failed a"], []]);
  });

  it("never purges by a wildcard", async () => {
    const { server } = new ObjectScene();
    for (const nuid of [">", "*", "a.*", ""]) await new ObjectChunks(server.session.api, "OBJ_b").purge(nuid);
    assert.deepEqual(server.changes, []);
  });

  it("keeps the live object and removes its own chunks if a step fails", async () => {
    const { scene, to } = await replacedObject();
    const faults = [
      [chunkWrites, refuse, 1, "failed a"],
      [chunkWrites, () => ({ stream: "OBJ_b", seq: 1 }), 1, "failed a"],
      [metaWrites, refuse, 0, "failed a"],
      [metaWrites, precededBy(() => scene.describe("a", "new")), 0, "changed a"],
    ] as const;
    for (const [pattern, fault, skip, outcome] of faults) {
      scene.server.intercept(pattern, fault, { skip });
      assert.deepEqual(await scene.execute(await scene.prepare({ to })), [outcome]);
      assert.deepEqual([scene.get("a"), scene.uploads], ["new", ["new"]]);
    }
    scene.server.intercept(chunkWrites, dropReply, { skip: 2 });
    await assert.rejects(scene.execute(await scene.prepare({ to })), { code: "TIMEOUT" });
    assert.deepEqual(scene.uploads, ["new"]);
  });

  it("keeps the live object if the backed-up one is damaged", async () => {
    for (const fields of [{ size: 4 }, { digest: "SHA-256=AAAA" }, { chunks: 4 }, { chunks: 2 }]) {
      const { scene, to } = await replacedObject(fields);
      assert.deepEqual(await scene.actions({ to }), [fields.chunks ? "impossible a" : "change-back a"]);
      assert.deepEqual(await scene.execute(await scene.prepare({ to })), ["failed a"]);
      assert.deepEqual([scene.get("a"), scene.uploads], ["new", ["new"]]);
    }
  });

  it("keeps both versions while the outcome is unknown, and cleans up in the next run", async () => {
    const { scene, to } = await replacedObject();
    scene.server.intercept(metaWrites, dropReply, { times: 10_000 });
    await assert.rejects(scene.execute(await scene.prepare({ to })), { code: "TIMEOUT" });
    assert.deepEqual([scene.get("a"), scene.uploads], ["old", ["new", "old"]]);
    await scene.execute(await scene.prepare({ to }));
    assert.deepEqual(scene.uploads, ["old"]);
  });

  it("purges only orphans that both the plan and a read of the idle store show", async () => {
    const { scene } = await replacedObject();
    for (const content of ["relightA", "relightB", "relightC"]) scene.upload(content);
    const prepared = await scene.prepare();
    scene.describe("b", "relightB");
    scene.upload("relightD");
    scene.server.intercept(
      /MSG\.GET/,
      precededBy(() => scene.describe("c", "relightC")),
    );
    await scene.execute(prepared);
    assert.deepEqual(scene.server.changes, []);
    await scene.execute(prepared);
    assert.deepEqual(scene.uploads, ["new", "relightB", "relightC", "relightD"]);
  });

  it("repairs an object that has lost chunks", async () => {
    const scene = new ObjectScene();
    scene.put("a", "old");
    await scene.checkpoint();
    scene.stream.remove(1);
    await scene.execute(await scene.prepare());
    assert.deepEqual([scene.get("a"), scene.uploads], ["old", ["old"]]);
  });

  it("overwrites a rolled-back object, unless it was written since or the backup is foreign", async () => {
    const scene = new ObjectScene();
    scene.put("a", "1");
    const rolledBack = { messages: [...scene.stream.messages], lastSequence: 2 };
    scene.put("a", "2");
    scene.put("b", "3");
    await scene.checkpoint();
    Object.assign(scene.stream, rolledBack);
    scene.put("b", "4");
    assert.deepEqual(await scene.actions(), ["change-back a"]);
    assert.deepEqual(await scene.actions({ isForeign: true }), []);
  });

  it("is refused if a store of the same name in the local domain would get the writes", async () => {
    const { scene, to } = await replacedObject();
    const remote = new JetStreamApi(scene.server.session.api.connection, { domain: "hub" });
    const refusals = async () => (await prepareKeys(remote, "OBJ_b", { backups: scene.backups, to })).refusals;
    assert.deepEqual(await refusals(), []);
    scene.server.intercept(/^\$JS\.API\.STREAM\.INFO/, () => ({
      ...scene.stream.info(),
      created: "2020-01-01T00:00:00Z",
    }));
    assert.equal((await refusals())[0]?.code, "unwritable");
  });
});
