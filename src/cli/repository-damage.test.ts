import assert from "node:assert/strict";
import { cp, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, it } from "node:test";
import { checkedJson } from "../../test/support/checked-json.ts";
import { readStream } from "../../test/support/read-stream.ts";
import { runRelight } from "../../test/support/relight-process.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";

const schemaOf = (command: string | undefined): string => (command === "restore" ? "stream-restore" : "repository");

async function flip({ store }: RepositoryStory, object: string, at: number): Promise<void> {
  const path = join(store.address, object);
  const bytes = await readFile(path);
  bytes[at] = (bytes[at] as number) ^ 1;
  await writeFile(path, bytes);
}

describe("commands on a damaged repository", () => {
  it("RP-32: a damaged snapshot stops no backup, replaces no good one, and can be deleted", async () => {
    await using story = await RepositoryStory.start("2.15", { encrypted: false });
    const relight = checkedJson(story.server.directory, schemaOf);
    const place = ["-r", story.store.address];
    await story.server.fill("ORDERS", 1);
    const { id: good } = (await story.backUp()).snapshot;
    const { id } = (await story.backUp()).snapshot;
    await flip(story, `snapshots/${id}`, 60);
    await assert.rejects(story.restored({}), { code: "REPOSITORY_DAMAGED", hint: new RegExp(`relight forget ${id}`) });
    assert.deepEqual((await relight(13, "snapshots", ...place)).damaged, [id]);
    const found = await runRelight(story.server.directory, ["find", "--limit", "1", "--json", ...place]);
    assert.deepEqual([found.code, JSON.parse(found.stdout).snapshots.last], [13, good]);
    assert.match(found.stderr, /is damaged and was skipped/);
    assert.deepEqual((await relight(0, "forget", "--keep-last", "1", ...place)).snapshots, [
      { id: good, kept: true, reasons: ["last"] },
      { id, kept: true, reasons: ["damaged"] },
    ]);
    await story.publish("ORDERS", 1);
    await story.backUp();
    assert.equal((await story.restored({})).messages.length, 65);
    await relight(13, "prune", ...place);
    await relight(0, "forget", id, ...place);
    await relight(0, "prune", ...place);
  });

  it("RP-33: a damaged stream does not stop the restore of others, and --salvage restores the rest of it", async () => {
    await using story = await RepositoryStory.start("2.15", { encrypted: false });
    const { api } = story.server.session;
    const relight = checkedJson(story.server.directory, schemaOf);
    const both = ["-r", story.store.address, "-s", story.server.server.url];
    await story.server.fill("BAD", 8);
    await story.server.fill("GOOD", 1);
    const [entry = assert.fail()] = (await story.backUp()).snapshot.streams;
    const [, { pack, offset, first, last, messages } = assert.fail()] = (
      await story.repository.readRecord(entry.record)
    ).segments;
    await flip(story, `packs/${pack}`, offset);
    for (const name of ["BAD", "GOOD"]) await api.deleteStream(name);
    assert.match(
      JSON.stringify(await relight(3, "restore", "latest", ...both)),
      new RegExp(`messages ${first} to ${last}`),
    );
    assert.deepEqual(await api.streamNames(), ["GOOD"]);
    const { lost } = await relight(3, "restore", "latest", "BAD", "--salvage", ...both);
    assert.deepEqual(lost, [
      { stream: "BAD", first, last, messages, text: `packs/${pack} is damaged at byte ${offset}` },
    ]);
    assert.equal((await api.streamInfo("BAD")).state.messages, 512 - messages);

    const status = async (): Promise<string> =>
      (await runRelight(story.server.directory, ["status", "-r", story.store.address])).stdout;
    const afterSalvage = await status();
    const locations = ["-r", story.store.address, "-s", story.server.server.url];
    const nextBackup = (await runRelight(story.server.directory, ["backup", "BAD", ...locations])).stdout;
    const listing = (await runRelight(story.server.directory, ["undo", ...locations])).stdout;
    const planUndo = () => runRelight(story.server.directory, ["undo", "BAD", "--dry-run", ...locations]);
    const undone = await planUndo();
    assert.equal(undone.code, 13);
    assert.doesNotMatch(undone.stdout, /will be restored/);
    assert.match(undone.stderr, /already salvaged.*copy of the repository.*relight release \S*BAD/s);
    assert.equal((await api.streamInfo("BAD")).state.messages, 512 - messages);
    for (const output of [afterSalvage, nextBackup, listing, await status()]) {
      assert.doesNotMatch(output, /relight undo/);
      assert.match(output, /intact copy of the repository.*relight release \S*BAD/s);
    }
    // A second flip repairs the pack, as if it had been fetched from a copy.
    await flip(story, `packs/${pack}`, offset);
    assert.equal((await planUndo()).code, 0);
    await relight(0, "release", "BAD", "-r", story.store.address);
    assert.doesNotMatch(await status(), /relight release/);
  });

  it("the backup after a salvage and a merge from an intact copy does not reuse the damaged pack", async () => {
    await using story = await RepositoryStory.start("2.15", { encrypted: false });
    const { directory, server, session } = story.server;
    const relight = checkedJson(directory, schemaOf);
    const copy = story.server.path("copy");
    await story.server.fill("BAD", 8);
    const [entry = assert.fail()] = (await story.backUp()).snapshot.streams;
    const original = await readStream(story.server.nc, "BAD");
    await cp(story.store.address, copy, { recursive: true });
    const [, { pack, offset } = assert.fail()] = (await story.repository.readRecord(entry.record)).segments;
    await flip(story, `packs/${pack}`, offset);
    const locations = ["-r", story.store.address, "-s", server.url];

    await session.api.deleteStream("BAD");
    await relight(3, "restore", "latest", "--salvage", ...locations);
    await relight(0, "restore", "latest", "--if-exists", "merge", "--yes", "-r", copy, "-s", server.url);
    await relight(0, "backup", ...locations);
    await relight(0, "release", "BAD", "-r", story.store.address);

    await session.api.deleteStream("BAD");
    await relight(0, "restore", "latest", ...locations);
    assert.deepEqual((await readStream(story.server.nc, "BAD")).messages, original.messages);
  });

  it("RP-37: the advice of verify ends the alarm and keeps every snapshot, and new damage alarms again", async () => {
    await using story = await RepositoryStory.start("2.15", { encrypted: false });
    const { directory } = story.server;
    const relight = checkedJson(directory, schemaOf);
    const place = ["-r", story.store.address];
    const status = async (): Promise<string> => (await runRelight(directory, ["status", ...place])).stdout;
    await story.server.fill("BAD", 8);
    await story.server.fill("GOOD", 1);
    const {
      id,
      streams: [entry = assert.fail()],
    } = (await story.backUp()).snapshot;
    const [one = assert.fail(), other = assert.fail()] = (await story.repository.readRecord(entry.record)).segments;
    assert.equal(one.pack, other.pack);
    await story.publish("GOOD", 1);
    await story.backUp();
    const before = await story.repository.snapshots();
    await flip(story, `packs/${one.pack}`, one.offset);

    const { stdout } = await runRelight(directory, ["verify", "--read-data", ...place]);
    const commands = [...stdout.matchAll(/^ +relight (.*)$/gm)].map(([, words = ""]) => words.split(" "));
    assert.equal(commands.length, 1);
    assert.deepEqual((await relight(0, ...(commands[0] ?? []))).damages, []);
    assert.deepEqual(await story.repository.snapshots(), before);
    assert.match(await status(), /BAD may not be restorable/, "the last backup still needs the pack");
    await story.backUp(await story.open());
    assert.doesNotMatch(await status(), /damaged/);
    await relight(0, "verify", "--read-data", ...place);
    await relight(0, "export-dir", id, join(directory, "good"), "GOOD", ...place);
    await relight(0, "init", "-r", join(directory, "copy"), "--no-encryption");
    assert.equal((await relight(0, "copy", "--to", join(directory, "copy"), ...place)).left_out, 2);

    await flip(story, `packs/${other.pack}`, other.offset);
    await relight(13, "verify", "--accept-damage", ...place);
    assert.match(await status(), /older backups of \S*BAD are damaged/);
  });
});
