import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { assertSameStream } from "../../test/support/compare-streams.ts";
import { eventually } from "../../test/support/eventually.ts";
import { fillStream } from "../../test/support/fill.ts";
import { restoreStreams } from "../../test/support/flat-restores.ts";
import { publishAll } from "../../test/support/publish.ts";
import { readStream, type StreamContents } from "../../test/support/read-stream.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { createStream, deleteMessage, purgeStream } from "../../test/support/stream-setup.ts";
import { testedVersions, widens } from "../../test/support/tested-versions.ts";
import { watchedStore } from "../../test/support/watched-store.ts";
import { restoreStream } from "../jetstream/restore.ts";
import type { Repository } from "../repository/repository.ts";
import { encodeArchive } from "./encode-archive.ts";
import type { LostMessages } from "./parts-reader.ts";
import { RepositorySource } from "./repository-source.ts";
import { selectStreams } from "./select-streams.ts";

for (const version of testedVersions(["2.10"], "2.9", "2.12", "2.15")) {
  describe(`a stream of many blocks, on ${version}`, () => {
    let story: RepositoryStory;
    let original: StreamContents;
    before(async () => {
      story = await RepositoryStory.start(version);
      const { nc } = story.server;
      const fill = (messages: number, ...subjects: string[]): Promise<unknown> =>
        fillStream(nc, "S", { messages, size: 4_000, kind: "json", subjects });
      await createStream(nc, { name: "S", subjects: ["S.>"] });
      await fill(2_000, "S.a", "S.b");
      await publishAll(nc, [
        { subject: "S.a", payload: "with headers", headers: [["X-A", "1"]] },
        { subject: "S.empty", payload: "" },
        { subject: "S.large", payload: "x".repeat(900_000) },
      ]);
      await fill(1_500, "S.gone");
      await fill(5_000, "S.b", "S.c");
      await fillStream(nc, "S", { messages: 4_000, size: 4_000, kind: "random", subjects: ["S.c"] });
      await story.backUp();
      // The segments still have these messages.
      await purgeStream(nc, "S", { filter: "S.gone" });
      for (const sequence of [1, 7, 8, 6_000, 12_503]) await deleteMessage(nc, "S", sequence, false);
      await story.backUp();
      original = await readStream(nc, "S");
    });
    after(() => story[Symbol.asyncDispose]());

    async function sourceIn(repository: Repository, onLost?: (lost: LostMessages) => void): Promise<RepositorySource> {
      const [state = assert.fail()] = await selectStreams(repository, { snapshot: "latest", streams: [] });
      return new RepositorySource(repository, state, onLost);
    }
    const remove = (): Promise<unknown> => story.server.nc.request("$JS.API.STREAM.DELETE.S", "", { timeout: 60_000 });

    it("is restored exactly, and outlives a crash", async () => {
      const { server, nc } = story.server;
      await remove();
      await story.restore({});
      assertSameStream(original, await readStream(nc, "S"));
      await server.kill();
      await server.launch();
      await eventually(() => nc.request("$JS.API.INFO"));
      assertSameStream(original, await readStream(nc, "S"));
    });

    it("is the same with compression", widens, async () => {
      const source = await sourceIn(story.repository);
      const { config, created = "" } = await source.describe();
      const pieces = encodeArchive(source, { format: "v1", config, created, compress: true });
      const archive = await Array.fromAsync(pieces, (piece) => Buffer.from(piece));
      assert.ok(Buffer.concat(archive).length < original.info.state.bytes * 0.8);
      await remove();
      await restoreStream(story.server.nc, { config, archive });
      assertSameStream(original, await readStream(story.server.nc, "S"));
    });

    it("is not restored with a damaged segment, and a salvage loses only that", async () => {
      const { session, nc } = story.server;
      const { segments } = await story.repository.readRecord((await sourceIn(story.repository)).state.entry.record);
      const { pack, offset, first, last } = segments.find((segment) => segment.first > 8_000) ?? assert.fail();
      const repository = await story.open({
        ...watchedStore(story.store, (_, work) => work()),
        get: async (name, range) => {
          const bytes = await story.store.get(name, range);
          const at = offset + 5 - (range?.offset ?? 0);
          if (name.endsWith(pack) && at >= 0 && at < bytes.length) bytes[at] = ~(bytes[at] as number);
          return bytes;
        },
      });
      await remove();
      await assert.rejects(story.restore({}, {}, repository), new RegExp(`messages ${first} to ${last} of "S"`));
      await assert.rejects(session.api.streamInfo("S"), { code: "STREAM_NOT_FOUND" });

      const lost: number[][] = [];
      const sources = [await sourceIn(repository, (one) => lost.push([one.first, one.last]))];
      await restoreStreams(session, { sources, ifExists: "fail", tool: "test" });
      assert.deepEqual(lost, [[first, last]]);
      assert.equal((await readStream(nc, "S")).info.state.messages, original.info.state.messages - (last - first + 1));
    });
  });
}
