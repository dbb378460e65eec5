import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { type CrashEnd, CrashingStore } from "../../../test/support/crashing-store.ts";
import { refusingStore } from "../../../test/support/refusing-store.ts";
import {
  assertIntact,
  oldLogLine,
  packBytes,
  pruneTwice,
  SharedPacksStory,
} from "../../../test/support/shared-packs-story.ts";
import { isLong, testedCases } from "../../../test/support/tested-versions.ts";
import { watchedStore } from "../../../test/support/watched-store.ts";
import { encodeTrimmedPack, nextGenerationName, packBytesOf } from "../packs/trimmed-pack.ts";
import type { Repository } from "../repository.ts";
import { Run } from "../runs/run.ts";
import { KeyedHash } from "../snapshots/keyed-hash.ts";
import { deleteSnapshots } from "../snapshots/receipts.ts";
import type { StreamEntry } from "../snapshots/snapshot.ts";
import { changedStore } from "../store/guarded-store.ts";
import type { Store } from "../store/store.ts";
import { verifyRepository } from "../verify/verify-repository.ts";
import { forgetBackups } from "./forget.ts";
import { pruneRepository } from "./prune.ts";

const lastLogOnly = { streams: ["LOGS"], last: 1 };
/** The payloads of the two older backups of LOGS. */
const oldLogBytes = 2 * 99 * 2048;

const generations = async (store: Store): Promise<readonly string[]> =>
  (await store.list("packs/trimmed-")).map(({ name }) => name);

async function firstLogBackup(repository: Repository): Promise<StreamEntry> {
  const { streams } = await repository.readSnapshot((await repository.snapshots())[0] ?? assert.fail());
  return streams.find(({ stream }) => stream === "LOGS") ?? assert.fail();
}

describe("removing one stream's backups from shared packs", () => {
  let story: SharedPacksStory;
  before(async () => {
    story = await SharedPacksStory.start();
  });
  after(() => story[Symbol.asyncDispose]());

  it("RT-10: frees their space with a write-only key, and every other backup restores under its id", async () => {
    const writeOnly = await story.erasure.story.openWriteOnly(story.erasure.repository);
    const { store, repository } = await story.clone();
    const restricted = writeOnly.through(store);
    const bytesBefore = await packBytes(store);
    await forgetBackups(restricted, lastLogOnly);
    const planned = await pruneRepository(restricted, { graceMs: 0, dryRun: true });
    assert.deepEqual(await generations(store), []);
    assert.deepEqual((await pruneRepository(restricted)).trimmed, planned.trimmed);
    assert.equal((await pruneRepository(restricted)).trimmed?.freed.packs, 0, "the grace period has not passed");
    assert.equal(await story.erasure.holds(oldLogLine, repository), true);
    const { trimmed, kept } = await pruneRepository(restricted, { graceMs: 0 });
    assert.ok(Number(trimmed?.freed.bytes) > oldLogBytes);
    assert.equal(kept.bytes, bytesBefore - Number(trimmed?.freed.bytes));
    assert.equal(await packBytes(store), kept.bytes);
    assert.equal(await story.erasure.holds(oldLogLine, repository), false);
    await story.assertRestores(repository.through(store));
    assert.equal((await pruneTwice(restricted)).trimmed?.writtenBytes, 0);
  });

  it("RT-11: a later backup builds on trimmed packs, and a pack goes when its last backup does", async () => {
    const { store, repository } = await story.clone();
    await forgetBackups(repository, lastLogOnly);
    await pruneTwice(repository);
    // A store that can look up names takes another path than one that only lists.
    const lookUp: Store["lookUp"] = async (names) =>
      new Map(await Array.fromAsync(names, async (name) => [name, (await store.list(name))[0]] as const));
    for (const reopened of [store, changedStore(store, { lookUp })]) {
      const { results, snapshot } = await story.erasure.backUp({ repack: true }, repository.through(reopened));
      assert.deepEqual(
        results.map((result) => result.status === "stored" && result.how),
        ["unchanged", "unchanged"],
      );
      assert.equal(snapshot.addedBytes, 0);
    }
    {
      await using run = await Run.begin(repository);
      await run.commit({ tool: "", server: "", unexpected: [], streams: [run.find("$G", "LOGS") ?? assert.fail()] });
    }
    const older = (await repository.snapshots()).slice(0, -1).map(({ id }) => id);
    await deleteSnapshots(repository, older, repository);
    await pruneTwice(repository);
    assert.ok((await packBytes(store)) < 1.1 * 100 * 2048);
    await assertIntact(repository.through(store));
  });

  it("RP-130: nothing is trimmed while a snapshot is missing", async () => {
    const { store, repository } = await story.clone();
    await forgetBackups(repository, lastLogOnly);
    await store.delete((await repository.snapshots())[0]?.name ?? "");
    const bytesBefore = await packBytes(store);
    await pruneTwice(repository);
    assert.equal(await packBytes(store), bytesBefore);
  });

  it("RT-12: one prune rewrites no more than its limit, and later ones do the rest", async () => {
    const { store, repository } = await story.clone();
    await forgetBackups(repository, lastLogOnly);
    const prune = () => pruneRepository(repository, { graceMs: 0, maxRewriteBytes: 1 });
    const { trimmed } = await prune();
    assert.deepEqual([trimmed?.pending.packs, (await generations(store)).length], [1, 1]);
    assert.ok(Number(trimmed?.deferred.packs) > 0);
    for (let step = 0; step <= Number(trimmed?.deferred.packs); step++) await prune();
    assert.equal(await story.erasure.holds(oldLogLine, repository), false);
  });

  for (const end of testedCases<CrashEnd>(["half"], "nothing")) {
    it(`RT-13: loses nothing if it is killed at any change, which leaves ${end} of an object`, async () => {
      let kills = 0;
      for (let hasCrashed = true; hasCrashed; kills++) {
        assert.ok(kills < 40);
        const { store, repository } = await story.clone();
        const crashing = new CrashingStore(store, kills, end);
        const expire = async (through: Store): Promise<void> => {
          await forgetBackups(repository.through(through), lastLogOnly);
          await pruneTwice(repository.through(through));
        };
        await expire(crashing.store).catch((error: unknown) => assert.ok(crashing.hasCrashed, String(error)));
        hasCrashed = crashing.hasCrashed;
        const { damages } = await verifyRepository(repository.through(store), { share: 1 });
        const ofBackups = damages.filter(({ object }) => !object.startsWith("snapshots/expired-"));
        assert.deepEqual(ofBackups, [], `kill ${kills}`);
        await expire(store);
        await assertIntact(repository.through(store), `kill ${kills}`);
        assert.equal(await story.erasure.holds(oldLogLine, repository), false, `kill ${kills}`);
        if (isLong) await story.assertRestores(repository.through(store));
      }
      assert.ok(kills > 8);
    });
  }

  it("RT-14: keeps the original while its generation is corrupt", async () => {
    const { store, repository } = await story.clone();
    await forgetBackups(repository, lastLogOnly);
    await pruneRepository(repository, { graceMs: 0 });
    for (const name of await generations(store)) {
      const content = Buffer.from(await store.get(name));
      content.writeUInt8(content.readUInt8(content.length - 9) ^ 1, content.length - 9);
      await store.delete(name);
      await store.put(name, content);
    }
    assert.equal((await pruneRepository(repository, { graceMs: 0 })).trimmed?.freed.packs, 0);
    assert.ok(Number((await pruneRepository(repository, { graceMs: 0 })).trimmed?.freed.packs) > 0);
    await assertIntact(repository.through(store));
  });

  it("RT-14: ignores a generation that somebody without a key has written", async () => {
    const { store, repository } = await story.clone();
    await repository.enablePerStreamRetention();
    const packs = await repository.packs();
    for (const { name, bytes } of packs) {
      const forged = encodeTrimmedPack(Buffer.alloc(bytes), packBytesOf({ offset: 0, length: bytes }));
      await store.put(nextGenerationName(name, new KeyedHash("another key")), forged);
    }
    await pruneTwice(repository);
    assert.deepEqual(await repository.packs(), packs);
    await assertIntact(repository.through(store));
  });

  it("RT-14: trims no pack of a backup whose record cannot be read", async () => {
    const { store, repository } = await story.clone();
    await forgetBackups(repository, lastLogOnly);
    const [ledger = assert.fail()] = (await repository.readSnapshot((await repository.snapshots())[0] ?? assert.fail()))
      .streams;
    await store.delete(`packs/${ledger.record.pack}`);
    await pruneTwice(repository.through(store));
    for (const pack of ledger.packs) assert.equal((await store.list(`packs/${pack}`)).length, 1);
  });

  it("RT-14: verify reports a generation that is missing or cut short", async () => {
    const { store, repository } = await story.clone();
    await forgetBackups(repository, lastLogOnly);
    const { packs } = await firstLogBackup((await story.clone()).repository);
    await pruneTwice(repository);
    const [{ name } = assert.fail()] = await store.list(`packs/trimmed-${packs[0]}`);
    const content = await store.get(name);
    const damaged = async () => (await verifyRepository(repository.through(store))).damages.map(({ object }) => object);
    await store.delete(name);
    assert.deepEqual(await damaged(), [`packs/${packs[0]}`]);
    await store.put(name, content.subarray(0, -100));
    assert.deepEqual(await damaged(), [`packs/${packs[0]}`]);
  });

  it("RT-15: a run that names an expired backup at any request of the prunes is refused, or keeps all its pieces", async () => {
    const outcomes = new Set<string>();
    for (let at = 0, hasRun = true; hasRun; at += isLong ? 1 : 3) {
      const { store, repository } = await story.clone();
      const expired = await firstLogBackup(repository);
      const run = await Run.begin(repository.through(store));
      await forgetBackups(repository, lastLogOnly);
      let requests = 0;
      hasRun = false;
      const racing = watchedStore(store, async ({ kind }, work) => {
        if (kind !== "get" && requests++ === at) {
          hasRun = true;
          const committing = run.commit({ tool: "", server: "", unexpected: [], streams: [expired] });
          outcomes.add(
            await committing.then(
              () => "committed",
              ({ code }) => code,
            ),
          );
          await run.end();
        }
        return await work();
      });
      // The run's note would protect the packs that were written in the second before it began.
      const later = changedStore(racing, {
        list: async (prefix) =>
          (await racing.list(prefix)).map((object) => ({ ...object, modified: new Date(+object.modified - 5_000) })),
      });
      await pruneTwice(repository.through(later));
      await assertIntact(repository.through(store), `request ${at}`);
    }
    assert.deepEqual([...outcomes].sort(), ["PACKS_PRUNED", "committed"]);
  });

  it("RT-15: a backup between the steps of a prune succeeds, and a reader continues on the generation", async () => {
    const { store, repository } = await story.clone();
    const reader = repository.through(store);
    await assertIntact(reader);
    await forgetBackups(repository, lastLogOnly);
    await pruneRepository(repository, { graceMs: 0 });
    await story.erasure.backUp({}, repository.through(store));
    await pruneRepository(repository, { graceMs: 0 });
    await story.assertRestores(reader);
  });

  it("RT-16: a locked bucket gets one generation of a pack, and the old objects get no new lock", async () => {
    const { store, repository } = await story.clone();
    let isLocked = true;
    let renewed = [] as readonly string[];
    const bucket = changedStore(
      refusingStore(store, () => isLocked),
      {
        async renewLocks(isNeeded) {
          renewed = (await store.list("")).filter(isNeeded).map(({ name }) => name);
          return { renewed: renewed.length };
        },
      },
    );
    const locked = repository.through(bucket);
    await forgetBackups(locked, lastLogOnly);
    const { trimmed } = await pruneTwice(locked);
    const written = await generations(store);
    assert.deepEqual([trimmed?.locked.packs, trimmed?.freed.packs], [written.length, 0]);
    const [first] = story.ledgers.keys();
    await forgetBackups(locked, { streams: ["LEDGER"], only: [first ?? ""] });
    await pruneTwice(locked);
    assert.deepEqual(await generations(store), written);
    const originals = written.map((name) => `packs/${name.split("-")[1]}`);
    assert.deepEqual(
      originals.filter((name) => renewed.includes(name)),
      [],
    );
    assert.ok(renewed.some((name) => name.startsWith("snapshots/expired-")));
    assert.ok(renewed.some((name) => name.startsWith("snapshots/9999")));
    assert.ok(renewed.some((name) => written.includes(name)));
    isLocked = false;
    await pruneTwice(locked);
    assert.equal(await story.erasure.holds(oldLogLine, repository), false);
    await assertIntact(repository.through(store));
  });
});
