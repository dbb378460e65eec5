import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { assertSameStream } from "../../test/support/compare-streams.ts";
import {
  type RestoreStreamsOptions,
  restoreStreams,
  type StreamRestoreResult,
} from "../../test/support/flat-restores.ts";
import { jsRequest } from "../../test/support/js-request.ts";
import { readStream, type StreamContents } from "../../test/support/read-stream.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { StoryCluster } from "../../test/support/story-cluster.ts";
import { createStream } from "../../test/support/stream-setup.ts";
import { testedVersions } from "../../test/support/tested-versions.ts";
import { watchedStore } from "../../test/support/watched-store.ts";
import type { Session } from "../jetstream/session.ts";
import type { Store } from "../repository/store/store.ts";
import { repositorySources } from "../source/repository-source.ts";
import { selectStreams } from "../source/select-streams.ts";
import { restoreSources } from "./restore-sources.ts";

/** `npm run test:full` stalls for more than a minute. A server gives up after 5 s. */
const stallMs = process.env.RELIGHT_LONG ? 65_000 : 7_000;

for (const version of testedVersions(["2.15"], "2.10")) {
  describe(`a restore from a repository to nats-server ${version}`, () => {
    let story: RepositoryStory;
    let cluster: StoryCluster;
    let original: StreamContents;
    let messagePacks: ReadonlySet<string>;
    let lastPiece: { readonly pack: string; readonly offset: number };

    before(async () => {
      [story, cluster] = await Promise.all([RepositoryStory.start(version), StoryCluster.start(version)]);
      await story.server.fill("LARGE", 24);
      original = await readStream(story.server.nc, "LARGE");
      await story.backUp();
      const [state = assert.fail()] = await selectStreams(story.repository, { snapshot: "latest", streams: [] });
      const { segments } = await story.repository.readRecord(state.entry.record);
      messagePacks = new Set(segments.map(({ pack }) => `packs/${pack}`));
      lastPiece = segments.at(-1) ?? assert.fail();
    });
    after(() => Promise.all([story[Symbol.asyncDispose](), cluster[Symbol.asyncDispose]()]));

    async function restore(
      store: Store,
      options: Partial<RestoreStreamsOptions>,
      session: Session = story.server.session,
    ): Promise<StreamRestoreResult[]> {
      const repository = await story.open(store);
      const sources = repositorySources(
        repository,
        await selectStreams(repository, { snapshot: "latest", streams: [] }),
      );
      const safetyDirectory = story.server.path("safety");
      return await restoreStreams(session, { sources, ifExists: "fail", safetyDirectory, tool: "test", ...options });
    }

    /** A store that does something to the answer with the stream's last messages. */
    const atTheEnd = (change: (bytes: Uint8Array, at: number) => Promise<unknown>): Store => ({
      ...watchedStore(story.store, (_request, work) => work()),
      get: async (name, range) => {
        const bytes = await story.store.get(name, range);
        const at = lastPiece.offset - (range?.offset ?? 0);
        if (name === `packs/${lastPiece.pack}` && at >= 0 && at < bytes.length) await change(bytes, at);
        return bytes;
      },
    });
    const damaged = (): Store => atTheEnd(async (bytes, at) => bytes.fill(0, at, at + 8));

    it("reads no message for a dry run, or if the stream exists", async () => {
      const read: string[] = [];
      const store = watchedStore(story.store, ({ name }, work) => {
        if (messagePacks.has(name)) read.push(name);
        return work();
      });
      const statuses = [];
      for (const options of [
        { dryRun: true, as: "COPY" },
        { dryRun: true, ifExists: "replace" },
        { ifExists: "skip" },
        {},
      ] as const) {
        statuses.push((await restore(store, options))[0]?.status);
      }
      assert.deepEqual([statuses, read], [["planned", "planned", "skipped", "refused"], []]);
    });

    it("does not touch the stream that it would replace, if the last messages are damaged", async () => {
      const events: string[] = [];
      const [result] = await restore(damaged(), { ifExists: "replace", onEvent: ({ kind }) => events.push(kind) });
      assert.equal(result?.status === "failed" && result.error.code, "REPOSITORY_DAMAGED");
      assert.ok(!events.includes("safety-backup"));
      assertSameStream(original, await readStream(story.server.nc, "LARGE"));
    });

    it("leaves nothing after damage at the end, and then outlasts a store that stalls; also in a cluster", async () => {
      await story.server.session.api.deleteStream("LARGE");
      const targets = [
        [story.server.session, 1],
        [cluster.session, 3],
      ] as const;
      await Promise.all(
        targets.map(async ([session, replicas]) => {
          const events: string[] = [];
          const [failed] = await restore(damaged(), { replicas, onEvent: ({ kind }) => events.push(kind) }, session);
          assert.equal(failed?.status === "failed" && failed.error.code, "REPOSITORY_DAMAGED");
          assert.ok(events.includes("sending"));
          assert.deepEqual(await session.api.streamNames(), []);
          // The stall begins once the server has the first block.
          const begun = Promise.withResolvers<void>();
          const watching = session.api.connection.subscribe("$JS.API.STREAM.RESTORE.*", {
            callback: () => begun.resolve(),
          });
          const [result] = await restore(
            atTheEnd(() => begun.promise.then(() => sleep(stallMs))),
            { replicas },
            session,
          );
          watching.unsubscribe();
          assert.equal(result?.status, "restored", String(result && "error" in result && result.error));
          assert.deepEqual((await readStream(session.api.connection, "LARGE")).messages, original.messages);
        }),
      );
    });

    it("changes nothing if a merge is declined", async () => {
      const { repository } = story;
      const { nc, session } = story.server;
      await jsRequest(nc, "STREAM.PURGE.LARGE");
      const sources = repositorySources(
        repository,
        await selectStreams(repository, { snapshot: "latest", streams: [] }),
      );
      const request = {
        tool: "test",
        repository,
        sources,
        choices: { ifExists: "merge" },
        agree: async () => false,
      } as const;
      await assert.rejects(restoreSources({}, session, request), { code: "CANCELLED" });
      assert.equal((await session.api.streamInfo("LARGE")).state.messages, 0);
    });

    it("restores streams by priority, and origins before their copies", async () => {
      const { nc, session } = story.server;
      await session.api.deleteStream("LARGE");
      const small = Array.from({ length: 40 }, (_, index) => `S${index}`);
      for (const name of [...small, "Z_ORIGIN"]) await createStream(nc, { name, subjects: [`${name}.>`] });
      await story.publish("Z_ORIGIN", 5);
      await createStream(nc, { name: "COPY", mirror: { name: "Z_ORIGIN" } });
      await story.backUp();
      for (const name of await session.api.streamNames()) await session.api.deleteStream(name);
      const order: string[] = [];
      const results = await restore(story.store, {
        priority: ({ stream }) => ({ COPY: 2, S7: 1 })[stream] ?? 0,
        onResult: ({ stream }) => order.push(stream),
      });
      assert.deepEqual(order.slice(0, 3), ["Z_ORIGIN", "COPY", "S7"]);
      assert.equal(results.filter(({ status }) => status === "restored").length, 42);
    });
  });
}
