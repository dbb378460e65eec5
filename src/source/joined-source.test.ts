import assert from "node:assert/strict";
import { join } from "node:path";
import { describe, it } from "node:test";
import { archiveV2 } from "../../test/support/natsarc-writer.ts";
import { inTemporaryDirectory } from "../../test/support/temporary-directory.ts";
import { packS2 } from "../../test/support/test-archive.ts";
import { writeBackup } from "../../test/support/write-backup.ts";
import { editArchive } from "../archive/edit/edit-archive.ts";
import { proveArchive } from "../archive/prove-archive.ts";
import { readBackup, type StoredStream } from "../archive/read-backup.ts";
import { directorySources } from "./directory-source.ts";
import { encodeArchive } from "./encode-archive.ts";
import { joinedSource } from "./joined-source.ts";

const config = { name: "S", subjects: [">"], storage: "file", retention: "limits" };

function archive(sequences: readonly number[], lastSequence: number): Uint8Array {
  const messages = sequences.map((sequence) => ({
    sequence,
    name: `s.${sequence}`,
    time: 1_700_000_000_000_000_000n + BigInt(sequence),
    payload: Buffer.from(`payload ${sequence}`),
  }));
  return packS2(archiveV2({ messages, state: { last_seq: lastSequence } }));
}

describe("backups that are joined", () => {
  it("have everything from the first backup, followed by the messages of the others, in any format", () =>
    inTemporaryDirectory(async (directory) => {
      const write = async (name: string, bytes: Uint8Array): Promise<StoredStream> => {
        const [stored] = await readBackup(writeBackup(join(directory, name), bytes, { format: "v2", config }));
        return stored ?? assert.fail();
      };
      const first = await write("first", archive([3, 4, 7], 9));
      const second = await write("second", archive([1, 2, 4], 4));
      const third = await write("third", archive([5], 5));
      // Like archives of servers up to 2.14.
      await editArchive(second, { spec: {}, format: "v1", target: join(directory, "v1"), tool: "test" });
      const [v1 = assert.fail()] = await readBackup(join(directory, "v1"));
      for (const middle of [second, v1]) {
        const joined = directorySources([first, middle, third]).reduce(joinedSource);
        const pieces = encodeArchive(joined, { format: "v2", config: { name: "S" }, created: "", compress: true });
        const bytes = Buffer.concat(await Array.fromAsync(pieces, (piece) => Buffer.from(piece)));
        const { facts } = await proveArchive(await write(middle === v1 ? "b" : "a", bytes), {});
        assert.equal((await joined.describe()).facts.streamLastSequence, 18);
        assert.equal(facts.messages, 7);
        assert.deepEqual([facts.firstSequence, facts.lastSequence, facts.streamLastSequence], [3, 18, 18]);
        assert.deepEqual(
          facts.samples.filter((sequence) => sequence > 9),
          [10, 11, 13, 18],
        );
      }
    }));
});
