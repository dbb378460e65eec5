import assert from "node:assert/strict";
import { chmodSync, chownSync, existsSync, mkdirSync, readdirSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { describe, it } from "node:test";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { createStream } from "../../test/support/stream-setup.ts";
import { inTemporaryDirectory } from "../../test/support/temporary-directory.ts";
import { watchedStore } from "../../test/support/watched-store.ts";
import { RelightError } from "../errors.ts";
import { FactReader } from "../maintenance/overview/facts.ts";
import { listKeys } from "./keys/key-files.ts";
import { Lease } from "./leases/lease.ts";
import { writeReport } from "./reports/reports.ts";
import { Repository } from "./repository.ts";
import { heldSnapshots } from "./retention/holds.ts";
import { pruneRepository } from "./retention/prune.ts";
import { writePruneNote } from "./runs/prune-notes.ts";
import { Run } from "./runs/run.ts";
import { DiskStore } from "./store/disk/disk-store.ts";
import { verifyRepository } from "./verify/verify-repository.ts";

async function startStory(): Promise<RepositoryStory> {
  const story = await RepositoryStory.start("2.15");
  await createStream(story.server.nc, { name: "ORDERS", subjects: ["ORDERS.>"] });
  await story.publish("ORDERS", 5);
  return story;
}

describe("a repository", () => {
  it("RP-71 neither reads nor deletes files that are not Relight's", async () => {
    await using story = await startStory();
    const { store, repository } = story;
    const { id } = (await story.backUp()).snapshot;
    const notes = ["hold", "prune", "pending", "release", "clock"].map((kind) => `snapshots/${kind}-notes.txt`);
    const strays = [
      ...["keys", "leases", "packs", "reports", "snapshots"].map((folder) => `${folder}/Thumbs.db`),
      ...notes,
      `snapshots/${id} (conflicted copy)`,
      `keys/._${repository.keyRing.id}`,
    ].map((name) => join(store.address, name));
    for (const path of strays) {
      mkdirSync(dirname(path), { recursive: true });
      writeFileSync(path, "stray");
    }
    assert.equal(await new Lease(store, Buffer.from("one")).ask(), true);
    assert.equal(await new Lease(store, Buffer.from("other")).ask(), false);
    assert.deepEqual([(await listKeys(store)).length, (await heldSnapshots(repository)).size], [1, 0]);
    await story.backUp(await story.open());
    await story.forgetAll();
    const { damages, snapshots } = await verifyRepository(repository);
    assert.deepEqual([damages, snapshots, strays.filter((path) => !existsSync(path))], [[], 1, []]);
  });

  it("RP-72 is backed up although no side object can be read, and then prunes nothing", async () => {
    await using story = await startStory();
    const { repository } = story;
    await story.backUp();
    const mine = new Set((await story.store.list("")).map(({ name }) => name));
    const doomed = "0".repeat(32);
    await story.store.put(`packs/${doomed}`, new Uint8Array(1));
    await story.moment().then(() => repository.keyRing.add({ password: "other" }));
    await writePruneNote(repository, [doomed], 0);
    await Run.begin(repository);
    const kinds = ["drill-restore", "verification", "suspects", "restore", "restore-under-way", "merge", "targets"];
    for (const kind of kinds) await writeReport(repository, kind, {});
    const withheld = new Set((await story.store.list("")).flatMap(({ name }) => (mine.has(name) ? [] : name)));
    const other = await story.open(
      watchedStore(story.store, async ({ kind, name }, work) => {
        if (kind === "get" && withheld.has(name)) throw new RelightError("STORE_DENIED", `${name}: denied`);
        return await work();
      }),
    );
    await story.publish("ORDERS", 5);
    await story.backUp(other);
    assert.equal((await story.restored({}, other)).messages.length, 10);
    assert.equal((await new FactReader(other).read()).streams.length, 1);
    const { damages, unavailable: [refused] = [] } = await verifyRepository(other);
    assert.deepEqual([damages, refused?.code], [[], "STORE_DENIED"]);
    assert.equal(refused?.objects.filter((object) => object.startsWith("reports/")).length, kinds.length);
    await assert.rejects(pruneRepository(other, { graceMs: 0 }), { code: "STORE_DENIED" });
    // The note may have doomed this pack, so no snapshot may begin to use it.
    await using run = await Run.begin(other);
    const streams = [...run.known.values()].map((entry) => ({ ...entry, packs: [...entry.packs, doomed] }));
    await assert.rejects(run.commit({ tool: "", server: "", unexpected: [], streams }), { code: "PACKS_PRUNED" });
  });

  it("is backed up beside a snapshot that cannot be read, but not without any", async () => {
    await using story = await startStory();
    const withheld = new Set<string>();
    const other = await story.open(
      watchedStore(story.store, async ({ kind, name }, work) => {
        if (kind === "get" && withheld.has(name)) throw new RelightError("STORE_DENIED", `${name}: denied`);
        return await work();
      }),
    );
    withheld.add(`snapshots/${(await story.backUp()).snapshot.id}`);
    await assert.rejects(story.backUp(other), { code: "STORE_DENIED" });
    withheld.clear();
    await story.publish("ORDERS", 5);
    withheld.add(`snapshots/${(await story.backUp()).snapshot.id}`);
    assert.equal((await new FactReader(other).read()).streams[0]?.messages, 5);
    await assert.rejects(story.restored({}, other), { code: "STORE_DENIED" });
    await story.backUp(other);
    assert.equal((await story.restored({}, other)).messages.length, 10);
    await assert.rejects(pruneRepository(other, { graceMs: 0 }), { code: "STORE_DENIED" });
  });

  it("RP-73 gives new files and folders its owner and mode", { skip: process.platform === "win32" }, async () => {
    const owner = process.getuid?.() || 65_534;
    const cases = [
      [0o755, 0o600, "600 700"],
      [0o755, 0o644, "644 755"],
      [0o770, 0o600, "660 770"],
    ] as const;
    for (const [ofDirectory, ofConfig, wanted] of cases) {
      await inTemporaryDirectory(async (directory) => {
        const repository = await Repository.init(new DiskStore(directory), undefined);
        chownSync(directory, owner, -1);
        chmodSync(directory, ofDirectory);
        chmodSync(join(directory, "config"), ofConfig);
        await writeReport(repository, "test", {});
        const folder = join(directory, "reports");
        const made = [join(folder, readdirSync(folder)[0] ?? ""), folder].map((path) => statSync(path));
        assert.equal(made.map(({ mode }) => (mode & 0o777).toString(8)).join(" "), wanted);
        assert.deepEqual(
          made.map(({ uid }) => uid),
          [owner, owner],
        );
      });
    }
  });
});
