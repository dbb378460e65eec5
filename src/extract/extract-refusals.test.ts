import assert from "node:assert/strict";
import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { archiveFixture } from "../../test/support/fixtures.ts";
import { inTemporaryDirectory } from "../../test/support/temporary-directory.ts";
import { proveArchive } from "../archive/prove-archive.ts";
import { readBackup, type StoredStream } from "../archive/read-backup.ts";
import { LocalCluster } from "../drill/servers/local-cluster.ts";
import { LocalServer } from "../drill/servers/local-server.ts";
import { type ErrorCode, isRelightError, RelightError } from "../errors.ts";
import { formatBackupJson } from "../formats/directory/backup-json.ts";
import { DirectorySource } from "../source/directory-source.ts";
import { executeExtract } from "./execute-extract.ts";
import { extractArchive } from "./extract-archive.ts";
import { observeStore } from "./observe-store.ts";
import { planExtract } from "./plan-extract.ts";

const treeOf = async (directory: string): Promise<string[]> => (await readdir(directory, { recursive: true })).sort();

async function isRefused(made: Promise<unknown>, code: ErrorCode, reason: string, text: RegExp): Promise<void> {
  await assert.rejects(made, (error) => {
    assert.ok(isRelightError(error, code), String(error));
    const refusals = error.context.refusals as readonly { readonly code: string }[];
    assert.deepEqual(
      refusals.map((one) => one.code),
      [reason],
    );
    assert.match(error.message, text);
    assert.ok(error.hint.length > 10);
    return true;
  });
}

describe("a stream that cannot be extracted", () => {
  let directory: string;
  let stored: StoredStream;
  before(async () => {
    directory = await mkdtemp(join(tmpdir(), "relight-extract-"));
    const { archive, facts } = archiveFixture("2.14.6", "CONSUMED");
    const { config } = facts;
    await writeFile(join(directory, "backup.json"), formatBackupJson({ config, state: { ...facts.state } }));
    await writeFile(join(directory, "stream.tar.s2"), archive);
    const [one] = await readBackup(directory);
    assert.ok(one);
    stored = one;
  });
  after(() => rm(directory, { recursive: true, force: true }));

  it("is refused while a server uses the store, even an empty one", {
    skip: process.platform !== "linux",
  }, async () => {
    await using server = await LocalServer.start({ version: "2.15" });
    const { storeDirectory } = server;
    const before = await treeOf(storeDirectory);
    await isRefused(
      extractArchive(stored, { storeDirectory }),
      "RESTORE_REFUSED",
      "in-use",
      /is in use by nats-server.* \(PID \d+/,
    );
    assert.deepEqual(await treeOf(storeDirectory), before);
    await server.terminate("SIGTERM");
    await extractArchive(stored, { storeDirectory });
  });

  it("is refused in the store of a server in a cluster", async () => {
    const cluster = await LocalCluster.start({ version: "2.15" });
    try {
      for (const server of cluster.servers) await server.terminate("SIGTERM");
      const storeDirectory = cluster.servers[0]?.storeDirectory ?? "";
      const made = extractArchive(stored, { storeDirectory, account: "APP" });
      await isRefused(
        made,
        "RESTORE_REFUSED",
        "clustered",
        /clustered server \(jetstream\/SYS\/_js_\), which deletes streams/,
      );
    } finally {
      await cluster.stop();
    }
  });

  it("is refused if its name or subjects are taken, and if the directory is not a store", () =>
    inTemporaryDirectory(async (storeDirectory) => {
      await extractArchive(stored, { storeDirectory });
      const all = await treeOf(storeDirectory);
      await isRefused(
        extractArchive(stored, { storeDirectory }),
        "STREAM_EXISTS",
        "exists",
        /"CONSUMED" already exists/,
      );
      // The server would load only one of the two streams.
      const copy = extractArchive(stored, { storeDirectory, name: "COPY" });
      await isRefused(copy, "RESTORE_REFUSED", "subjects", /overlaps with "CONSUMED\.>" in stream "CONSUMED"/);
      const inside = join(storeDirectory, "jetstream");
      await isRefused(
        extractArchive(stored, { storeDirectory: inside }),
        "RESTORE_REFUSED",
        "inside-store",
        /is a subdirectory of a nats-server store/,
      );
      const missing = join(storeDirectory, "no", "store");
      await isRefused(
        extractArchive(stored, { storeDirectory: missing }),
        "RESTORE_REFUSED",
        "no-store",
        /not a directory/,
      );
      await isRefused(
        extractArchive(stored, { storeDirectory: directory }),
        "RESTORE_REFUSED",
        "no-store",
        /no jetstream/,
      );
      assert.deepEqual(await treeOf(storeDirectory), all);
    }));

  it("leaves no files if the archive is damaged, the run is cancelled, or another stream appears", () =>
    inTemporaryDirectory(async (scratch) => {
      const storeDirectory = join(scratch, "store");
      await mkdir(storeDirectory);
      const cut = join(scratch, "cut.s2");
      const archiveBytes = stored.archiveBytes - 100;
      await writeFile(cut, (await readFile(stored.archive)).subarray(0, archiveBytes));
      const damaged = extractArchive(
        { ...stored, archive: cut, archiveBytes, manifest: undefined },
        { storeDirectory },
      );
      await assert.rejects(damaged, (error) => isRelightError(error, "ARCHIVE_DAMAGED"));
      assert.deepEqual(await treeOf(storeDirectory), []);

      const controller = new AbortController();
      const cancelled = extractArchive(stored, {
        storeDirectory,
        signal: controller.signal,
        onEvent: ({ kind }) => kind === "writing" && controller.abort(new RelightError("CANCELLED", "cancelled")),
      });
      await assert.rejects(cancelled, (error) => isRelightError(error, "CANCELLED"));
      assert.deepEqual(await treeOf(storeDirectory), []);

      const target = join(storeDirectory, "jetstream/$G/streams/CONSUMED");
      let appeared: Promise<unknown> | undefined;
      const raced = extractArchive(stored, {
        storeDirectory,
        onEvent: ({ kind }) => {
          if (kind === "writing") appeared ??= mkdir(target, { recursive: true });
        },
      });
      await assert.rejects(raced, (error) => isRelightError(error, "STREAM_EXISTS"));
      assert.ok(appeared);
      assert.deepEqual(await readdir(join(storeDirectory, "jetstream/$G")), ["streams"]);
      assert.deepEqual(await readdir(target), []);
    }));

  it("is not moved into the store if the server was started meanwhile", {
    skip: process.platform !== "linux",
  }, async () => {
    await using server = await LocalServer.start({ version: "2.14" });
    await server.terminate("SIGTERM");
    const { storeDirectory } = server;
    const { config } = stored;
    assert.ok(config);
    const { facts } = await proveArchive(stored, {});
    const source = { config, facts, created: undefined, expired: 0, now: Date.now() };
    const plan = planExtract(source, await observeStore(storeDirectory, "$G"), {}, undefined);
    await server.launch();
    const before = await treeOf(storeDirectory);
    await isRefused(
      executeExtract(plan, { source: new DirectorySource(stored) }),
      "RESTORE_REFUSED",
      "in-use",
      /is in use by/,
    );
    assert.deepEqual(await treeOf(storeDirectory), before);
  });
});
