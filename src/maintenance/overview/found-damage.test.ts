import assert from "node:assert/strict";
import { describe, it, type TestContext } from "node:test";
import { changeOf, RepositoryScene, smallLogName } from "../../../test/support/repository-scene.ts";
import { RelightError } from "../../errors.ts";
import { objectOf, type PiecePlace } from "../../repository/packs/pack-writer.ts";
import { readDamageLog } from "../../repository/reports/damage-log.ts";
import { writeReport } from "../../repository/reports/reports.ts";
import type { Segment } from "../../repository/snapshots/stream-record.ts";
import type { Damage } from "../../repository/verify/findings.ts";
import { type ReportOptions, verifyAndReport } from "../../repository/verify/verify-repository.ts";
import { alarmsOf } from "./alarms.ts";
import { FactReader } from "./facts.ts";
import { judgedFacts } from "./judged-facts.ts";
import { overviewOf } from "./overview.ts";
import { damagedLastBackups, knownDamage } from "./present-damage.ts";

/** One snapshot of the streams A and B, whose segments share a pack. */
async function start(context: TestContext) {
  const scene = await RepositoryScene.start(context);
  const [a, b] = (await scene.pack(3, [scene.segment(1, "a"), scene.segment(1, "b")])) as [Segment, Segment];
  const entryA = await scene.backup("A", 3, { segments: [a] });
  const entryB = await scene.backup("B", 3, { segments: [b] });
  const snapshot = `snapshots/${await scene.snapshot(3, [entryA, entryB])}`;
  /** Each command is another process. */
  const open = () => scene.repository.through(scene.store);
  // As in the agent, one reader lasts through all changes.
  const reader = new FactReader(open());
  const facts = async () => judgedFacts(await reader.read(new Date()));
  return {
    scene,
    a,
    b,
    entryA,
    entryB,
    snapshot,
    open,
    facts,
    /** Calling it again repairs the piece. */
    flip: ({ pack, offset }: PiecePlace) =>
      scene.damage(objectOf(pack), (bytes) => bytes.map((byte, index) => (index === offset ? byte ^ 1 : byte))),
    failToRead: (place: PiecePlace, code = "REPOSITORY_DAMAGED") => assert.rejects(open().readPiece(place), { code }),
    verify: (options?: ReportOptions) => verifyAndReport(open(), options),
    /** Stores A again, in a new pack. */
    backUpAgain: async () => {
      const segments = await scene.pack(2, [scene.segment(1, "a")]);
      await scene.snapshot(2, [await scene.backup("A", 2, { segments }), entryB]);
    },
    alarm: async () => {
      const now = await facts();
      return alarmsOf(now, overviewOf(now, new Date())).find(({ kind }) => kind === "damaged")?.text ?? "none";
    },
  };
}

describe("RP-113: damage that a command finds", () => {
  it("is an alarm for the streams that need the piece, until it is accepted", async (context) => {
    const site = await start(context);
    await site.flip(site.a);
    assert.equal(await site.alarm(), "none");
    await site.failToRead(site.a);
    assert.match(await site.alarm(), /backups of APP\/A may not be restorable.*packs\/\w+: object is damaged at byte/s);
    const facts = await site.facts();
    assert.deepEqual(damagedLastBackups(knownDamage(facts), facts.streams), ["APP/A"]);

    await site.backUpAgain();
    assert.match(await site.alarm(), /older backups of APP\/A are damaged, but the latest backups are intact/);
    assert.deepEqual((await site.verify({ accepts: true })).damages, [], "the hint works without an earlier verify");
    await site.failToRead(site.a);
    assert.equal(await site.alarm(), "none");

    await site.flip(site.b);
    await site.failToRead(site.b);
    assert.match(await site.alarm(), /backups of APP\/B may not be restorable/);
  });

  it("is accepted only as far as it was found", async (context) => {
    const site = await start(context);
    for (const piece of [site.a, site.b, site.entryB.record]) await site.flip(piece);
    for (const piece of [site.a, site.entryB.record]) await site.failToRead(piece);
    const objects = (damages: readonly Damage[] = []) => damages.map(({ object }) => object).sort();
    assert.deepEqual(
      objects((await site.verify({ accepts: true })).accepted),
      [site.a.pack, site.entryB.record.pack].map(objectOf).sort(),
    );
    await site.flip(site.entryB.record);
    assert.deepEqual(objects((await site.verify({ accepts: true })).damages), [objectOf(site.b.pack)]);
  });

  it("is not hidden by what a verification says about other damage", async (context) => {
    const site = await start(context);
    await site.flip(site.a);
    await site.failToRead(site.a);
    await writeReport(site.open(), "damaged-packs", { packs: [site.entryB.record.pack] });
    site.scene.advance(-1_000);
    const damage = (code: string, { pack }: PiecePlace) => ({
      code,
      object: objectOf(pack),
      streams: [],
      snapshots: [],
    });
    const accepted = [damage("OBJECT_MISSING", site.entryB.record)];
    await writeReport(site.open(), "verification", { damages: [damage("OBJECT_OVERWRITTEN", site.a)], accepted });
    const { foundDamage = [] } = await site.facts();
    assert.deepEqual(
      foundDamage.map(({ object }) => object),
      [objectOf(site.a.pack)],
    );

    // The search through the snapshots is not repeated.
    site.scene.fail("get", "snapshots/", "STORE_FAILED");
    assert.deepEqual((await site.facts()).foundDamage, foundDamage);
  });

  it("of an older backup is read by verify, and ends when that backup is forgotten", async (context) => {
    for (const isVerified of [false, true]) {
      const site = await start(context);
      await site.backUpAgain();
      await site.scene.memory.delete(objectOf(site.entryA.record.pack));
      await site.failToRead(site.entryA.record, "OBJECT_MISSING");
      await site.flip(site.a);
      await site.failToRead(site.a);
      if (isVerified) assert.equal((await site.verify()).damages.length, 1);
      assert.match(await site.alarm(), /older backups of APP\/A are damaged/);
      await site.scene.memory.delete(site.snapshot);
      assert.equal(await site.alarm(), "none");
      await site.verify();
      assert.deepEqual((await readDamageLog(site.open())).failures, []);
    }
  });

  it("ends with a verification that has read the piece, and begins again with new damage", async (context) => {
    const site = await start(context);
    await site.backUpAgain();
    for (let round = 0; round < 2; round++) {
      await site.flip(site.a);
      await site.failToRead(site.a);
      assert.equal((await site.verify()).damages.length, 1, "verify reads the pack without --read-data");
      assert.equal(knownDamage(await site.facts()).length, 1);
      await site.flip(site.a);
      await site.verify();
      assert.equal(await site.alarm(), "none");
    }
    await site.flip(site.a);
    await site.failToRead(site.a);
    site.scene.fail("get", objectOf(site.a.pack), "STORE_FAILED");
    await site.verify();
    assert.match(await site.alarm(), /older backups of APP\/A/, "a verification that could not read proves nothing");
  });

  it("includes a snapshot, also with read-only access, and ends when that is repaired", async (context) => {
    const site = await start(context);
    const intact = await site.scene.memory.get(site.snapshot);
    await site.scene.damage(site.snapshot);
    site.scene.fail("put", "", "STORE_DENIED");
    assert.match(await site.alarm(), /1 object in the repository cannot be read.*snapshots\//s);
    site.scene.heal();

    for (const age of [2.4, 2.3, 2.2, 2.1, 2]) await site.scene.snapshot(age, [site.entryA]);
    assert.equal(await site.alarm(), "none", "the status reads only the newest snapshots");
    const [oldest = assert.fail()] = await site.open().snapshots();
    await assert.rejects(site.open().readSnapshot(oldest), { code: "REPOSITORY_DAMAGED" });
    assert.match(await site.alarm(), /cannot be read/);
    site.scene.fail("get", site.snapshot, "STORE_FAILED");
    assert.match(await site.alarm(), /cannot be read/, "a store error is no repair");
    site.scene.heal();
    await site.scene.damage(site.snapshot, () => intact);
    assert.equal(await site.alarm(), "none");
  });

  it("includes an object of the log, until retention deletes it", async (context) => {
    const site = await start(context);
    const name = await site.scene.log(smallLogName(500, 1), [changeOf("A", 500)]);
    await site.scene.damage(name);
    await site.open().log.read(() => true);
    assert.match(await site.alarm(), /cannot be read.*logs\//s);
    await site.scene.memory.delete(name);
    assert.equal(await site.alarm(), "none");
  });

  it("includes what a verification of one shard or an earlier release has recorded", async (context) => {
    const site = await start(context);
    await writeReport(site.open(), "damaged-packs", { packs: [site.a.pack] });
    assert.match(await site.alarm(), /backups of APP\/A and APP\/B may not be restorable/);
    site.scene.advance(1_000);
    await site.verify();
    assert.equal(await site.alarm(), "none");

    site.scene.advance(1_000);
    await site.flip(site.a);
    for (const index of [0, 1]) await site.verify({ share: 1, shard: { index, count: 2 } });
    assert.match(await site.alarm(), /backups of APP\/A may not be restorable/);
    await site.flip(site.a);
    for (const index of [0, 1]) await site.verify({ shard: { index, count: 2 } });
    assert.equal(await site.alarm(), "none");
  });

  it("is not a read that fails once, a store error, a wrong key, or what a prune has removed", async (context) => {
    const site = await start(context);
    for (const code of ["REPOSITORY_DAMAGED", "OBJECT_MISSING", "STORE_FAILED", "WRONG_KEY"] as const) {
      await site.open().recordDamage({ object: objectOf(site.a.pack), piece: site.a }, new RelightError(code, code));
    }
    await site.backUpAgain();
    await site.scene.memory.delete(site.snapshot);
    await site.scene.memory.delete(objectOf(site.entryA.record.pack));
    await site.failToRead(site.entryA.record, "OBJECT_MISSING");
    // B still needs the pack, as after a trim.
    await site.flip(site.a);
    await site.failToRead(site.a);
    assert.deepEqual(await site.scene.names("reports/"), []);
    assert.equal(await site.alarm(), "none");
  });

  it("is recorded by the same process once the repository is writable", async (context) => {
    const site = await start(context);
    await site.flip(site.a);
    const repository = site.open();
    site.scene.fail("put", "", "STORE_DENIED");
    await assert.rejects(repository.readPiece(site.a), { code: "REPOSITORY_DAMAGED" });
    site.scene.heal();
    await assert.rejects(repository.readPiece(site.a), { code: "REPOSITORY_DAMAGED" });
    assert.match(await site.alarm(), /may not be restorable/);
  });
});
