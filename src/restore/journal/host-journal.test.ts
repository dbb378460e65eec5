import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { afterEach, beforeEach, describe, it } from "node:test";
import { FakeServer, second, streamInfo, timedOut } from "../../../test/support/swap-model/fake-server.ts";
import { HostJournal } from "./host-journal.ts";
import { formatNote, type PendingRestore, parseNote } from "./pending/pending-restore.ts";
import { PendingRestores } from "./pending/pending-restores.ts";
import type { SavedStream } from "./safety/saved-stream.ts";
import type { BegunSwap } from "./swap-journal.ts";

let directory = "";
let registry = "";
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "relight-journal-"));
  registry = join(directory, "registry");
});
afterEach(() => rmSync(directory, { recursive: true }));

const instead = { backup: "backup", lastSequence: 20, streamLastSequence: 20, lastTime: second(30) };
const merge: BegunSwap = { config: { name: "S" }, backups: [] };
const replacement: BegunSwap = { ...merge, instead };
const open = async (server = new FakeServer()) => new HostJournal(await PendingRestores.open(server.api, { registry }));
const noteFiles = () => readdirSync(registry).map((file) => join(registry, file));
const readNote = (file: string) => parseNote(readFileSync(file, "utf8")) as PendingRestore;
const notedBackups = () =>
  noteFiles()
    .map((file) => basename(readNote(file).before?.backup ?? ""))
    .sort();

function saved(name: string, createdAt = 100): SavedStream {
  const place = { directory: join(directory, name) };
  mkdirSync(place.directory, { recursive: true });
  return {
    place,
    created: second(createdAt),
    messages: 5,
    lastSequence: 5,
    streamLastSequence: 5,
    lastTime: second(105),
  } as SavedStream;
}

describe("the journal on a host", () => {
  it("notes every safety backup of a merge", async () => {
    const journal = await open();
    for (const backup of [saved("a"), saved("a"), saved("b"), saved("rival", 900)])
      await journal.noteSaved(merge, backup);
    await journal.close();
    assert.deepEqual(notedBackups(), ["a", "b", "rival"]);
  });

  it("points a replacement's note to the last backup of the original stream, also in a later run", async () => {
    const journal = await open();
    for (const backup of [saved("a"), saved("b"), saved("rival", 900)]) await journal.noteSaved(replacement, backup);
    await (await open()).noteSaved(replacement, saved("partial", 950));
    assert.deepEqual(notedBackups(), ["b", "b"]);
  });

  it("fails and keeps the previous note if a new one cannot be written", async () => {
    const journal = await open();
    await journal.noteSaved(replacement, saved("a"));
    const place = { directory: join(noteFiles()[0] ?? "", "b") };
    await assert.rejects(journal.noteSaved(replacement, { ...saved("b"), place }), { code: "FILE_SYSTEM" });
    assert.deepEqual(notedBackups(), ["a"]);
  });

  it("withdraws only its own notes, and ends only those of the restored stream", async () => {
    const earlier = await open();
    await earlier.noteSaved(merge, saved("earlier"));
    await earlier.noteSaved({ ...merge, config: { name: "S2" } }, saved("other"));
    const journal = await open();
    await journal.noteSaved(merge, saved("own"));
    assert.deepEqual([await journal.hasNews("S"), await earlier.hasNews("S2")], [false, false]);
    assert.deepEqual([await earlier.hasNews("S"), await earlier.hasNews("S")], [true, false]);
    await journal.withdraw("S");
    assert.deepEqual(notedBackups(), ["earlier", "other"]);
    await journal.end("S");
    assert.deepEqual(notedBackups(), ["other"]);
    assert.deepEqual([await earlier.hasNews("S"), await earlier.hasNews("S")], [true, false]);
  });
});

describe("the note of an earlier run", () => {
  const restored = streamInfo({}, 20, 10);
  const withStream = (info = restored) => new FakeServer().put(info);
  const passed = streamInfo({ retention: "workqueue" }, 30, 900);
  const drained = { ...passed, created: second(900), state: { ...passed.state, messages: 0, first_seq: 31 } };
  const elsewhere = { pid: -1, host: "other" };
  const cases: Record<string, readonly [FakeServer, object, string]> = {
    "the backup is restored": [withStream(), {}, "removed"],
    "the original stream is there": [withStream(streamInfo()), {}, "removed"],
    "its run on another host is over a day old": [withStream(), { process: elsewhere, since: second(0) }, "removed"],
    "its run may be alive": [withStream(), { process: elsewhere }, "ignored"],
    "it is for another account": [withStream(), { account: "APP2" }, "ignored"],
    "it is for another server": [withStream(), { server: { name: "n2", api: "$JS.API" } }, "ignored"],
    "it is for another domain": [withStream(), { server: { name: "n1", api: "$JS.hub.API" } }, "ignored"],
    "the stream does not respond": [withStream().fail("STREAM.INFO.S", timedOut()), {}, "ignored"],
    "the stream is gone": [new FakeServer(), {}, "missing"],
    "its safety backup is not mounted": [
      new FakeServer(),
      { note: "no-such-note", before: { backup: "no-such-backup" } },
      "missing",
    ],
    "the stream lacks a message": [withStream(streamInfo({}, 19, 10)), {}, "half-made"],
    "the stream has other messages": [withStream(streamInfo({}, 20, 900)), {}, "half-made"],
    "a queue has passed the backup's last sequence": [withStream(drained), {}, "unverified"],
    "that queue follows an empty backup": [withStream(drained), { after: { ...instead, lastSequence: 0 } }, "removed"],
    "the stream is blocked": [withStream(streamInfo({ subjects: ["_RELIGHT.BLOCKED.s"] })), {}, "half-made"],
    "it is for a merge": [withStream(), { merge: {} }, "half-made"],
  };
  for (const [name, [server, change, expected]] of Object.entries(cases)) {
    it(`counts as ${expected} if ${name}`, async () => {
      await (await open()).noteSaved(replacement, saved("a"));
      for (const file of noteFiles()) writeFileSync(file, formatNote({ ...readNote(file), ...change }));
      const { found } = await PendingRestores.open(server.api, { registry });
      assert.equal(noteFiles().length === 0 ? "removed" : (found[0]?.state ?? "ignored"), expected);
    });
  }
});
