import assert from "node:assert/strict";
import { join } from "node:path";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { readBackup } from "../../src/archive/read-backup.ts";
import { backupStream } from "../../src/backup/stream/backup-stream.ts";
import { apiError } from "../../src/jetstream/api-error.ts";
import { ApiErrorCode } from "../../src/jetstream/api-error-codes.ts";
import { JetStreamApi } from "../../src/jetstream/jetstream-api.ts";
import { directorySources } from "../../src/source/directory-source.ts";
import { assertSameStream } from "../support/cluster-harness/assert-same-stream.ts";
import { fillStream } from "../support/fill.ts";
import { restoreStreams } from "../support/flat-restores.ts";
import { readStream } from "../support/read-stream.ts";
import { StoryCluster } from "../support/story-cluster.ts";
import { createStream } from "../support/stream-setup.ts";
import { testedVersions } from "../support/tested-versions.ts";

const tool = "relight test";
const { request } = JetStreamApi.prototype;

// Busy clusters give these answers to one restore in hundreds. Here they are planted, and all requests are real.
for (const version of testedVersions(["2.15"], "2.10", "2.14")) {
  describe(`a restore to a cluster of nats-server ${version} whose servers lag behind`, () => {
    it("succeeds although its first answer is lost, and servers do not know of a new or a deleted stream yet", async (test) => {
      await using story = await StoryCluster.start(version);
      const { session, directory } = story;
      const { connection: nc } = session.api;
      await createStream(nc, { name: "S", subjects: ["s.>"] });
      await fillStream(nc, "S", { messages: 300, size: 300, kind: "json", subjects: ["s.a"] });
      const original = await readStream(nc, "S");
      await backupStream(session, { stream: "S", directory: join(directory, "S"), tool });
      await session.api.deleteStream("S");

      let restores = 0;
      const asked = new Set<string>();
      async function lagging(this: JetStreamApi, ...args: Parameters<typeof request>): Promise<unknown> {
        const [subject] = args;
        if (restores === 2 && /^STREAM\.(INFO|UPDATE|MSG)/.test(subject) && !asked.has(subject)) {
          asked.add(subject);
          throw apiError(subject, { code: 404, err_code: ApiErrorCode.streamNotFound });
        }
        const answer = await request.apply(this, args);
        if (subject !== "STREAM.RESTORE.S" || ++restores > 1) return answer;
        // The server gives up after 5 s without data.
        await sleep(6_000);
        throw apiError(subject, { code: 500, err_code: ApiErrorCode.streamRestoreFailed });
      }
      test.mock.method(JetStreamApi.prototype, "request", lagging);
      const stored = await readBackup(directory);
      const [result] = await restoreStreams(session, { sources: directorySources(stored), ifExists: "fail", tool });
      assert.ok(result?.status === "restored", result && "error" in result ? result.error : undefined);
      assert.ok(asked.has("STREAM.INFO.S"));
      await assertSameStream(nc, original);

      let stage: "exists" | "deleted" | "refused" = "exists";
      async function deleting(this: JetStreamApi, ...args: Parameters<typeof request>): Promise<unknown> {
        const [subject] = args;
        if (subject === "STREAM.DELETE.S" && stage === "exists") stage = "deleted";
        if (subject !== "STREAM.RESTORE.S" || stage !== "deleted") return await request.apply(this, args);
        stage = "refused";
        throw apiError(subject, { code: 400, err_code: ApiErrorCode.nameExistsCannotRestore });
      }
      // A second mock on top of the first would put the first one back at the end.
      test.mock.reset();
      test.mock.method(JetStreamApi.prototype, "request", deleting);
      await nc.request("s.a", "after the backup", { timeout: 60_000 });
      const replacing = {
        sources: directorySources(stored),
        ifExists: "replace",
        safetyDirectory: `${directory}/.safety`,
        tool,
      } as const;
      const [replaced] = await restoreStreams(session, replacing);
      assert.deepEqual([replaced?.status, stage], ["restored", "refused"]);
      await assertSameStream(nc, original);
    });
  });
}
