import assert from "node:assert/strict";
import { describe, it, type TestContext } from "node:test";
import { damaged, hoursAgo, PlainCatalogue, start } from "../../../test/support/plain-catalogue.ts";
import { RepositoryScene, smallLogName } from "../../../test/support/repository-scene.ts";
import type { KnownSite } from "../../repository/known-site.ts";
import { Repository } from "../../repository/repository.ts";
import { holdSnapshot } from "../../repository/retention/holds.ts";
import { readUnwanted } from "../../repository/retention/unwanted.ts";
import { dropIdleSites } from "../../repository/sites/drop-idle-sites.ts";
import { noteName, readSites } from "../../repository/sites/site-list.ts";
import { spareSiteRecords } from "../../repository/sites/site-upkeep.ts";
import { perStreamMarker, writeExpiryNote } from "../../repository/snapshots/expiry-notes.ts";
import { snapshotId } from "../../repository/snapshots/snapshot.ts";
import { siteFolder } from "../../repository/store/site-folder.ts";
import { type RemoveRequest, removeSite, renameSite } from "./change-site.ts";

/** Each site has a snapshot and a pack. The folder and the name of site 20 begin like those of site 2. */
async function withBackedUpSites(context: TestContext, fields: Record<number, Partial<KnownSite>> = {}) {
  const scene = await RepositoryScene.start(context);
  const whole = scene.repository;
  for (const number of [1, 20, 2]) {
    scene.repository = whole.ofSite(await scene.site(number, fields[number])).withSetAside;
    await scene.snapshot(5, [await scene.backup("A", 5)]);
  }
  const remove = (name: string, request: Partial<RemoveRequest> = {}, signal?: AbortSignal) =>
    removeSite({ signal }, whole, { name, dryRun: false, agree: async () => {}, ...request });
  const removedSites = async () =>
    (await readSites(whole)).filter(({ ended }) => ended === "removed").map(({ name }) => name);
  return { scene, remove, removedSites };
}

const setAside = [{ from: hoursAgo(6), until: hoursAgo(4), writers: [] }];

describe("removing a site", () => {
  it("deletes its snapshots, then its packs, and nothing shared, foreign or of the last site", async (context) => {
    const { scene, remove, removedSites } = await withBackedUpSites(context, { 2: { setAside } });
    const expected = await Array.fromAsync(["snapshots/", "packs/", "site-2/snapshots/", "site-2/packs/"], (prefix) =>
      scene.names(prefix),
    );
    await scene.put("packs/Thumbs.db");
    await scene.site(3);
    await assert.rejects(remove("site"), { code: "SITE_NOT_FOUND" });
    await remove("site1");
    const entries = await scene.names("site-2/history/");
    assert.equal(entries.length, 1, "the removal is in the audit log of the other sites");
    await remove("site2");
    await assert.rejects(remove("site20"), /the only site with backups/);
    assert.deepEqual(
      scene.deleted().filter((name) => !name.includes("receipts/")),
      expected.toSpliced(3, 0, entries).flat(),
    );
    assert.deepEqual([await scene.names("receipts/"), await scene.names("site-2/")], [[], []]);
    assert.deepEqual(await removedSites(), ["site1", "site2"]);
  });

  it("deletes nothing in a dry run, without confirmation, after a cancellation, or with a hold", async (context) => {
    const { scene, remove, removedSites } = await withBackedUpSites(context, { 2: { setAside } });
    assert.equal((await remove("site2", { dryRun: true })).snapshots, 1);
    await assert.rejects(remove("site2", { agree: () => Promise.reject(new Error("declined")) }), /declined/);
    await assert.rejects(remove("site2", {}, AbortSignal.abort()), { name: "AbortError" });
    await holdSnapshot(scene.repository, "latest");
    await assert.rejects(remove("site2"), /1 held snapshot/);
    context.mock.getter(Repository.prototype, "readsMessages", () => false);
    await assert.rejects(remove("site1"), { code: "WRONG_KEY" });
    assert.deepEqual([scene.deleted(), await removedSites()], [[], []]);
  });

  it("is refused for a claimed site and for displaced servers, but not for a new claimant", async (context) => {
    const question = { kind: "claim", since: hoursAgo(1), site: "id1" } as const;
    const { remove } = await withBackedUpSites(context, {
      2: { question },
      20: { question: { ...question, site: "id2", displacedAt: hoursAgo(2) } },
    });
    for (const name of ["site1", "site20"]) await assert.rejects(remove(name), { code: "SITE_UNDECIDED" });
    assert.equal((await (await withBackedUpSites(context, { 2: { question } })).remove("site2")).kept, 0);
  });

  it("keeps the packs and the site while a snapshot is locked or has just been added", async (context) => {
    const { scene, remove, removedSites } = await withBackedUpSites(context);
    await remove("site2", { agree: async () => void (await scene.snapshot(0)) });
    scene.fail("delete", "site-2/snapshots/2", "DELETION_REFUSED");
    assert.ok((await remove("site2")).kept > 0);
    assert.deepEqual([scene.deleted("site-2/packs/"), await removedSites()], [[], []]);
    assert.deepEqual(
      (await readUnwanted(scene.repository)).flatMap(({ names, by }) => (by === "person" ? names : [])),
      (await scene.repository.snapshots()).map(({ name }) => name),
    );
  });

  it("keeps the expiry notes and their marker until the last snapshot is deleted", async (context) => {
    const { scene, remove, removedSites } = await withBackedUpSites(context);
    await scene.put(`site-2/${perStreamMarker}`);
    await writeExpiryNote(scene.repository, { snapshots: [], streams: new Map() });
    scene.fail("delete", "site-2/snapshots/2", "DELETION_REFUSED");
    await remove("site2");
    assert.deepEqual(scene.deleted("site-2/snapshots/expired-"), []);
    assert.deepEqual(scene.deleted(`site-2/${perStreamMarker}`), []);
    scene.heal();
    assert.deepEqual([(await remove("site2")).kept, await removedSites()], [0, ["site2"]]);
  });
});

it("renaming a site takes no name that is in use, and resolves no claim", async (context) => {
  const scene = await RepositoryScene.start(context);
  await scene.site(1);
  await scene.site(2, { question: { kind: "claim", since: hoursAgo(1), site: "id1" } });
  await scene.site(3, { question: { kind: "new", since: hoursAgo(1) } });
  await scene.site(4, { ended: "removed" });
  const rename = (name: string, newName: string, dryRun = false) =>
    renameSite(scene.repository, { name, newName, dryRun });
  await assert.rejects(rename("site2", "site1"), { code: "USAGE" });
  await rename("site1", "other", true);
  await rename("site2", "site4");
  await rename("site3", "site3");
  assert.deepEqual(
    (await readSites(scene.repository))
      .slice(0, 3)
      .map(({ name, isNamed, question }) => [name, isNamed, question?.kind]),
    [
      ["site1", undefined, undefined],
      ["site4", true, "claim"],
      ["site3", true, undefined],
    ],
  );
});

it("only the oldest unnamed or removed sites without backups are dropped", async (context) => {
  const scene = await RepositoryScene.start(context);
  const fields: Record<number, Partial<KnownSite>> = {
    2: { isNamed: true, ended: "moved-in" },
    4: { isNamed: true, ended: "removed" },
  };
  const sites = Array.from({ length: 21 }, (_, index) => ({
    number: index + 1,
    id: "",
    name: "",
    version: 1,
    stays: [],
    ...fields[index + 1],
  }));
  const id = snapshotId(new Date());
  for (const site of sites)
    for (const name of [noteName(site), `${siteFolder(site.number)}reports/${id}-restore`]) await scene.put(name);
  await scene.put(`site-3/snapshots/${id}`);
  scene.fail("list", "site-3/snapshots/", "STORE_DENIED");
  await dropIdleSites(scene.repository, sites);
  scene.heal();
  await dropIdleSites(scene.repository, sites);
  assert.deepEqual(
    scene.deleted(),
    [4, 5].flatMap((number) => [`site-${number}/reports/${id}-restore`, noteName({ number, version: 1 })]),
  );
});

it("a site keeps its last two notes, also if a write fails", async (context) => {
  const scene = await RepositoryScene.start(context);
  for (const version of [0, 1, 2]) await scene.site(1, { version });
  scene.fail("put", "", "STORE_FAILED");
  await assert.rejects(scene.site(1, { version: 3 }), { code: "STORE_FAILED" });
  assert.deepEqual(
    await scene.names("site-list/"),
    [2, 3].map((version) => noteName({ number: 1, version })),
  );
});

it("a site record is spare only if no snapshot, log object or other record needs it", async () => {
  const catalogue = new PlainCatalogue();
  const id = (age: number) => snapshotId(new Date(hoursAgo(age)), "00000000");
  for (const age of [9, 8, 7, 6, 5, 4, 3, 2])
    catalogue.put(`sites/${id(age)}`, { formatVersion: 1, bases: age === 3 ? [id(9)] : [] });
  catalogue.addSnapshot(5.5);
  catalogue.put(smallLogName(3.5, 1));
  const spare = () => spareSiteRecords(catalogue, { named: new Set([id(7)]), now: new Date(start), graceMs: 0 });
  assert.deepEqual(
    await spare(),
    [8, 5].map((age) => `sites/${id(age)}`),
  );
  catalogue.put(`sites/${id(3)}`, damaged);
  assert.deepEqual(await spare(), []);
});
