import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, it } from "node:test";
import { readBackup } from "../../src/archive/read-backup.ts";
import { backupStream } from "../../src/backup/stream/backup-stream.ts";
import { isRelightError } from "../../src/errors.ts";
import { HighwayHash } from "../../src/formats/filestore/highway-hash.ts";
import { streamHashKey } from "../../src/formats/filestore/highway-keys.ts";
import type { Session } from "../../src/jetstream/session.ts";
import { directorySources } from "../../src/source/directory-source.ts";
import { restoreStreams } from "../support/flat-restores.ts";
import { answerMs, jsRequest } from "../support/js-request.ts";
import { openTestSession } from "../support/open-test-session.ts";
import { publishAll, publishOne } from "../support/publish.ts";
import { RandomBytes } from "../support/random-bytes.ts";
import { readMessages } from "../support/read-messages.ts";
import { SmallDisk } from "../support/small-disk.ts";
import { StoryServer } from "../support/story-server.ts";
import { createStream } from "../support/stream-setup.ts";
import { testedVersions } from "../support/tested-versions.ts";

const tool = "relight test";
const bucket = { name: "KV_b", subjects: ["$KV.b.>"], max_msgs_per_subject: 1, allow_direct: true };
const keyOf = (subject: string): string => subject.slice("$KV.b.".length);

/** The value of a key as clients get it; undefined if the server has none. */
async function keyValue(session: Session, key: string): Promise<string | undefined> {
  const got = await session.api.connection.request(`$JS.API.DIRECT.GET.KV_b.$KV.b.${key}`, "", { timeout: answerMs });
  return got.headers?.code ? undefined : Buffer.from(got.data).toString("latin1");
}

/** The keys that a server lists. */
async function listed(session: Session): Promise<string[]> {
  const { state } = await jsRequest<{ state: { subjects?: Record<string, number> } }>(
    session.api.connection,
    "STREAM.INFO.KV_b",
    { subjects_filter: ">" },
  );
  return Object.keys(state.subjects ?? {})
    .map(keyOf)
    .sort();
}

/** Restores a backup, and compares the keys and values of the server with the messages of the archive. */
async function restoresFromMessages(session: Session, directory: string, archive: string): Promise<number> {
  const [result] = await restoreStreams(session, {
    sources: directorySources(await readBackup(directory)),
    ifExists: "fail",
    tool,
  });
  assert.equal(result?.status, "restored", JSON.stringify(result));
  const newest = new Map<string, string>();
  for (const { subject, payload } of readMessages(await readFile(join(directory, archive)))) {
    newest.set(keyOf(subject), payload);
  }
  assert.deepEqual(await listed(session), [...newest.keys()].sort());
  for (const [key, value] of newest) assert.equal(await keyValue(session, key), value, key);
  return newest.size;
}

for (const version of testedVersions(["2.10"], "2.15", "2.14")) {
  describe(`a backup of a broken bucket on nats-server ${version}`, () => {
    it("with a wrong key in its index: the restore follows the messages", async (context) => {
      await using story = await StoryServer.start(version);
      await createStream(story.nc, bucket);
      const puts = Array.from({ length: 60 }, (_, index) => ({
        subject: `$KV.b.k${index % 20}`,
        payload: `v${index}`,
      }));
      await publishAll(story.nc, puts);
      await story.server.terminate("SIGTERM");
      await renameInIndex(join(story.server.storeDirectory, "jetstream", "$G", "streams", "KV_b", "msgs", "index.db"));
      await story.server.launch();
      await using session = await openTestSession(story.server.url);
      // The bucket is really broken: one key is listed but has no value, another has a value but is not listed.
      const broken = await listed(session);
      assert.ok(broken.includes("x3") && !broken.includes("k3"), `the server lists ${broken}`);
      assert.equal(await keyValue(session, "x3"), undefined);

      const directory = story.path("backup");
      const made = await backupStream(session, { stream: "KV_b", directory, tool, attempts: 1 }).catch(
        (error: unknown) => error,
      );
      if (made instanceof Error) {
        assert.ok(isRelightError(made, "SNAPSHOT_INCOMPLETE") || isRelightError(made, "SNAPSHOT_FAILED"), made.message);
        context.diagnostic(`refused: ${made.message}`);
        return;
      }
      const { manifest } = made as Awaited<ReturnType<typeof backupStream>>;
      await session.api.deleteStream("KV_b");
      assert.equal(await restoresFromMessages(session, directory, manifest.archive.name), 20);
      assert.equal(await keyValue(session, "k3"), "v43");
    });

    it("with a full disk: the backup is verified or refused, and the restore follows the messages", async (context) => {
      using disk = SmallDisk.mount(4);
      if (!disk) return context.skip("no disk of a few MiB can be mounted here");
      await using story = await StoryServer.start(version, { storeDirectory: disk.path });
      await createStream(story.nc, bucket);
      const random = new RandomBytes("full");
      let acknowledged = 0;
      const refusal = await (async () => {
        for (; acknowledged < 1_000; acknowledged++) {
          await publishOne(story.nc, { subject: `$KV.b.k${acknowledged}`, payload: random.next(16 * 1024) });
        }
      })().catch((error: unknown) => String(error));
      assert.ok(refusal !== undefined && acknowledged > 50, `${acknowledged} of 1000: ${refusal}`);
      const directory = story.path("backup");
      const made = await backupStream(story.session, { stream: "KV_b", directory, tool, attempts: 1 }).catch(
        (error: unknown) => error,
      );
      if (made instanceof Error) {
        assert.ok(isRelightError(made) && made.code !== "INTERNAL", `a reason that has a name: ${made}`);
        context.diagnostic(`refused after ${acknowledged} keys: ${made.code}: ${made.message}`);
        return;
      }
      const { manifest } = made as Awaited<ReturnType<typeof backupStream>>;
      await using healthy = await StoryServer.start(version);
      const keys = await restoresFromMessages(healthy.session, directory, manifest.archive.name);
      context.diagnostic(`${keys} keys of ${acknowledged} that were acknowledged`);
      assert.ok(keys >= acknowledged, `${keys} of ${acknowledged} keys`);
    });
  });
}

/** Gives one subject in an index another name, with a right checksum. */
async function renameInIndex(path: string): Promise<void> {
  const bytes = await readFile(path);
  const at = bytes.indexOf("$KV.b.k3");
  assert.ok(at > 0);
  bytes.write("$KV.b.x3", at);
  const hash = new HighwayHash(streamHashKey("KV_b"));
  hash.update(bytes.subarray(0, bytes.length - 8));
  bytes.writeBigUInt64LE(hash.digest(), bytes.length - 8);
  await writeFile(path, bytes);
}
