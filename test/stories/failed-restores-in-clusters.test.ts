import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { readBackup } from "../../src/archive/read-backup.ts";
import { backupStream } from "../../src/backup/stream/backup-stream.ts";
import type { LocalCluster } from "../../src/drill/servers/local-cluster.ts";
import { isRelightError } from "../../src/errors.ts";
import type { Session } from "../../src/jetstream/session.ts";
import { directorySources } from "../../src/source/directory-source.ts";
import { assertSameStream } from "../support/compare-streams.ts";
import { eventually } from "../support/eventually.ts";
import { fillStream } from "../support/fill.ts";
import { restoreStreams } from "../support/flat-restores.ts";
import { openTestSession } from "../support/open-test-session.ts";
import { publishAll } from "../support/publish.ts";
import { readStream } from "../support/read-stream.ts";
import { StoryCluster } from "../support/story-cluster.ts";
import { createStream } from "../support/stream-setup.ts";
import { TcpProxy } from "../support/tcp-proxy.ts";
import { isLong, widens } from "../support/tested-versions.ts";

const tool = "relight test";

/** Versions and numbers of replicas. */
const clusters = isLong ? { "2.15": [1, 3], "2.14": [1, 3], "2.12": [1, 3], "2.10": [1, 3] } : { "2.15": [3] };

for (const [version, counts] of Object.entries(clusters)) {
  describe(`a restore to a cluster of nats-server ${version} with a cut connection`, () => {
    let story: StoryCluster;
    let cluster: LocalCluster;
    let session: Session;
    let directory: string;
    before(async () => {
      story = await StoryCluster.start(version);
      ({ cluster, session, directory } = story);
    });
    after(() => story?.[Symbol.asyncDispose]());

    for (const replicas of counts) {
      it(`a restore that is cut off leaves nothing on the server, and a second run succeeds, with ${replicas} of ${replicas} replicas`, async () => {
        const { connection: nc } = session.api;
        const name = `CUT${replicas}`;
        await createStream(nc, { name, subjects: [`${name}.>`], num_replicas: replicas });
        const subjects = [`${name}.a`, `${name}.b`];
        await fillStream(nc, name, { messages: 512, size: 16 * 1024, kind: "random", subjects });
        const original = await readStream(nc, name);
        const path = join(directory, name);
        await backupStream(session, { stream: name, directory: path, tool });
        await session.api.deleteStream(name);

        const [first = ""] = cluster.urls;
        await using proxy = await TcpProxy.start({ targetPort: Number(new URL(first).port) });
        await using far = await openTestSession(proxy.url, "5s");
        const stored = await readBackup(path);
        const [failed] = await restoreStreams(far, {
          sources: directorySources(stored),
          ifExists: "fail",
          tool,
          onEvent: (event) => {
            if (event.kind === "planned") proxy.cutAfter("toServer", 3 * 2 ** 20);
          },
        });
        assert.ok(
          failed?.status === "failed" && isRelightError(failed.error, "CONNECTION_LOST"),
          JSON.stringify(failed),
        );
        assert.equal(failed.error.context.left, undefined, failed.error.message);
        // All servers learn of a deletion a moment later.
        await eventually(async () => assert.deepEqual(await session.api.streamNames(), []));

        const [second] = await restoreStreams(session, { sources: directorySources(stored), ifExists: "fail", tool });
        assert.equal(second?.status, "restored", JSON.stringify(second));
        assertSameStream(original, await readStream(nc, name));
        await session.api.deleteStream(name);
      });
    }

    it("names the placement settings if no server can have the stream", async () => {
      const { connection: nc } = session.api;
      await createStream(nc, { name: "PLACED", subjects: ["placed.>"] });
      await fillStream(nc, "PLACED", { messages: 10, size: 300, kind: "json", subjects: ["placed.a"] });
      const path = join(directory, "placed");
      await backupStream(session, { stream: "PLACED", directory: path, tool });
      await session.api.deleteStream("PLACED");
      const stored = await readBackup(path);
      const [result] = await restoreStreams(session, {
        sources: directorySources(stored),
        ifExists: "fail",
        tags: ["nowhere"],
        tool,
      });
      assert.ok(result?.status === "failed" && isRelightError(result.error, "RESTORE_FAILED"), JSON.stringify(result));
      assert.match(result.error.message, /no suitable peers/);
      assert.match(
        result.error.hint,
        /No running server can host the stream. .*requires tag nowhere.*--drop-placement/,
      );
      assert.deepEqual(await session.api.streamNames(), []);
    });

    if (version === "2.15") {
      it("V1-78: an origin and its copy are both put back, and nothing is copied twice", widens, async () => {
        const { connection: nc } = session.api;
        await createStream(nc, { name: "ORIGIN", subjects: ["origin.>"] });
        await createStream(nc, { name: "COPY", subjects: ["copy.>"], sources: [{ name: "ORIGIN" }] });
        const copied = (count: number): Promise<void> =>
          eventually(async () => assert.ok((await session.api.streamInfo("COPY")).state.messages >= count));
        await fillStream(nc, "ORIGIN", { messages: 300, size: 16 * 1024, kind: "random", subjects: ["origin.a"] });
        await publishAll(nc, [{ subject: "copy.own", payload: "its own" }]);
        await copied(301);
        for (const name of ["ORIGIN", "COPY"]) {
          await backupStream(session, { stream: name, directory: join(directory, "both", name), tool });
        }
        await publishAll(nc, [{ subject: "origin.b", payload: "later" }]);
        await copied(302);
        const before = await readStream(nc, "COPY");

        const aborted = new AbortController();
        const events: string[] = [];
        const results = await restoreStreams(session, {
          sources: directorySources(await readBackup(join(directory, "both"))),
          ifExists: "replace",
          tool,
          safetyDirectory: join(directory, "safety"),
          signal: aborted.signal,
          onEvent: (event) => {
            if (event.kind === "put-back") events.push(event.stream);
            if (event.kind === "sending" && event.stream === "ORIGIN") aborted.abort();
          },
        });
        assert.deepEqual(
          results.map(({ status }) => status),
          ["failed", "failed"],
        );
        assert.deepEqual(events, ["ORIGIN", "COPY"]);
        assert.equal((await session.api.streamInfo("ORIGIN")).state.messages, 301);
        assertSameStream(before, await readStream(nc, "COPY"));
        // If old messages were copied again, they would arrive before the new one.
        await publishAll(nc, [{ subject: "origin.c", payload: "new" }]);
        await copied(303);
        assert.equal((await session.api.streamInfo("COPY")).state.messages, 303);
        for (const name of ["COPY", "ORIGIN"]) await session.api.deleteStream(name);
      });
    }
  });
}
