import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { archiveV2 } from "../../test/support/natsarc-writer.ts";
import { inTemporaryDirectory } from "../../test/support/temporary-directory.ts";
import { packS2 } from "../../test/support/test-archive.ts";
import { writeBackup } from "../../test/support/write-backup.ts";
import { editArchive } from "../archive/edit/edit-archive.ts";
import { readBackup } from "../archive/read-backup.ts";
import { isRelightError } from "../errors.ts";
import { parseBackupJson } from "../formats/directory/backup-json.ts";
import { settleConfigValues } from "../formats/directory/config-values.ts";

describe("a backup whose backup.json was edited", () => {
  it("is read as it was saved, and numbers in quotes are accepted", () =>
    inTemporaryDirectory(async (directory) => {
      const config = { name: "S", subjects: [">"], max_msgs: "-1", sealed: "false" };
      const path = writeBackup(join(directory, "b"), packS2(archiveV2({})), { format: "v2", config });
      const text = readFileSync(join(path, "backup.json"), "utf8");
      writeFileSync(join(path, "backup.json"), `\ufeff${text}`, "utf16le");
      const [stored] = await readBackup(path);
      assert.deepEqual([stored?.config?.max_msgs, stored?.config?.sealed], [-1, false]);
      writeFileSync(join(path, "backup.json"), text.replace('"-1"', '"many"'));
      await assert.rejects(readBackup(path), (error) => {
        return (
          isRelightError(error, "BACKUP_INVALID") &&
          /line 1: "max_msgs" must be an integer, but found "many"/.test(error.message)
        );
      });
    }));

  it("may have large numbers in quotes, and keywords in any letter case; unknown keywords are refused", () => {
    const options = { name: "f.json", code: "USAGE", line: () => 3 } as const;
    const typed = { max_age: "864000000000000000", retention: "Limits ", storage: "FILE", compression: "zstd" };
    const settled = { max_age: 864000000000000000, retention: "limits", storage: "file", compression: "zstd" };
    assert.deepEqual(settleConfigValues(typed, options), settled);
    for (const wrong of [{ retention: "limits." }, { storage: "on disk" }, { max_bytes: "9007199254740993" }]) {
      assert.throws(() => settleConfigValues(wrong, options), /f\.json, line 3: ".*must be/);
    }
  });

  it("has the values inside sources, placement and the like checked too", () => {
    const read = (fields: string): unknown =>
      parseBackupJson(Buffer.from(`{"config":{"name":"S",\n${fields}}}`), "f").config;
    assert.deepEqual(read('"sources":{"name":"A","opt_start_seq":"7"},"placement":{"tags":"ssd"}'), {
      name: "S",
      sources: [{ name: "A", opt_start_seq: 7 }],
      placement: { tags: ["ssd"] },
    });
    const times = '"sources":[{"opt_start_time":"2026-01-01"},\n{"opt_start_time":"2026-01-01T00:00:00Z"}]';
    for (const wrong of [
      times,
      '"sources":[null]',
      '"mirror":"A"',
      '"metadata":{"a":1}',
      '"max_msg_size":4294967296',
    ]) {
      assert.throws(() => read(wrong), /f, line 2: ".*must be/);
    }
  });

  it("is accepted if only its formatting changed; otherwise the error names the changed fields and gives a hint", () =>
    inTemporaryDirectory(async (directory) => {
      const config = { name: "S", subjects: ["s"], max_msgs: 10 };
      const source = writeBackup(join(directory, "b"), packS2(archiveV2({})), { format: "v2", config });
      const [stored = assert.fail()] = await readBackup(source);
      const path = join(directory, "proven");
      await editArchive(stored, { spec: {}, target: path, tool: "test" });
      const json = join(path, "backup.json");
      const text = readFileSync(json, "utf8");
      writeFileSync(json, `\ufeff${text.replaceAll("\n", "\r\n")}`);
      assert.equal((await readBackup(path)).length, 1);
      const manifest = join(path, "relight.json");
      writeFileSync(manifest, `\ufeff${readFileSync(manifest, "utf8")}`, "utf16le");
      writeFileSync(json, text.replace('"S"', '"NEW"'));
      await assert.rejects(readBackup(path), { hint: /--as NEW/ });
      writeFileSync(json, text.replace('"max_msgs": 10', '"max_msgs": 20'));
      await assert.rejects(readBackup(path), (error) => {
        return (
          isRelightError(error, "BACKUP_INVALID") && /: max_msgs\)$/.test(error.message) && /--config/.test(error.hint)
        );
      });
      // As the hint says, the changes do not matter if another configuration is passed.
      assert.equal((await readBackup(path, { otherConfig: true })).length, 1);
    }));
});
