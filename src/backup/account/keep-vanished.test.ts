import assert from "node:assert/strict";
import { readdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { it } from "node:test";
import { ReadableServer } from "../../../test/support/readable-server.ts";
import { inTemporaryDirectory } from "../../../test/support/temporary-directory.ts";
import { backupConfiguration } from "./backup-configuration.ts";

const configFiles = (stream: string): string[] => [`stream_${stream}.json`, `stream_${stream}_consumer_idle.json`];

it("forced backups keep the data of a deleted stream, even if all its JSON files are damaged", () =>
  inTemporaryDirectory(async (parent) => {
    const directory = join(parent, "backup");
    const server = new ReadableServer();
    const deleted = ["GONE", "LIVE_consumer_DAMAGED"];
    for (const stream of ["LIVE", ...deleted]) server.create(stream);
    await backupConfiguration(server.session, { directory, data: false });
    for (const stream of server.streams.keys()) await writeFile(join(directory, `stream_${stream}.tgz`), stream);
    for (const file of configFiles("LIVE_consumer_DAMAGED")) await writeFile(join(directory, file), "{");
    for (const stream of deleted) server.streams.delete(stream);

    const expectedFiles = [
      ...configFiles("LIVE"),
      ...configFiles("GONE"),
      ...deleted.map((stream) => `stream_${stream}.tgz`),
    ];
    for (const run of ["with damaged JSON files", "without JSON files"]) {
      const reported: string[] = [];
      await backupConfiguration(server.session, {
        directory,
        data: false,
        force: true,
        onVanished: (streams) => reported.push(...streams),
      });
      assert.deepEqual((await readdir(directory)).sort(), expectedFiles.toSorted(), run);
      assert.deepEqual(reported, deleted, run);
    }
    for (const stream of deleted) assert.equal(await readFile(join(directory, `stream_${stream}.tgz`), "utf8"), stream);
  }));
