import assert from "node:assert/strict";
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, it } from "node:test";
import { archiveV2 } from "../../test/support/natsarc-writer.ts";
import { inTemporaryDirectory } from "../../test/support/temporary-directory.ts";
import { metaEntries, packS2, tarOf } from "../../test/support/test-archive.ts";
import { blk, range } from "../../test/support/v1-entries.ts";
import { writeBackup } from "../../test/support/write-backup.ts";
import { checkArchive } from "./read/scan-archive.ts";
import type { StoredStream } from "./stored-stream.ts";
import { findBackupsIn, verifyBackup } from "./verify-backups.ts";

const archive = packS2(tarOf([...metaEntries("S"), blk(1, range(1, 10))]));
const write = (path: string, bytes = archive): string =>
  writeBackup(path, bytes, { format: "v1", config: { name: "S" } });

async function soundnessIn(path: string): Promise<readonly boolean[]> {
  const verdicts = await Array.fromAsync((await findBackupsIn(path)).backups, (backup) => verifyBackup({}, backup));
  for (const { sound, findings } of verdicts)
    assert.equal(
      sound,
      findings.every(({ severity }) => severity !== "fatal"),
    );
  return verdicts.map(({ sound }) => sound);
}

describe("the verification of backup directories", () => {
  it("fails a truncated archive and a backup that cannot be opened, and passes the others", () =>
    inTemporaryDirectory(async (directory) => {
      write(join(directory, "A"));
      write(join(directory, "B"), archive.subarray(0, -20));
      await mkdir(join(directory, "C"));
      await writeFile(join(directory, "C", "backup.json"), "{");
      assert.deepEqual(await soundnessIn(directory), [true, false, false]);
    }));

  it("fails a .tgz that cannot be unpacked", () =>
    inTemporaryDirectory(async (directory) => {
      const path = join(directory, "stream_S.tgz");
      await writeFile(path, Buffer.from([0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 3, 0xff, 0xff]));
      assert.deepEqual(await soundnessIn(path), [false]);
    }));

  it("fails an object store with an object that lacks a chunk", () =>
    inTemporaryDirectory(async (directory) => {
      const config = { name: "OBJ_files", subjects: ["$O.files.C.>", "$O.files.M.>"] };
      for (const chunks of [1, 2]) {
        const meta = JSON.stringify({ name: "a", nuid: "id", size: chunks, chunks });
        const messages = [
          { sequence: 1, name: "$O.files.C.id", time: 1n, payload: "x" },
          { sequence: 2, name: "$O.files.M.YQ==", time: 2n, payload: meta },
        ];
        const bytes = packS2(archiveV2({ state: { messages: 2, first_seq: 1, last_seq: 2 }, messages }));
        const path = writeBackup(join(directory, `${chunks}`), bytes, { format: "v2", config });
        assert.deepEqual(await soundnessIn(path), [chunks === 1]);
      }
    }));

  it("fails an intact archive whose checksum or message count is not that of its manifest", () =>
    inTemporaryDirectory(async (directory) => {
      const { source } = (await findBackupsIn(write(join(directory, "S")))).backups[0] ?? assert.fail();
      const { sha256: actual } = await checkArchive(source, undefined, {});
      for (const [sha256, messages, isSound] of [
        [actual, 10, true],
        ["0".repeat(64), 10, false],
        [actual, 11, false],
      ] as const) {
        const manifest = { archive: { sha256, bytes: archive.length }, content: { messages } };
        const { sound, hashed } = await verifyBackup({}, { source: { ...source, manifest } as StoredStream });
        assert.deepEqual([sound, hashed], [isSound, true]);
      }
    }));
});
