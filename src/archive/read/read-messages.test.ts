import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join as joinPath } from "node:path";
import { describe, it } from "node:test";
import { archiveFixture } from "../../../test/support/fixtures.ts";
import { entryScanLayout } from "../../../test/support/natsarc-layout.ts";
import { archiveV2 } from "../../../test/support/natsarc-writer.ts";
import { StoryServer } from "../../../test/support/story-server.ts";
import { inTemporaryDirectory } from "../../../test/support/temporary-directory.ts";
import { join, packS2, unpackS2 } from "../../../test/support/test-archive.ts";
import { writeBackup } from "../../../test/support/write-backup.ts";
import { backupStream } from "../../backup/stream/backup-stream.ts";
import { isRelightError } from "../../errors.ts";
import { archiveName } from "../../formats/directory/backup-json.ts";
import { editArchive } from "../edit/edit-archive.ts";
import { readBackup } from "../read-backup.ts";
import { openSalvaged } from "../salvage/salvage-stored.ts";
import type { ReadOptions } from "./message-source.ts";
import { readMessages } from "./read-messages.ts";

const { archive, facts } = archiveFixture("2.15.1", "FIRST");
/** Position of the first chunk type, after the stream identifier of ten bytes. */
const typeAt = 10;

/** An archive with one chunk per message. The fourth chunk has a type that readers skip. */
function withHiddenMessage(): { readonly bytes: Uint8Array; readonly sequences: number[]; readonly hidden: number } {
  const decoded = unpackS2(archive);
  const entries = entryScanLayout(decoded);
  const messages = entries.filter(({ sequence }) => sequence > 0);
  const hidden = messages[3] as (typeof messages)[number];
  const end = (entries[entries.indexOf(hidden) + 1] as (typeof messages)[number]).offset;
  const parts = [decoded.subarray(0, hidden.offset), decoded.subarray(hidden.offset, end), decoded.subarray(end)];
  const packed = parts.map((part) => packS2(part, { compress: false }));
  (packed[1] as Uint8Array)[typeAt] = 0x81;
  return { bytes: join(packed), sequences: messages.map(({ sequence }) => sequence), hidden: hidden.sequence };
}

async function open(path: string) {
  const [stored] = await readBackup(path);
  assert.ok(stored);
  return stored;
}

/** The sequences that can be read, and the code of the error at the end. */
async function read(stored: Awaited<ReturnType<typeof open>>, options: ReadOptions = {}) {
  const sequences: number[] = [];
  try {
    for await (const messages of readMessages(stored, options)) sequences.push(...messages.map((one) => one.sequence));
  } catch (error) {
    assert.ok(isRelightError(error));
    return { sequences, error };
  }
  return { sequences, error: undefined };
}

describe("messages read from an archive", () => {
  it("end with an error if damage hides one of them, but not with --salvage", () =>
    inTemporaryDirectory(async (directory) => {
      const { bytes, sequences, hidden } = withHiddenMessage();
      const path = writeBackup(joinPath(directory, "b"), bytes, { format: "v2", config: facts.config });
      const stored = await open(path);
      const all = await read(stored);
      assert.deepEqual(
        all.sequences,
        sequences.filter((sequence) => sequence !== hidden),
      );
      assert.equal(all.error?.code, "ARCHIVE_DAMAGED");
      assert.match(all.error?.message ?? "", /stream\.arc\.s2: the archive is missing 1 message /);
      const one = await read(stored, { select: { firstSequence: hidden, lastSequence: hidden } });
      assert.deepEqual([one.sequences, one.error?.code], [[], "ARCHIVE_DAMAGED"]);
      await using salvaged = await openSalvaged(stored);
      assert.deepEqual(await read(salvaged.stored), { sequences, error: undefined });
    }));

  it("come at once from a v1 archive that was verified before: what is damaged shows only where it is read", () =>
    inTemporaryDirectory(async (directory) => {
      await using server = await StoryServer.start("2.10");
      await server.fill("S", 4);
      await backupStream(server.session, { stream: "S", directory: joinPath(directory, "b"), tool: "test" });
      const stored = await open(joinPath(directory, "b"));
      const bytes = readFileSync(stored.archive);
      const middle = Math.floor(bytes.length / 2);
      bytes[middle] = ~(bytes[middle] as number);
      writeFileSync(stored.archive, bytes);
      const { sequences, error } = await read(stored);
      assert.ok(sequences.length > 10, `${sequences.length} messages were read`);
      assert.equal(error?.code, "ARCHIVE_DAMAGED");
    }));

  it("end with an error if the archive was replaced by another one", () =>
    inTemporaryDirectory(async (directory) => {
      const from = writeBackup(joinPath(directory, "from"), archive, { format: "v2", config: facts.config });
      const target = joinPath(directory, "b");
      await editArchive(await open(from), { spec: {}, tool: "test", target });
      const stored = await open(target);
      writeFileSync(joinPath(target, archiveName("v2")), packS2(archiveV2({ messages: [{ sequence: 7, name: "a" }] })));
      const { sequences, error } = await read(stored);
      assert.deepEqual([sequences, error?.code], [[7], "ARCHIVE_DAMAGED"]);
    }));
});
