import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { damaged, entryOf, hourMs, hoursAgo, PlainCatalogue, start } from "../../../test/support/plain-catalogue.ts";
import { RelightError } from "../../errors.ts";
import { duePacks, pendingMs, readPruneNotes, writePruneNote } from "../runs/prune-notes.ts";
import type { SnapshotName } from "../snapshots/catalogue.ts";
import { type StreamEntry, snapshotId } from "../snapshots/snapshot.ts";
import { type PruneOptions, pruneRepository, pruneSites } from "./prune.ts";
import { noteUnwanted, readUnwanted } from "./unwanted.ts";

const dayMs = 24 * hourMs;
const pending = "snapshots/pending-0000000000000001";
const none = { packs: 0, bytes: 0 };

/** The packs are a week old, and have 1, 2, 4... bytes. */
function withPacks(...packs: readonly string[]): PlainCatalogue {
  const catalogue = new PlainCatalogue();
  for (const [at, pack] of packs.entries())
    catalogue.put(`packs/${pack}`, {}, { at: start - 7 * dayMs, bytes: 2 ** at });
  return catalogue;
}

/** No grace protects these packs any more. */
async function withDuePacks(...packs: readonly string[]): Promise<PlainCatalogue> {
  const catalogue = withPacks(...packs);
  await writePruneNote(catalogue, packs, 0);
  return catalogue;
}

const needing = (record: string, ...packs: readonly string[]): StreamEntry =>
  entryOf(record, 1, { record: { pack: record, offset: 0, length: 1 }, packs });
const packsIn = (catalogue: PlainCatalogue): readonly string[] =>
  catalogue.names("packs/").map((name) => name.slice("packs/".length));
const foldersIn = (catalogue: PlainCatalogue): readonly unknown[] =>
  catalogue.names().map((name) => name.split("/")[0]);
const notedIn = async (catalogue: PlainCatalogue): Promise<readonly string[]> =>
  (await readPruneNotes(catalogue)).map(({ packs }) => packs.join(" ")).sort();

/** Prunes, and returns the packs that stay. A dry run must foretell the result, and change nothing. */
async function prune(catalogue: PlainCatalogue, options: PruneOptions = {}): Promise<readonly string[]> {
  const before = catalogue.names();
  const planned = await pruneRepository(catalogue, { ...options, dryRun: true });
  assert.deepEqual(catalogue.names(), before);
  const { lockWarning: _lockWarning, ...result } = await pruneRepository(catalogue, options);
  assert.deepEqual(result, planned);
  return packsIn(catalogue);
}

describe("RP-51: a prune keeps a pack that is due", () => {
  it("if any snapshot names it for any stream", async () => {
    const catalogue = await withDuePacks("a", "b", "c", "d", "e", "f", "spare");
    catalogue.addSnapshot(3, { streams: [needing("a", "b")] });
    catalogue.addSnapshot(2, { streams: [needing("c"), { ...needing("d", "e"), vanishedAt: hoursAgo(2) }] });
    catalogue.addSnapshot(1, { streams: [needing("f")] });
    assert.deepEqual(await prune(catalogue), ["a", "b", "c", "d", "e", "f"]);
  });

  it("if its snapshot is set aside", async () => {
    const whole = await withDuePacks("a", "spare");
    whole.addSnapshot(1, { streams: [needing("a")] });
    const site: PlainCatalogue = Object.assign(Object.create(whole), { snapshots: async () => [] });
    await pruneRepository(site);
    assert.deepEqual(packsIn(whole), ["a"]);
  });

  it("if a running backup names it, however old the pack is, until that run counts as killed", async () => {
    const catalogue = await withDuePacks("a", "b", "spare");
    catalogue.put(pending, { packs: ["a"], since: hoursAgo(1) });
    catalogue.put("snapshots/pending-0000000000000002", { packs: ["b"] }, { at: start - pendingMs });
    assert.deepEqual(await prune(catalogue), ["a", "b"]);
    catalogue.now++;
    await writePruneNote(catalogue, ["a", "b"], 0);
    assert.deepEqual(await prune(catalogue), ["a"]);
  });

  it("if it was stored since the oldest running backup began, or up to a second before", async () => {
    const catalogue = await withDuePacks("before", "rounded", "since");
    for (const [pack, ms] of Object.entries({ before: -1_001, rounded: -1_000, since: 1 }))
      catalogue.put(`packs/${pack}`, {}, { at: start - 2 * hourMs + ms });
    catalogue.put(pending, { packs: [], since: hoursAgo(1) });
    catalogue.put("snapshots/pending-0000000000000002", { packs: [], since: hoursAgo(2) });
    assert.deepEqual(await prune(catalogue), ["rounded", "since"]);
  });

  it("if a snapshot takes the place of a run's note, at whichever request of the prune", async () => {
    for (let when = 1, requests = 1; when <= requests; when++) {
      const catalogue = await withDuePacks("a", "spare");
      catalogue.put(pending, { packs: ["a"] });
      requests = 0;
      catalogue.onRequest = () => {
        if (++requests !== when) return;
        catalogue.addSnapshot(0, { streams: [needing("a")] });
        catalogue.objects.delete(pending);
      };
      await pruneRepository(catalogue);
      assert.deepEqual(packsIn(catalogue), ["a"], `request ${when}`);
    }
  });

  it("if a snapshot or a run's note cannot be read", async () => {
    for (const [prefix, code] of [
      ["snapshots/2", "REPOSITORY_DAMAGED"],
      ["snapshots/2", "STORE_DENIED"],
      ["snapshots/2", "STORE_FAILED"],
      [pending, "STORE_DENIED"],
    ] as const) {
      const catalogue = await withDuePacks("a");
      catalogue.addSnapshot(1);
      catalogue.put(pending, { packs: [] });
      catalogue.fail("read", prefix, code);
      await assert.rejects(pruneRepository(catalogue), { code });
      assert.deepEqual(packsIn(catalogue), ["a"]);
    }
  });

  it("but not for a snapshot that was forgotten since it was listed", async () => {
    const catalogue = await withDuePacks("a");
    catalogue.fail("read", catalogue.addSnapshot(1, { streams: [needing("a")] }).name, "OBJECT_MISSING");
    assert.deepEqual(await prune(catalogue), []);
  });

  it("RP-50: and not for one that a crash has truncated, which only a real prune removes", async () => {
    const catalogue = await withDuePacks("a");
    const { id, name } = catalogue.addSnapshot(1);
    catalogue.put(name, damaged);
    catalogue.put(pending, { snapshot: id, packs: ["a"] });
    await assert.rejects(pruneRepository(catalogue, { dryRun: true }), { code: "REPOSITORY_DAMAGED" });
    await pruneRepository(catalogue);
    assert.deepEqual(foldersIn(catalogue), ["history", "receipts"]);
  });
});

describe("RP-51: the grace of a pack", () => {
  for (const graceMs of [undefined, hourMs, 3 * dayMs]) {
    it(`begins when a prune notes it, and lasts ${graceMs ? `the given ${graceMs} ms` : "a day"}`, async () => {
      const catalogue = withPacks("a");
      assert.deepEqual(await prune(catalogue, { graceMs }), ["a"]);
      catalogue.now += (graceMs ?? dayMs) - 1;
      catalogue.put("packs/later");
      assert.deepEqual(await prune(catalogue, { graceMs }), ["a", "later"]);
      assert.deepEqual(await prune(catalogue), ["a", "later"]);
      assert.deepEqual(await notedIn(catalogue), ["a", "later"]);
      catalogue.now++;
      assert.deepEqual(await prune(catalogue), ["later"]);
      assert.deepEqual(await notedIn(catalogue), ["later"]);
    });
  }

  it("takes two prunes even if it is 0", async () => {
    const catalogue = withPacks("a");
    assert.deepEqual(await prune(catalogue, { graceMs: 0 }), ["a"]);
    assert.deepEqual(await prune(catalogue, { graceMs: 0 }), []);
    assert.deepEqual(foldersIn(catalogue), ["history"]);
  });

  it("begins again if the pack was needed in between", async () => {
    const catalogue = await withDuePacks("a");
    const { name } = catalogue.addSnapshot(1, { streams: [needing("a")] });
    await prune(catalogue);
    catalogue.objects.delete(name);
    assert.deepEqual(await prune(catalogue), ["a"]);
  });

  it("begins again if its note is from the future", async () => {
    const catalogue = withPacks("a");
    catalogue.put("snapshots/prune-0000000000000001", { packs: ["a"], graceMs: dayMs }, { at: start + 99 * dayMs });
    assert.deepEqual(await prune(catalogue), ["a"]);
    assert.deepEqual(await notedIn(catalogue), ["a"]);
    catalogue.now += dayMs;
    assert.deepEqual(await prune(catalogue), []);
  });

  it("is shortened only by a given one, for notes of that age", async () => {
    const catalogue = withPacks("due", "early", "late");
    await writePruneNote(catalogue, ["due", "early"], 9 * dayMs);
    catalogue.now++;
    await writePruneNote(catalogue, ["late"], 9 * dayMs);
    catalogue.now += 2 * dayMs - 1;
    assert.deepEqual(await prune(catalogue), ["due", "early", "late"]);
    await writePruneNote(catalogue, ["due"], 0);
    assert.deepEqual(await prune(catalogue, { graceMs: 2 * dayMs }), ["late"]);
  });

  it("RP-52: is shortened for running backups before the prune asks what they need", async () => {
    const catalogue = withPacks("a", "b");
    await writePruneNote(catalogue, ["a", "b"], dayMs);
    // This run has seen no due pack, and so builds on one.
    catalogue.onRequest = (verb) => verb === "write" && catalogue.put(pending, { packs: ["a"] });
    await pruneRepository(catalogue, { graceMs: 0 });
    assert.deepEqual(packsIn(catalogue), ["a"]);
  });

  it("RP-25: stays over for a locked pack, without a further note at each prune", async () => {
    const catalogue = withPacks("free", "locked");
    await writePruneNote(catalogue, ["free", "locked"], dayMs);
    catalogue.fail("delete", "packs/locked", "DELETION_REFUSED");
    await pruneRepository(catalogue, { graceMs: 0 });
    const objects = catalogue.names();
    catalogue.fail("write", "", "STORE_FAILED");
    await pruneRepository(catalogue, { graceMs: 0 });
    assert.deepEqual(catalogue.names(), objects);
    catalogue.onRequest = () => {};
    assert.deepEqual(await prune(catalogue), []);
  });
});

describe("a prune on a full disk", () => {
  function fill(catalogue: PlainCatalogue): void {
    const room = catalogue.objects.size;
    catalogue.onRequest = (verb) => {
      if (verb === "write" && catalogue.objects.size >= room) throw new RelightError("FILE_SYSTEM", "full");
    };
  }

  it("deletes before it writes a note", async () => {
    const catalogue = await withDuePacks("due");
    catalogue.put("packs/new");
    fill(catalogue);
    assert.deepEqual(await prune(catalogue), ["new"]);
    assert.deepEqual(await notedIn(catalogue), ["new"]);
  });

  it("shortens a grace in the room of its note, and runs see that", async () => {
    const catalogue = withPacks("a", "locked");
    await writePruneNote(catalogue, ["a", "locked"], dayMs);
    fill(catalogue);
    catalogue.fail("delete", "packs/locked", "DELETION_REFUSED");
    await pruneRepository(catalogue, { graceMs: 0 });
    assert.deepEqual(packsIn(catalogue), ["locked"]);
    assert.ok(duePacks(await readPruneNotes(catalogue), new Date(start)).has("locked"));
  });

  it("gives up no note for another failure", async () => {
    const catalogue = withPacks("a");
    await writePruneNote(catalogue, ["a"], dayMs);
    const objects = catalogue.names();
    catalogue.fail("write", "", "STORE_FAILED");
    assert.equal((await pruneRepository(catalogue, { graceMs: 0 })).writeFailure?.code, "STORE_FAILED");
    assert.deepEqual(catalogue.names(), objects);
  });
});

/** Adds site records of these ages, and returns their ids. */
const addSiteRecords = (catalogue: PlainCatalogue, ...ages: readonly number[]): readonly string[] =>
  ages.map((age) => {
    const id = snapshotId(new Date(hoursAgo(age)));
    catalogue.put(`sites/${id}`, { formatVersion: 1, bases: [] });
    return id;
  });

describe("what a prune deletes besides packs", () => {
  const recordsIn = (catalogue: PlainCatalogue) => catalogue.names("sites/").map((name) => name.slice("sites/".length));

  it("SR-5: is a site record that no snapshot names, and that held neither in the grace nor during a running backup", async () => {
    const catalogue = new PlainCatalogue();
    const [named, , beforeRun, , beforeGrace, newest] = addSiteRecords(catalogue, 90, 80, 70, 50, 30, 2);
    catalogue.addSnapshot(1, { siteRecord: named });
    catalogue.put(pending, { packs: [], since: hoursAgo(60) });
    await prune(catalogue);
    assert.deepEqual(recordsIn(catalogue).slice(0, 2), [named, beforeRun]);
    assert.equal(recordsIn(catalogue).length, 5);
    catalogue.objects.delete(pending);
    await prune(catalogue);
    assert.deepEqual(recordsIn(catalogue), [named, beforeGrace, newest]);
  });

  for (const folder of ["sites/", "clock-"]) {
    it(`may stay in ${folder} if this user cannot delete it, but a failing store is an error`, async () => {
      const pruneWith = (code: RelightError["code"]) => {
        const catalogue = new PlainCatalogue();
        addSiteRecords(catalogue, 90, 80);
        catalogue.put("clock-0000000000000001", {}, { at: start - 2 * dayMs });
        catalogue.fail("delete", folder, code);
        return pruneRepository(catalogue);
      };
      await pruneWith("STORE_DENIED");
      await pruneWith("FILE_SYSTEM");
      await assert.rejects(pruneWith("STORE_FAILED"), { code: "STORE_FAILED" });
    });
  }
});

describe("RP-26: the locks that a prune renews", () => {
  async function renewed(catalogue: PlainCatalogue): Promise<readonly string[]> {
    let names: readonly string[] = [];
    catalogue.store.renewLocks = async (isNeeded) => {
      names = (await catalogue.store.list("")).filter(isNeeded).map(({ name }) => name);
      return { renewed: names.length };
    };
    assert.equal((await pruneRepository(catalogue)).renewedLocks, names.length);
    return names;
  }

  function withTwoSnapshots(): readonly [PlainCatalogue, SnapshotName, SnapshotName] {
    const catalogue = withPacks("new", "old", "shared", "spare");
    const older = catalogue.addSnapshot(2, { streams: [needing("old", "shared")] });
    return [catalogue, older, catalogue.addSnapshot(1, { streams: [needing("new", "shared")] })];
  }

  it("are not those of spare packs and site records", async () => {
    const [catalogue, older, newer] = withTwoSnapshots();
    const [, record] = addSiteRecords(catalogue, 90, 80);
    catalogue.fail("delete", "sites/", "DELETION_REFUSED");
    const expected = ["packs/new", "packs/old", "packs/shared", `sites/${record}`, older.name, newer.name];
    assert.deepEqual(await renewed(catalogue), expected);
  });

  it("are not those that only an unwanted snapshot needs, unless it is held. Its packs stay", async () => {
    const [catalogue, older, newer] = withTwoSnapshots();
    await writePruneNote(catalogue, ["old"], 0);
    await noteUnwanted(catalogue, { names: [older.name], by: "policy" });
    assert.deepEqual(await renewed(catalogue), ["packs/new", "packs/shared", newer.name]);
    assert.ok(packsIn(catalogue).includes("old"));
    catalogue.put(`snapshots/hold-${older.id}`);
    assert.deepEqual(await renewed(catalogue), ["packs/new", "packs/old", "packs/shared", older.name, newer.name]);
  });

  it("follow a person's note until all its snapshots are gone, and a policy's until the next policy", async () => {
    const [catalogue, older, newer] = withTwoSnapshots();
    await noteUnwanted(catalogue, { names: [older.name, newer.name], by: "person" });
    await noteUnwanted(catalogue, { names: ["logs/locked"], by: "policy" });
    const authorsWithout = async ({ name }: SnapshotName): Promise<readonly string[]> => {
      catalogue.objects.delete(name);
      await prune(catalogue);
      return (await readUnwanted(catalogue)).map(({ by }) => by).sort();
    };
    assert.deepEqual(await authorsWithout(older), ["person", "policy"]);
    assert.deepEqual(await authorsWithout(newer), ["policy"]);
  });

  it("fail the prune if the store fails", async () => {
    const catalogue = new PlainCatalogue();
    catalogue.store.renewLocks = () => Promise.reject(new RelightError("STORE_FAILED", "no answer"));
    await assert.rejects(pruneRepository(catalogue), { code: "STORE_FAILED" });
  });
});

describe("the result of a prune", () => {
  async function withEachKind(): Promise<PlainCatalogue> {
    const catalogue = withPacks("kept", "due", "also-due", "locked", "noted");
    await writePruneNote(catalogue, ["due", "also-due", "locked"], 0);
    for (const age of [2, 1]) catalogue.addSnapshot(age, { streams: [needing("kept")] });
    catalogue.fail("delete", "packs/locked", "DELETION_REFUSED");
    return catalogue;
  }

  it("follows its progress: snapshots read, then packs deleted", async () => {
    const steps: string[] = [];
    await pruneRepository(await withEachKind(), { onProgress: (...step) => steps.push(step.join(" ")) });
    assert.deepEqual(steps, ["snapshots 0 2", "snapshots 1 2", "packs 1 3", "packs 2 3", "packs 3 3"]);
  });

  it("is the sum of all sites, with the trouble that any of them has with locks", async () => {
    const plain = new PlainCatalogue();
    const failing = await withEachKind();
    const warning = await withEachKind();
    const lockFailure = new RelightError("LOCKS_NOT_RENEWED", "some are left", { context: { renewed: 2 } });
    failing.store.renewLocks = () => Promise.reject(lockFailure);
    warning.store.renewLocks = async () => ({ renewed: 3, warning: "too short" });
    assert.deepEqual(await pruneSites([plain, failing, warning], {}), {
      kept: { packs: 2, bytes: 2 },
      deleted: { packs: 4, bytes: 12 },
      locked: { packs: 2, bytes: 16 },
      noted: { packs: 2, bytes: 32 },
      renewedLocks: 5,
      lockFailure,
      lockWarning: "too short",
      writeFailure: undefined,
    });
  });

  it("has no locked packs in a dry run, which asks for no deletion", async () => {
    const { deleted, locked } = await pruneSites([await withEachKind()], { dryRun: true });
    assert.deepEqual([deleted, locked], [{ packs: 3, bytes: 14 }, none]);
  });
});
