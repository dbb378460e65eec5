import assert from "node:assert/strict";
import { describe, it, type TestContext } from "node:test";
import { hoursAgo } from "../../../test/support/plain-catalogue.ts";
import { RepositoryScene } from "../../../test/support/repository-scene.ts";
import { writeReport } from "../../repository/reports/reports.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { Segment } from "../../repository/snapshots/stream-record.ts";
import { findIntactBackups, type SearchOptions } from "./intact-backups.ts";

interface Backup {
  readonly entry: StreamEntry;
  readonly segment: Segment;
}

/** Three backups of one stream, one to three hours old. Each has its message in a pack of its own. */
async function threeBackups(context: TestContext, { isSecondSafety = false, isFirstMisnamed = false } = {}) {
  const scene = await RepositoryScene.start(context);
  const backups = await Array.fromAsync([1, 2, 3], async (age): Promise<Backup> => {
    const message = scene.segment(1, `age ${age}`);
    const name = isFirstMisnamed && age === 1 ? scene.segment(1, "other").name : message.name;
    const [segment = assert.fail()] = await scene.pack(age, [{ ...message, name }]);
    const entry = await scene.backup("ORDERS", age, { segments: [segment] });
    await scene.snapshot(age, [isSecondSafety && age === 2 ? { ...entry, isSafety: true } : entry]);
    return { entry, segment };
  });
  /** The age of the backup that stands in for the one of this age, and whether it was read. */
  const usableFor = async (age: number, options?: SearchOptions): Promise<string> => {
    const { entry: wanted } = backups[age - 1] ?? assert.fail();
    const usable = (await findIntactBackups(scene.repository.through(scene.store), [wanted], options)).get(wanted);
    if (!usable) return "none";
    return `${[1, 2, 3].find((age) => hoursAgo(age) === usable.entry.takenAt)} ${usable.isVerified ? "verified" : "unread"}`;
  };
  return { scene, usableFor, backups: backups as [Backup, Backup, Backup] };
}

const objectOf = ({ pack }: { readonly pack: string }): string => `packs/${pack}`;

describe("the search for an intact backup", () => {
  it("returns the wanted one if it is intact, and never a newer one", async (context) => {
    const { scene, usableFor, backups } = await threeBackups(context);
    assert.deepEqual([await usableFor(1), await usableFor(2)], ["1 verified", "2 verified"]);
    await scene.damage(objectOf(backups[2].segment));
    assert.equal(await usableFor(3), "none");
  });

  it("skips a backup whose record or messages are missing or corrupt", async (context) => {
    for (const part of ["record", "segment"] as const) {
      const { scene, usableFor, backups } = await threeBackups(context);
      const packOf = ({ entry, segment }: Backup): string => objectOf(part === "record" ? entry.record : segment);
      await scene.memory.delete(packOf(backups[0]));
      assert.equal(await usableFor(1, { maxBytes: 0 }), "2 unread");
      await scene.damage(packOf(backups[1]), (bytes) => new Uint8Array(bytes.length));
      assert.equal(await usableFor(1), "3 verified");
    }
  });

  it("skips a backup with other messages than its record names, and a safety backup", async (context) => {
    const { usableFor } = await threeBackups(context, { isFirstMisnamed: true, isSecondSafety: true });
    assert.deepEqual([await usableFor(1), await usableFor(2)], ["3 verified", "2 verified"]);
  });

  it("does not call a backup verified that is archived or beyond its budget", async (context) => {
    const { scene, usableFor, backups } = await threeBackups(context);
    const { segment } = backups[0];
    assert.equal(await usableFor(1, { maxBytes: segment.length }), "1 verified");
    assert.equal(await usableFor(1, { maxBytes: segment.length - 1 }), "1 unread");
    scene.fail("get", objectOf(segment), "OBJECT_ARCHIVED");
    assert.equal(await usableFor(1), "1 unread");
    scene.fail("get", objectOf(segment), "STORE_FAILED");
    await assert.rejects(usableFor(1), { code: "STORE_FAILED" });
  });

  it("reads a suspect pack even beyond its budget", async (context) => {
    const { scene, usableFor, backups } = await threeBackups(context);
    const damages = backups.map(({ segment }) => ({ object: objectOf(segment) }));
    await writeReport(scene.repository, "verification", { damages });
    await scene.damage(objectOf(backups[0].segment), (bytes) => new Uint8Array(bytes.length));
    assert.equal(await usableFor(1, { maxBytes: 0 }), "2 verified");
  });
});
