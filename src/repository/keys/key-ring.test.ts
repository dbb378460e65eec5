import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { inTemporaryDirectory } from "../../../test/support/temporary-directory.ts";
import { watchedStore } from "../../../test/support/watched-store.ts";
import { isRelightError } from "../../errors.ts";
import { newKeyPair } from "../packs/keys.ts";
import type { PackWriter, PiecePlace } from "../packs/pack-writer.ts";
import { Repository } from "../repository.ts";
import { snapshotId } from "../snapshots/snapshot.ts";
import { DiskStore } from "../store/disk/disk-store.ts";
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
      const [owner, next] = [await holder(), await holder()];
      const before = await Repository.init(place, owner);
      const old = await store(before.messageWriter(), "old");
      await before.keyRing.add(await holder());
      await before.keyRing.rotate(next);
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
      const [owner, next] = [await holder(), await holder()];
      await Repository.init(place, owner);
      const dying = watchedStore(place, async ({ kind }, work) => {
        if (kind === "delete") throw new Error("killed");
        return await work();
      });
      await assert.rejects((await Repository.open(dying, owner.unlock)).keyRing.rotate(next), /killed/);
      await refuseLosingKeys(await Repository.open(place, owner.unlock));
      const after = await Repository.open(place, next.unlock);
      const [started, finished] = ["2026-01-01T00:00:00.000Z", "2026-01-01T00:00:01.000Z"];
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
      const [owner, host] = [await holder(), await holder()];
      const made = await Repository.init(place, owner);
      await assert.rejects(made.keyRing.remove(made.keyRing.id), /is the only key/);
      const writeOnly = await made.keyRing.add(host, { messages: false });
      await assert.rejects(made.keyRing.remove(made.keyRing.id), /opened the repository with/);
      const { keyRing } = await Repository.open(place, host.unlock);
      for (const change of [() => keyRing.remove(made.keyRing.id), () => keyRing.rotate(host)]) {
        await assert.rejects(change, (error) => isRelightError(error, "WRONG_KEY"));
      }
      await made.keyRing.remove(writeOnly);
      assert.deepEqual(await made.keyRing.others(), []);
    });
  });
});
