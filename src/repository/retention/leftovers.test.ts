import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { damaged, hourMs, PlainCatalogue, start } from "../../../test/support/plain-catalogue.ts";
import { rangeLogName, smallLogName } from "../../../test/support/repository-scene.ts";
import { RelightError } from "../../errors.ts";
import { dayMs } from "../../time/duration.ts";
import { leaseClaimName, leaseName } from "../leases/lease-objects.ts";
import { pendingName } from "../runs/prune-notes.ts";
import { removeTruncatedObjects } from "../runs/truncated-objects.ts";
import { perStreamMarker } from "../snapshots/expiry-notes.ts";
import { snapshotId } from "../snapshots/snapshot.ts";
import { withdrawalOf } from "../store/deletions.ts";
import { findLasting } from "./lasting-objects.ts";
import { deleteLeftovers } from "./leftovers.ts";
import { noteUnwanted, readUnwanted, type Unwanted } from "./unwanted.ts";

const id = (digit: number): string => String(digit).repeat(16);
const clean = (catalogue: PlainCatalogue) => deleteLeftovers(catalogue.store, new Date(start));

describe("deleting leftovers", () => {
  it("takes short-lived objects after a day, and no foreign file", async () => {
    const catalogue = new PlainCatalogue();
    const names = [
      `confirmations/${snapshotId(new Date(0))}`,
      leaseClaimName(1, new Uint8Array(32)),
      `clock-${id(1)}`,
      `check-${id(1)}/0/a`,
    ];
    const foreign = [
      `check-${id(1)}.txt`,
      `check-my-${id(1)}`,
      "claims/Thumbs.db",
      "clock-1",
      "confirmations/a",
      "restores/a",
    ];
    for (const name of [...names, ...foreign])
      catalogue.put(name, {}, { at: foreign.includes(name) ? 0 : start - dayMs });
    await clean(catalogue);
    assert.equal(catalogue.names().length, 10);
    await deleteLeftovers(catalogue.store, new Date(start + 1));
    assert.deepEqual(catalogue.names(), foreign);
  });

  it("takes a withdrawal only after its note, and no note that is in force", async () => {
    const catalogue = new PlainCatalogue();
    const note = (digit: number) => `snapshots/prune-${id(digit)}`;
    const kept = [note(1), note(2), withdrawalOf(note(2))];
    for (const name of [...kept, note(3), withdrawalOf(note(3)), withdrawalOf(note(4))]) catalogue.put(name);
    catalogue.onRequest = (verb, name) => {
      if (verb === "delete" && name === note(2)) throw new RelightError("DELETION_REFUSED", name);
    };
    await clean(catalogue);
    assert.deepEqual(catalogue.names(), kept);
  });

  it("takes a restore's objects once all are a week old, and only after its plan", async () => {
    const catalogue = new PlainCatalogue();
    const addRestore = (attempt: number, idleMs: number) => [
      catalogue.put(`restores/${id(1)}-00000${attempt}-part-00000000-1`, {}, { at: start - idleMs }),
      catalogue.put(`restores/${id(1)}-00000${attempt}-plan`, {}, { at: 0 }),
    ];
    const active = addRestore(1, 7 * dayMs);
    const locked = addRestore(2, 8 * dayMs);
    addRestore(3, 7 * dayMs + 1);
    catalogue.fail("delete", locked[1] ?? "", "DELETION_REFUSED");
    await clean(catalogue);
    assert.deepEqual(catalogue.names(), [...active, ...locked]);
  });

  it("keeps the last ten leases, and those within an hour of the newest", async () => {
    const catalogue = new PlainCatalogue();
    const ages = [hourMs + 1, hourMs, ...Array<number>(9).fill(dayMs), 0];
    const names = ages.map((ageMs, number) => catalogue.put(leaseName(number), {}, { at: start - ageMs }));
    await clean(catalogue);
    assert.deepEqual(catalogue.names(), names.slice(1));
  });
});

describe("removing truncated objects", () => {
  function withPendingSnapshot() {
    const catalogue = new PlainCatalogue();
    const snapshot = catalogue.addSnapshot(1);
    const note = catalogue.put(pendingName(undefined), { snapshot: snapshot.id });
    return { catalogue, snapshot: snapshot.name, note };
  }

  it("keeps an intact snapshot, a damaged one without a note, holds, and the notes of active runs", async () => {
    const { catalogue, note } = withPendingSnapshot();
    const older = catalogue.addSnapshot(2);
    for (const name of [
      older.name,
      `snapshots/hold-${older.id}`,
      `snapshots/expired-${id(1)}`,
      pendingName({ index: 1, count: 2 }),
    ])
      catalogue.put(name, damaged);
    catalogue.put(pendingName(undefined), { packs: [] });
    catalogue.put(pendingName(undefined), { snapshot: snapshotId(new Date(start)) });
    const kept = catalogue.names().filter((name) => name !== note);
    for (const kind of ["pending", "prune", "release"]) catalogue.put(`snapshots/${kind}-${id(1)}`, damaged);
    await removeTruncatedObjects(catalogue, { index: 0, count: 2 });
    assert.deepEqual(catalogue.names(), kept);
  });

  for (const code of ["STORE_FAILED", "WRONG_KEY", "OBJECT_ARCHIVED", "STORE_DENIED", "OBJECT_MISSING"] as const) {
    it(`does not mistake ${code} for truncation`, async () => {
      for (const unreadable of ["snapshot", "note"] as const) {
        const { catalogue, ...names } = withPendingSnapshot();
        catalogue.fail("read", names[unreadable], code);
        const removing = removeTruncatedObjects(catalogue);
        await (code === "STORE_FAILED" || code === "WRONG_KEY" ? assert.rejects(removing, { code }) : removing);
        assert.ok(catalogue.objects.has(names[unreadable]));
      }
    });
  }

  it("keeps the note as long as the store keeps its truncated snapshot", async () => {
    const { catalogue, snapshot, note } = withPendingSnapshot();
    catalogue.fail("delete", catalogue.put(snapshot, damaged), "DELETION_REFUSED");
    await removeTruncatedObjects(catalogue);
    assert.deepEqual(catalogue.names("snapshots/"), [snapshot, note]);
    catalogue.onRequest = () => {};
    await removeTruncatedObjects(catalogue);
    assert.deepEqual(catalogue.names("snapshots/"), []);
  });
});

it("a policy replaces its own list of unwanted objects, and never an operator's", async () => {
  const catalogue = new PlainCatalogue();
  const note = async (by: Unwanted["by"], ...names: string[]) => {
    await noteUnwanted(catalogue, { by, names });
    return (await readUnwanted(catalogue)).map((stored) => stored.names.join("")).sort();
  };
  await note("person", "x");
  assert.deepEqual(await note("policy", "a", "b"), ["ab", "x"]);
  assert.deepEqual(await note("policy", "a", "c"), ["ac", "x"]);
  assert.deepEqual(await note("policy", "a"), ["a", "x"]);
  assert.deepEqual(await note("person", "y"), ["a", "x", "y"]);
  assert.deepEqual(await note("person", "y"), ["a", "x", "y"]);
  assert.deepEqual(await note("policy"), ["x", "y"]);
});

it("locks are renewed for every kind of object that a restore needs", async () => {
  const catalogue = new PlainCatalogue();
  const small = smallLogName(5, 1);
  const lasting = [
    "config",
    "keys/0000000a",
    rangeLogName(small, 1, 4),
    "packs/a",
    "site-list/1",
    "sites/1",
    perStreamMarker,
    "snapshots/clock-1",
    "snapshots/expired-1a",
    "snapshots/release-1a",
  ];
  const others = [
    small,
    "packs/spare",
    "keys/0000000b",
    "keys/0000000b-withdrawn",
    "snapshots/release-1b-withdrawn",
    "snapshots/prune-1",
    "reports/config",
  ];
  for (const name of [...lasting, ...others]) catalogue.put(name);
  const isLasting = await findLasting(catalogue, ["packs/spare"]);
  assert.deepEqual(
    [...catalogue.objects.values()].filter(isLasting).map(({ name }) => name),
    lasting,
  );
});
