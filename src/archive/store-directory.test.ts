import assert from "node:assert/strict";
import { cpSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { gzipSync } from "node:zlib";
import { assertSameStream } from "../../test/support/compare-streams.ts";
import { fillStream } from "../../test/support/fill.ts";
import { restoreStreams } from "../../test/support/flat-restores.ts";
import { openTestSession } from "../../test/support/open-test-session.ts";
import { readStream } from "../../test/support/read-stream.ts";
import { createConsumer, createStream } from "../../test/support/stream-setup.ts";
import { inTemporaryDirectory } from "../../test/support/temporary-directory.ts";
import { LocalServer } from "../drill/servers/local-server.ts";
import { isRelightError } from "../errors.ts";
import { tarEnd, tarFile } from "../formats/tar/tar-writer.ts";
import { directorySources } from "../source/directory-source.ts";
import { openArchive } from "./open-archive.ts";
import { readBackup } from "./read-backup.ts";

describe("a copy of a server's store", { concurrency: 2 }, () => {
  it("in a .tgz is not taken for one of its streams", () =>
    inTemporaryDirectory(async (directory) => {
      const files = ["A", "B"].map((name) => tarFile(`streams/${name}/meta.inf`, Buffer.from(`{"name":"${name}"}`)));
      writeFileSync(join(directory, "store.tgz"), gzipSync(Buffer.concat([...files, tarEnd()])));
      const [stored = assert.fail()] = await readBackup(join(directory, "store.tgz"));
      await assert.rejects(openArchive(stored), { code: "BACKUP_INVALID", hint: /Extract the file/ });
    }));

  for (const version of ["2.10", "2.15"]) {
    it(`of nats-server ${version} is read like a backup: the whole store, an account, or one stream`, () =>
      inTemporaryDirectory(async (directory) => {
        await using server = await LocalServer.start({ version });
        await using session = await openTestSession(server.url);
        const { connection } = session.api;
        await createStream(connection, { name: "ORDERS", subjects: ["orders.>"] });
        await fillStream(connection, "ORDERS", { messages: 300, size: 300, kind: "json", subjects: ["orders.a"] });
        await createConsumer(connection, "ORDERS", { durable_name: "work" });
        const before = await readStream(connection, "ORDERS");
        cpSync(server.storeDirectory, join(directory, "copy"), { recursive: true });
        await session.api.deleteStream("ORDERS");

        const account = join(directory, "copy", "jetstream", "$G");
        for (const path of [join(directory, "copy"), account, join(account, "streams", "ORDERS")]) {
          const stored = await readBackup(path);
          assert.deepEqual(
            stored.map(({ stream }) => stream),
            ["ORDERS"],
            path,
          );
        }
        mkdirSync(join(account, "streams", "TORN", "msgs"), { recursive: true });
        writeFileSync(join(account, "streams", "TORN", "meta.inf"), "");
        const stored = await readBackup(account);
        const [torn, result] = await restoreStreams(session, {
          sources: directorySources(stored),
          ifExists: "fail",
          tool: "test",
        });
        assert.equal(result?.status, "restored", JSON.stringify(result));
        assert.equal(torn?.status === "failed" && torn.error.code, "ARCHIVE_DAMAGED");
        assertSameStream(before, await readStream(connection, "ORDERS"));

        writeFileSync(join(account, "streams", "ORDERS", "meta.key"), "");
        await assert.rejects(
          readBackup(account),
          (error) => isRelightError(error, "BACKUP_INVALID") && /encrypted/.test(error.message),
        );
        mkdirSync(join(directory, "empty"));
        await assert.rejects(readBackup(join(directory, "empty")), (error) =>
          isRelightError(error, "BACKUP_NOT_FOUND"),
        );
      }));
  }
});
