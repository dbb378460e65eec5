import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { MemoryStore } from "../../../test/support/memory-store.ts";
import { refusingStore } from "../../../test/support/refusing-store.ts";
import { inTemporaryDirectory } from "../../../test/support/temporary-directory.ts";
import { SleeplessClock } from "../../../test/support/test-clock.ts";
import { UnrulyS3 } from "../../../test/support/unruly-s3.ts";
import { watchedStore } from "../../../test/support/watched-store.ts";
import { isRelightError } from "../../errors.ts";
import { removeKey } from "../../maintenance/keys/remove-key.ts";
import { rotateKeys } from "../../maintenance/keys/rotate-keys.ts";
import { systemClock } from "../../system/clock.ts";
import { sealLog } from "../log/log-object.ts";
import { newKeyPair } from "../packs/keys.ts";
import type { PackWriter, PiecePlace } from "../packs/pack-writer.ts";
import { Repository } from "../repository.ts";
import { snapshotId } from "../snapshots/snapshot.ts";
import { DiskStore } from "../store/disk/disk-store.ts";
import { s3Store } from "../store/s3/s3-store.ts";
import { listKeys } from "./key-files.ts";
import { refuseLosingKeys } from "./key-ring.ts";

async function store(writer: PackWriter, text: string): Promise<PiecePlace> {
  const place = await writer.add(Buffer.from(text));
  await writer.finish();
  return place;
}

const holder = async (): Promise<{ readonly recipients: string[]; readonly unlock: { identities: string[] } }> => {
  const { identity, recipient } = await newKeyPair();
  return { recipients: [recipient], unlock: { identities: [identity as string] } };
};

describe("the keys of a repository that are rotated or removed", () => {
  it("RP-22: after a rotation older data opens, and the old keys cannot open new data", async () => {
    await inTemporaryDirectory(async (directory) => {
      const place = new DiskStore(directory);
      const owner = await holder();
      const next = await holder();
      const before = await Repository.init(place, owner);
      const old = await store(before.messageWriter(), "old");
      await before.keyRing.add(await holder());
      await (await Repository.open(place, owner.unlock)).keyRing.rotate(next);
      assert.equal((await place.list("keys/")).length, 1);
      await assert.rejects(Repository.open(place, owner.unlock), (error) => isRelightError(error, "WRONG_KEY"));
      const after = await Repository.open(place, next.unlock);
      const message = await store(after.messageWriter(), "new");
      const record = await store(after.recordWriter(), "new");
      assert.equal(Buffer.from(await after.readPiece(old)).toString(), "old");
      assert.equal(Buffer.from(await after.readPiece(message)).toString(), "new");
      // It still holds the old keys.
      for (const one of [message, record]) {
        await assert.rejects(before.readPiece(one), (error) => isRelightError(error, "WRONG_KEY"));
      }
      assert.equal(before.hash.of(Buffer.from("same")), after.hash.of(Buffer.from("same")));
    });
  });

  it("RP-24: after an interrupted rotation, the only key that opens a snapshot cannot be removed", async () => {
    await inTemporaryDirectory(async (directory) => {
      const place = new DiskStore(directory);
      const owner = await holder();
      const next = await holder();
      await Repository.init(place, owner);
      const dying = watchedStore(place, async ({ kind }, work) => {
        if (kind === "delete") throw new Error("killed");
        return await work();
      });
      await assert.rejects((await Repository.open(dying, owner.unlock)).keyRing.rotate(next), /killed/);
      await refuseLosingKeys(await Repository.open(place, owner.unlock));
      const after = await Repository.open(place, next.unlock);
      const started = "2026-01-01T00:00:00.000Z";
      const finished = "2026-01-01T00:00:01.000Z";
      const content = { tool: "", server: "", streams: [], unexpected: [], addedBytes: 0 };
      await after.writeSnapshot({ id: snapshotId(new Date(finished)), started, finished, ...content });
      await refuseLosingKeys(after);
      const before = await Repository.open(place, owner.unlock);
      await assert.rejects(refuseLosingKeys(before), (error) => isRelightError(error, "WRONG_KEY"));
    });
  });

  it("RP-23: a key that reads messages always stays", async () => {
    await inTemporaryDirectory(async (directory) => {
      const place = new DiskStore(directory);
      const owner = await holder();
      const host = await holder();
      const made = await Repository.init(place, owner);
      await assert.rejects(made.keyRing.remove(made.keyRing.id), /repository's only key/);
      const writeOnly = await made.keyRing.add(host, { messages: false });
      await assert.rejects(made.keyRing.remove(made.keyRing.id), /currently in use/);
      const { keyRing } = await Repository.open(place, host.unlock);
      for (const change of [() => keyRing.remove(made.keyRing.id), () => keyRing.rotate(host)]) {
        await assert.rejects(change, (error) => isRelightError(error, "WRONG_KEY"));
      }
      await made.keyRing.remove(writeOnly);
      assert.deepEqual(await made.keyRing.others(), []);
    });
  });

  it("RP-28: a key that the store keeps is reported, reads on, writes nothing and can be removed later", async () => {
    let isLocked = true;
    const place = refusingStore(new MemoryStore(), () => isLocked);
    const owner = await holder();
    const leaked = await holder();
    const next = await holder();
    const { keyRing } = await Repository.init(place, owner);
    const id = await keyRing.add(leaked);
    await assert.rejects(keyRing.remove(id), { code: "DELETION_REFUSED", message: /can still unlock the repository/ });
    await assert.rejects((await Repository.open(place, leaked.unlock)).writeNote("reports/1", {}), {
      code: "WRONG_KEY",
    });
    await assert.rejects(keyRing.rotate(next), { code: "DELETION_REFUSED", context: { keys: [keyRing.id, id] } });
    const after = await Repository.open(place, next.unlock);
    const withdrawn = async (): Promise<number> => (await listKeys(place)).filter((key) => key.withdrawn).length;
    assert.equal(await withdrawn(), 2);
    isLocked = false;
    for (const other of await after.keyRing.others()) await after.keyRing.remove(other);
    assert.deepEqual([await withdrawn(), (await place.list("keys/")).length], [0, 1]);
  });

  it("RP-29: once a rotation has returned, no open repository writes with the old keys", async (context) => {
    const clock = new SleeplessClock();
    context.mock.method(systemClock, "monotonic", clock.monotonic);
    const place = new MemoryStore();
    const owner = await holder();
    const host = await holder();
    const made = await Repository.init(place, owner);
    await made.keyRing.add(host);
    const same = await Repository.open(place, owner.unlock);
    const other = await Repository.open(place, host.unlock);
    const writer = same.messageWriter();
    await store(writer, "old");
    await rotateKeys({ clock }, [{ repository: made }], {
      dryRun: false,
      removeOthers: true,
      holder: async () => owner,
    });
    const piece = await store(writer, "new");
    assert.equal(String(await same.readPiece(piece)), "new");
    await assert.rejects(other.readPiece(piece), { code: "WRONG_KEY" });
    const writes = [
      () => store(other.messageWriter(), "new"),
      () => other.writeNote("reports/1", {}),
      () => sealLog(other.keyRing, "logs/1", []),
      () => other.checkPlace(),
    ];
    for (const write of writes) await assert.rejects(write, { code: "WRONG_KEY" });
  });

  it("names a removed key that a bucket keeps as an old version", async () => {
    await using server = await UnrulyS3.start();
    const made = await Repository.init(s3Store(`s3://${server.bucket}`, { endpoint: server.endpoint }), await holder());
    const removed = async () => {
      const id = await made.keyRing.add(await holder());
      return (await removeKey({}, [{ repository: made }], id, { dryRun: false }))[0]?.oldVersions?.map(
        (one) => one === id,
      );
    };
    assert.deepEqual(await removed(), []);
    server.amazon.isVersioned = true;
    assert.deepEqual(await removed(), [true]);
    server.amazon.denied.add("s3:ListBucketVersions");
    assert.equal(await removed(), undefined);
  });
});
