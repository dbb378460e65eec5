import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, it } from "node:test";
import { inTemporaryDirectory } from "../../../test/support/temporary-directory.ts";
import { metaEntries, packS2, type TestEntry, tarOf } from "../../../test/support/test-archive.ts";
import { blk, range } from "../../../test/support/v1-entries.ts";
import { writeBackup } from "../../../test/support/write-backup.ts";
import { editArchive } from "../edit/edit-archive.ts";
import { readBackup } from "../read-backup.ts";
import { type ArchiveVerdict, verifyArchive } from "./verify-archive.ts";

const first = blk(1, range(1, 40));
const second = blk(2, range(41, 50));
const third = blk(3, range(51, 90));

/** A backup like those of the `nats` CLI: the state from the start of the snapshot is next to the archive. */
async function verdictOf(
  directory: string,
  blocks: readonly TestEntry[],
  state: { readonly messages: number; readonly last_seq: number },
): Promise<ArchiveVerdict> {
  const config = { name: "S", subjects: [">"] };
  const path = writeBackup(join(directory, "S"), packS2(tarOf([...metaEntries("S"), ...blocks])), {
    format: "v1",
    config,
  });
  await writeFile(join(path, "backup.json"), JSON.stringify({ config, state }));
  const [stored] = await readBackup(path);
  assert.ok(stored);
  return verifyArchive(stored);
}

describe("a v1 archive without an index, compared with the state from the start of its snapshot", () => {
  it("is valid if both match", () =>
    inTemporaryDirectory(async (directory) => {
      const { sound, findings } = await verdictOf(directory, [first, second, third], { messages: 90, last_seq: 90 });
      assert.deepEqual([sound, findings], [true, []]);
    }));

  it("V1-37: is damaged if its last blocks are missing; the rest is readable, but no other command accepts it", () =>
    inTemporaryDirectory(async (directory) => {
      const { sound, findings, readable } = await verdictOf(directory, [first, second], { messages: 90, last_seq: 90 });
      assert.equal(sound, false);
      assert.deepEqual(
        findings.map(({ severity }) => severity),
        ["fatal"],
      );
      assert.match(
        findings[0]?.message ?? "",
        /ends at sequence 50, but the stream was at 90 when the snapshot started/,
      );
      assert.equal(readable?.report.live.messages, 50);
      assert.deepEqual([...(readable?.salvage.lost ?? [])], [[51, 90]]);
      const [stored] = await readBackup(join(directory, "S"));
      assert.ok(stored);
      await assert.rejects(editArchive(stored, { spec: {}, tool: "test" }), { code: "ARCHIVE_DAMAGED" });
    }));

  it("V1-38: gets a note if a block in the middle may be missing", () =>
    inTemporaryDirectory(async (directory) => {
      const { sound, findings } = await verdictOf(directory, [first, third], { messages: 90, last_seq: 90 });
      assert.equal(sound, true);
      assert.deepEqual(
        findings.map(({ severity }) => severity),
        ["note"],
      );
      assert.match(
        findings[0]?.message ?? "",
        /had 90 messages up to sequence 90 when the snapshot started, but the archive contains 80/,
      );
    }));

  it("V1-38: gets a note if it has more messages than the stream had", () =>
    inTemporaryDirectory(async (directory) => {
      const { sound, findings } = await verdictOf(directory, [first, second, third], { messages: 10, last_seq: 90 });
      assert.equal(sound, true);
      assert.match(
        findings[0]?.message ?? "",
        /had 10 messages .* contains 90\. .* already removed by limits or a purge/,
      );
    }));
});
