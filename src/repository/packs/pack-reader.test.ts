import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { describe, it } from "node:test";
import { inTemporaryDirectory } from "../../../test/support/temporary-directory.ts";
import { watchedStore } from "../../../test/support/watched-store.ts";
import { DiskStore } from "../store/disk/disk-store.ts";
import { newKeyPair } from "./keys.ts";
import { PackReader } from "./pack-reader.ts";
import { PackWriter, type PiecePlace } from "./pack-writer.ts";

const pieceBytes = 400_000;

describe("reading packs", () => {
  it("downloads little more than the requested pieces, for any access pattern", () =>
    inTemporaryDirectory(async (directory) => {
      const key = await newKeyPair();
      const disk = new DiskStore(directory);
      const writer = new PackWriter(disk, async () => key);
      const pieces: (readonly [PiecePlace, Buffer])[] = [];
      for (let index = 0; index < 100; index++) {
        const content = randomBytes(pieceBytes);
        pieces.push([await writer.add(content), content]);
      }
      await writer.finish();
      const reader = (): { readonly packs: PackReader; readonly read: { requests: number; bytes: number } } => {
        const read = { requests: 0, bytes: 0 };
        const store = watchedStore(disk, async (_, work) => {
          const result = await work();
          read.requests++;
          if (result instanceof Uint8Array) read.bytes += result.length;
          return result;
        });
        return { packs: new PackReader(store, () => [key]), read };
      };

      const one = reader();
      const [place, content] = pieces[50] as (typeof pieces)[0];
      assert.ok(content.equals(await one.packs.read(place)));
      assert.ok(one.read.bytes < 1.1 * pieceBytes, `${one.read.bytes} bytes for one piece`);

      const each = reader();
      for (const [place, content] of pieces) assert.ok(content.equals(await each.packs.read(place)));
      assert.ok(each.read.bytes < 1.1 * writer.storedBytes, `${each.read.bytes} bytes one by one`);

      const all = reader();
      let index = 0;
      for await (const [place, content] of all.packs.readAll(pieces.map(([place]) => place))) {
        assert.deepEqual([place, pieces[index]?.[1].equals(content)], [pieces[index]?.[0], true]);
        index++;
      }
      assert.equal(index, pieces.length);
      assert.ok(all.read.bytes < 1.01 * writer.storedBytes, `${all.read.bytes} bytes at once`);
      assert.ok(all.read.requests <= 10, `${all.read.requests} requests`);
    }));
});
