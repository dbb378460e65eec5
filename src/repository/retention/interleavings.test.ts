import assert from "node:assert/strict";
import { describe, it, mock } from "node:test";
import { ModelCatalogue, ModelWorld } from "../../../test/support/model-catalogue.ts";
import { isLong } from "../../../test/support/tested-versions.ts";
import { isRelightError, RelightError } from "../../errors.ts";
import { Run } from "../runs/run.ts";
import { packsOf, type Snapshot, type StreamEntry } from "../snapshots/snapshot.ts";
import { forgetSnapshots } from "./forget.ts";
import { type PruneOptions, pruneRepository } from "./prune.ts";

const interleavings = isLong ? 10_000 : 150;
const graceMs = 24 * 3_600_000;

function dice(seed: number): (below: number) => number {
  let state = seed + 1;
  return (below) => {
    state = (Math.imul(state, 1_103_515_245) + 12_345) >>> 0;
    return Math.floor((state / 0x1_0000_0000) * below);
  };
}

/** Backs up some streams; the others stay as they were. Returns what it committed. */
async function backUp(
  catalogue: ModelCatalogue,
  streams: readonly string[],
  isRewritten: () => boolean,
): Promise<Snapshot | undefined> {
  try {
    await using run = await Run.begin(catalogue);
    const entries = new Map(run.known);
    for (const stream of streams) {
      const before = run.find("A", stream);
      const segment = await run.messages.add(new Uint8Array());
      const record = await run.records.add(new Uint8Array());
      const packs = [...(before === undefined || isRewritten() ? [] : before.packs.slice(-2)), segment.pack];
      const entry: StreamEntry = {
        account: "A",
        stream,
        record,
        packs,
        messages: 1,
        lastSequence: (before?.lastSequence ?? 0) + 1,
        takenAt: run.started.toISOString(),
        vanishedAt: null,
      };
      entries.set(`A/${stream}`, entry);
    }
    return await run.commit({ tool: "", server: "", unexpected: [], streams: [...entries.values()] });
  } catch (error) {
    if (isRelightError(error, "PACKS_PRUNED")) return undefined;
    throw error;
  }
}

describe("a repository with concurrent writers", () => {
  it(`RP-51, RP-53, RP-79: loses nothing that a snapshot names, in ${interleavings} interleavings of backups, prunes and forgets on a store that overwrites`, async () => {
    let deleted = 0;
    // The test proves nothing unless prunes delete packs. It plays more rounds if they have deleted too few.
    for (let seed = 0; seed < interleavings || deleted <= interleavings / 20; seed++) {
      assert.ok(seed < 10 * interleavings, `only ${deleted} packs were deleted`);
      const roll = dice(seed);
      const world = new ModelWorld(roll);
      const committed: Snapshot[] = [];
      const actor = async (name: string): Promise<void> => {
        const catalogue = new ModelCatalogue(world, name);
        for (let job = 0; job < 4; job++) {
          const what = roll(5);
          if (what < 3) {
            const snapshot = await backUp(
              catalogue,
              ["X", "Y", "Z"].filter(() => roll(2) === 0),
              () => roll(2) === 0,
            );
            if (snapshot) committed.push(snapshot);
          } else if (what === 3) {
            // A grace of 0 ends that of an earlier prune.
            deleted += (await pruneRepository(catalogue, { graceMs: roll(2) * graceMs })).deleted.packs;
          } else await forgetSnapshots(catalogue, { last: 1 });
        }
      };
      await world.play(["a", "b", "c"].map(actor));
      // Only the name of a withdrawal counts.
      assert.deepEqual(
        world.overwritten.filter((name) => !name.startsWith("receipts/")),
        [],
        `seed ${seed}`,
      );
      for (const snapshot of committed) {
        if (!world.objects.has(`snapshots/${snapshot.id}`)) continue;
        const lost = [...packsOf(snapshot)].filter((pack) => !world.objects.has(`packs/${pack}`));
        assert.deepEqual(lost, [], `seed ${seed}: ${snapshot.id} needs packs that were deleted`);
      }
      for (const stream of ["X", "Y", "Z"]) {
        const backups = committed.flatMap((one) => one.streams.filter((entry) => entry.stream === stream));
        const last = backups.sort((a, b) => (a.takenAt < b.takenAt ? -1 : 1)).at(-1);
        const there = committed.filter(({ id }) => world.objects.has(`snapshots/${id}`));
        const kept = there.some(({ streams }) =>
          streams.some((one) => one.stream === stream && one.takenAt === last?.takenAt),
        );
        assert.ok(last === undefined || kept, `seed ${seed}: the last backup of ${stream} was forgotten`);
      }
    }
  });

  it("RP-52: refuses a run that slept while a prune deleted what it was going to use", async () => {
    const world = new ModelWorld(() => 0);
    const [one, other] = ["a", "b"].map((name) => new ModelCatalogue(world, name)) as [ModelCatalogue, ModelCatalogue];
    const play = async <Result>(work: Promise<Result>): Promise<Result> => {
      // The outcome is checked below.
      await world.play([work.then(() => {}).catch(() => {})]);
      world.time += 2 * graceMs;
      return await work;
    };
    await play(backUp(one, ["X"], () => false));
    const slept = await play(Run.begin(one));
    await play(backUp(other, ["X"], () => true));
    await play(forgetSnapshots(other, { last: 1 }));
    for (let step = 0; step < 2; step++) await play(pruneRepository(other, { graceMs }));
    const content = { tool: "", server: "", unexpected: [], streams: [...slept.known.values()] };
    await assert.rejects(play(slept.commit(content)), (error) => isRelightError(error, "PACKS_PRUNED"));
  });

  it("RP-51, RP-52: a shorter grace ends that of an earlier prune, and runs learn of it before a pack goes", async () => {
    const world = new ModelWorld(() => 0);
    const catalogue = new ModelCatalogue(world, "a");
    const play = async <Result>(work: Promise<Result>): Promise<Result> => {
      await world.play([work.then(() => {}).catch(() => {})]);
      return await work;
    };
    const prune = async (options?: PruneOptions): Promise<number> =>
      (await play(pruneRepository(catalogue, options))).deleted.packs;
    const old = packsOf((await play(backUp(catalogue, ["X"], () => true))) ?? assert.fail());
    await play(backUp(catalogue, ["X"], () => true));
    await play(forgetSnapshots(catalogue, { last: 1 }));
    assert.equal(await prune({ graceMs: 1_000 * graceMs }), 0);
    world.time += 2 * graceMs;
    assert.equal(await prune(), 0, "the default shortens no grace");
    assert.equal(await prune({ graceMs: 500 * graceMs }), 0, "the shorter grace has not passed either");
    assert.equal(await prune({ graceMs: 0, dryRun: true }), old.size);
    assert.equal(await prune(), 0, "a dry run shortens no grace");

    // The disk is full, and this prune stops at its first pack, as if it were slow.
    const room = world.objects.size;
    const { writeNote } = catalogue;
    const remove = catalogue.store.delete;
    const full = mock.method(catalogue, "writeNote", (name: string, content: object) =>
      world.objects.size < room ? writeNote(name, content) : Promise.reject(new RelightError("FILE_SYSTEM", "full")),
    );
    const stopped = mock.method(catalogue.store, "delete", (name: string) =>
      name.startsWith("packs/") ? Promise.reject(new Error("stopped")) : remove(name),
    );
    await assert.rejects(prune({ graceMs: 0 }), /stopped/);
    for (const method of [full, stopped]) method.mock.restore();
    const run = await play(Run.begin(catalogue));
    const usable = await play(run.findUsable(old));
    assert.deepEqual(
      [...old].filter((pack) => usable.has(pack)),
      [],
    );
    assert.equal(await prune({ graceMs: 0 }), old.size);
  });
});
