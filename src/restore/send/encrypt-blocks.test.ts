import assert from "node:assert/strict";
import { readdir, readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import { describe, it } from "node:test";
import { eventually } from "../../../test/support/eventually.ts";
import { fillStream } from "../../../test/support/fill.ts";
import { restoreStreams, type StreamRestoreResult } from "../../../test/support/flat-restores.ts";
import { MemoryStore } from "../../../test/support/memory-store.ts";
import { openTestSession } from "../../../test/support/open-test-session.ts";
import { createConsumer, purgeStream } from "../../../test/support/stream-setup.ts";
import { inTemporaryDirectory } from "../../../test/support/temporary-directory.ts";
import { testedCases } from "../../../test/support/tested-versions.ts";
import { UndoScene } from "../../../test/support/undo-scene.ts";
import { readBackup } from "../../archive/read-backup.ts";
import { backupStream } from "../../backup/stream/backup-stream.ts";
import { LocalCluster } from "../../drill/servers/local-cluster.ts";
import { LocalServer } from "../../drill/servers/local-server.ts";
import { RelightError } from "../../errors.ts";
import { extractArchive } from "../../extract/extract-archive.ts";
import type { IndexedBlock } from "../../formats/filestore/index-db.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { parseServerVersion } from "../../jetstream/server-version.ts";
import type { Session } from "../../jetstream/session.ts";
import { Repository } from "../../repository/repository.ts";
import { directorySources } from "../../source/directory-source.ts";
import { repositorySources } from "../../source/repository-source.ts";
import { selectStreams } from "../../source/select-streams.ts";
import { observeTarget } from "../plan/observe-target.ts";
import { prepareRestore } from "../plan/prepare-restore.ts";
import { verifyRestore } from "../plan/read-content.ts";
import { blockEndsOf } from "./encrypt-blocks.ts";
import { executeRestore } from "./execute-restore.ts";

/** Part of each subject, and so of each record. */
const marker = "private-subject";
const encryptionKey = "key of a test";
const tool = "test";

/** Blocks with one message, with thousands, and with a few large ones. Reading at any fixed stride would miss some. */
async function createFilled(session: Session): Promise<UndoScene> {
  const scene = new UndoScene("S", session, await Repository.init(new MemoryStore(), undefined));
  // A server reads, and so encrypts, the messages that are within the duplicate window.
  await scene.create({ duplicate_window: 100_000_000 });
  const fill = (token: string, messages: number, size: number): Promise<unknown> =>
    fillStream(scene.nc, "S", { messages, size, kind: "json", subjects: [`S.${marker}.${token}`] });
  // A restore verifies samples from six runs of messages, which must not reach every block.
  for (const messages of [3, 2_000, ...Array<number>(10).fill(1)]) {
    await fill("small", messages, 256);
    await fill("gap", 1_100, 256);
  }
  await fill("large", 14, 700_000);
  await purgeStream(scene.nc, "S", { filter: `S.${marker}.gap` });
  await createConsumer(scene.nc, "S", { durable_name: "ship", ack_policy: "explicit", description: marker });
  await scene.consume("ship", 2);
  await scene.backUp();
  return scene;
}

const latestSources = async ({ repository }: UndoScene) =>
  repositorySources(repository, await selectStreams(repository, { snapshot: "latest", streams: ["S"] }));

/** The server rewrites `index.db` only after two minutes, or when it stops. */
async function plaintextFiles(servers: readonly LocalServer[], { withIndex = false } = {}): Promise<string[]> {
  const files: string[] = [];
  for (const { storeDirectory } of servers) {
    for (const entry of await readdir(storeDirectory, { recursive: true, withFileTypes: true })) {
      // 2.9 lists the subjects of every stream in plaintext, whether it was restored or not.
      if (!entry.isFile() || entry.name.endsWith(".fss") || (entry.name === "index.db" && !withIndex)) continue;
      const path = join(entry.parentPath, entry.name);
      if ((await readFile(path)).includes(marker)) files.push(path.slice(storeDirectory.length));
    }
  }
  return files;
}

function faultsOf(result: StreamRestoreResult | undefined): readonly string[] {
  if (result && "error" in result) throw result.error;
  assert.equal(result?.status, "restored");
  return (result.done.outcome.faults ?? []).map(({ text }) => text);
}

describe("a restore to an encrypted server", () => {
  type Case = readonly [version: string, replicas: 1 | 3];
  const others = ["2.9", "2.11", "2.12", "2.14", "2.15"].map((version): Case => [version, 1]);
  for (const [version, replicas] of testedCases<Case>([["2.10", 1]], ...others, ["2.10", 3], ["2.14", 3])) {
    it(`leaves no message in plaintext on ${version}, R${replicas}`, () =>
      inTemporaryDirectory(async (scratch) => {
        const options = { version, encryptionKey };
        await using site = replicas === 1 ? await LocalServer.start(options) : await LocalCluster.start(options);
        const servers = site instanceof LocalCluster ? site.servers : [site];
        await using session = await openTestSession(site.url);
        const scene = await createFilled(session);
        await backupStream(session, { stream: "S", directory: join(scratch, "backup"), tool });
        const fromDirectory = directorySources(await readBackup(join(scratch, "backup")));
        const fromRepository = await latestSources(scene);
        const check = async (label: string, result: StreamRestoreResult | undefined): Promise<void> => {
          assert.deepEqual(faultsOf(result), [], label);
          // Files come and go while replicas catch up.
          assert.deepEqual(await eventually(() => plaintextFiles(servers)), [], label);
        };

        await purgeStream(scene.nc, "S");
        await check("undo", await scene.undo());
        await session.api.deleteStream("S");
        await check(
          "directory",
          (await restoreStreams(session, { sources: fromDirectory, ifExists: "fail", tool }))[0],
        );
        await scene.publish(1);
        const replace = { sources: fromRepository, ifExists: "replace", safetyDirectory: scratch, tool } as const;
        await check("replace", (await restoreStreams(session, replace))[0]);

        await Promise.all(servers.map((server) => server.terminate("SIGTERM")));
        assert.deepEqual(await plaintextFiles(servers, { withIndex: true }), [], "after a shutdown");
      }));
  }

  it("reports blocks that it could not read, and covers resumed restores and extractions", ({ mock }) =>
    inTemporaryDirectory(async (scratch) => {
      await using server = await LocalServer.start({ version: "2.10", encryptionKey });
      await using session = await openTestSession(server.url);
      const scene = await createFilled(session);
      await backupStream(session, { stream: "S", directory: join(scratch, "backup"), tool });
      const sources = await latestSources(scene);

      const { request } = JetStreamApi.prototype;
      const failures = [
        new RelightError("PERMISSION_DENIED", "not allowed"),
        new RelightError("API_ERROR", "no message found", { context: { errCode: 10037 } }),
      ];
      for (const failure of failures) {
        mock.method(
          JetStreamApi.prototype,
          "request",
          function (this: JetStreamApi, ...args: Parameters<typeof request>) {
            const readsBlock = JSON.stringify(args[1] ?? {}).includes("next_by_subj");
            return readsBlock ? Promise.reject(failure) : request.apply(this, args);
          },
        );
        await session.api.deleteStream("S");
        const [result] = await restoreStreams(session, { sources, ifExists: "fail", tool });
        assert.match(faultsOf(result).join(), /messages of "S" may be in plaintext/);
        mock.restoreAll();
      }
      assert.notDeepEqual(await plaintextFiles([server]), []);

      // The run that resumes an interrupted one has not seen the archive.
      const [source = assert.fail()] = sources;
      const target = await observeTarget(session);
      const planned = prepareRestore(source, await source.describe(), target, { ifExists: "fail" });
      const { outcome } = await executeRestore(session, await verifyRestore(planned, {}), { isSent: true });
      assert.deepEqual([outcome.faults, await plaintextFiles([server])], [undefined, []]);

      // Nothing on a new disk shows that its server is encrypted.
      await server.terminate("SIGTERM");
      await rm(join(server.storeDirectory, "jetstream"), { recursive: true });
      const [stored] = await readBackup(join(scratch, "backup"));
      assert.ok(stored);
      await extractArchive(stored, {
        storeDirectory: server.storeDirectory,
        version: parseServerVersion(server.version),
      });
      await server.launch();
      assert.deepEqual(await plaintextFiles([server], { withIndex: true }), []);
    }));
});

describe("the blocks of an archive's index", () => {
  const block = (first: number, last: number, messages: number): IndexedBlock => {
    return { number: first, first, last, messages, firstTime: 0n, lastTime: 0n };
  };

  it("are read at their last live message, because a server loads no block for a deleted one", () => {
    const live = SequenceRanges.from([
      [1, 2],
      [4, 4],
      [11, 25],
    ]);
    assert.deepEqual(
      blockEndsOf({ blocks: [block(1, 10, 3), block(11, 20, 10), block(21, 30, 5)], live }),
      [4, 20, 25],
    );
  });

  it("cannot all be read if one has only deleted messages", () => {
    const live = SequenceRanges.from([[11, 20]]);
    assert.equal(blockEndsOf({ blocks: [block(11, 10, 0), block(11, 20, 10)], live }), undefined);
  });
});
