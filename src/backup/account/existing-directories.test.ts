import assert from "node:assert/strict";
import fs from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { failFileSystem } from "../../../test/support/failing-file-system.ts";
import { readTree, writeTree } from "../../../test/support/file-tree.ts";
import { apiFailure, ReadableServer } from "../../../test/support/readable-server.ts";
import { inTemporaryDirectory } from "../../../test/support/temporary-directory.ts";
import { convertAccount } from "../../archive/edit/convert-account.ts";
import { readAccountDirectory } from "../../archive/edit/read-account-directory.ts";
import { manifestName } from "../../formats/directory/manifest.ts";
import { partialName } from "../../system/files/dead-leftovers.ts";
import { backupStream } from "../stream/backup-stream.ts";
import { backupAccount } from "./backup-account.ts";
import { backupConfiguration } from "./backup-configuration.ts";

const tool = "test";
const oldBackup = { "S/backup.json": "old" };

/** Memory streams need no snapshot, which the fake server cannot make. */
function serverWith(...streams: string[]): ReadableServer {
  const server = new ReadableServer();
  for (const name of streams) server.create(name, { storage: "memory" });
  return server;
}

describe("an existing stream backup", () => {
  it("is kept without force, and if the new one is incomplete or cancelled", () =>
    inTemporaryDirectory(async (root) => {
      const server = serverWith("S");
      const options = { stream: "S", directory: join(root, "S"), tool, attempts: 1 };
      writeTree(root, oldBackup);
      await assert.rejects(backupStream(server.session, options), { code: "BACKUP_EXISTS" });

      let reads = 0;
      server.onRequest = (subject) =>
        subject === "STREAM.MSG.GET.S" && ++reads === 5 ? apiFailure(404, 10037) : undefined;
      await assert.rejects(backupStream(server.session, { ...options, force: true }), { code: "SNAPSHOT_INCOMPLETE" });

      const cancellation = new AbortController();
      using _cancelAtManifest = failFileSystem(fs.promises, "open", (path) => {
        if (path.endsWith(manifestName)) cancellation.abort();
        return false;
      });
      await assert.rejects(backupStream(server.session, { ...options, force: true, signal: cancellation.signal }), {
        name: "AbortError",
      });
      assert.deepEqual(readTree(root), oldBackup);
    }));

  it("is replaced by a forced account backup, which keeps everything else", () =>
    inTemporaryDirectory(async (directory) => {
      const { session } = serverWith("S", "T", "PHOTOS");
      const leftover = (await partialName("GONE")).replace(`-${process.pid}-`, "-2147483647-");
      const kept = {
        "PHOTOS/backup.json.txt": "mine",
        "GONE/backup.json": "incomplete",
        [`${leftover}.replaced/backup.json`]: "complete",
      };
      writeTree(directory, { ...kept, ...oldBackup, [`T/${manifestName}`]: "old" });
      await assert.rejects(backupAccount(session, { directory, tool }), { code: "BACKUP_EXISTS" });
      const { results, vanished } = await backupAccount(session, { directory, tool, force: true, parallel: 1 });
      assert.deepEqual(results.map(({ stream, status }) => `${stream} ${status}`).sort(), [
        "PHOTOS failed",
        "S backed-up",
        "T backed-up",
      ]);
      assert.deepEqual(vanished, ["GONE"]);
      assert.partialDeepStrictEqual(readTree(directory), kept);
    }));

  it("is not overwritten by a conversion without force, or by a dry run", () =>
    inTemporaryDirectory(async (root) => {
      await backupAccount(serverWith("S").session, { directory: join(root, "source"), tool });
      const source = (await readAccountDirectory(join(root, "source")))!;
      const cases = [
        { file: "S/backup.json", tgz: false, outcome: "BACKUP_EXISTS" },
        { file: "stream_S.tgz", tgz: true, outcome: "BACKUP_EXISTS" },
        { file: "stream_S.json", tgz: true, outcome: "FILE_SYSTEM" },
        { file: "stream_S.json", tgz: true, force: true, dryRun: true, outcome: "converted" },
      ];
      for (const [index, { file, outcome, ...options }] of cases.entries()) {
        const target = join(root, String(index));
        writeTree(target, { [file]: "old" });
        const edit = () => ({ spec: {}, storage: "file" as const, tool, force: options.force });
        const [result] = await convertAccount(source, { ...options, target, salvage: false, edit });
        assert.equal(result?.status === "failed" ? result.error.code : result?.status, outcome);
        assert.deepEqual(readTree(target), { [file]: "old" });
      }
    }));
});

describe("an existing backup in the config layout", () => {
  type BackUp = (force?: boolean) => Promise<unknown>;
  const withBackup = (test: (server: ReadableServer, directory: string, backUp: BackUp) => Promise<void>) => () =>
    inTemporaryDirectory(async (root) => {
      const server = serverWith("S", "S2", "T");
      const directory = join(root, "backup");
      const backUp: BackUp = (force) => backupConfiguration(server.session, { directory, data: false, force });
      await backUp();
      writeTree(directory, { "stream_S.tgz": "old", "stream_S2.tgz": "last copy" });
      await test(server, directory, backUp);
    });

  it(
    "is kept without force, if one stream fails, and if the account is empty",
    withBackup(async (server, directory, backUp) => {
      const before = readTree(directory);
      await assert.rejects(backUp(), { code: "BACKUP_EXISTS" });
      server.onRequest = (subject) => (/^CONSUMER\..*\.T$/.test(subject) ? apiFailure(500, 10051) : undefined);
      await assert.rejects(backUp(true), { code: "PARTIAL" });
      server.streams.clear();
      await assert.rejects(backUp(true), { code: "NO_STREAMS" });
      assert.deepEqual(readTree(directory), before);
    }),
  );

  it(
    "is kept if the directory has any other file",
    withBackup(async (_server, directory, backUp) => {
      for (const name of ["my_stream_S.json", "stream_S.json.bak"]) {
        writeTree(directory, { [name]: "mine" });
        await assert.rejects(backUp(true), { code: "BACKUP_EXISTS" });
        fs.rmSync(join(directory, name));
      }
    }),
  );

  it(
    "passes on the files of deleted streams, or is kept if that fails",
    withBackup(async (server, directory, backUp) => {
      const before = readTree(directory);
      for (const name of ["S2", "T"]) server.streams.delete(name);
      using _noLinks = failFileSystem(fs.promises, "link", (path) => path.endsWith(".tgz"));
      {
        using _noCopies = failFileSystem(fs.promises, "copyFile", () => true);
        await assert.rejects(backUp(true), { code: "FILE_SYSTEM" });
        assert.deepEqual(readTree(directory), before);
      }
      await backUp(true);
      const after = readTree(directory);
      assert.deepEqual(
        Object.keys(before).filter((name) => !(name in after)),
        ["stream_S.tgz"],
      );
      assert.equal(after["stream_S2.tgz"], "last copy");
    }),
  );
});
