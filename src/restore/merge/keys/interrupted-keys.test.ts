import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { describe, it } from "node:test";
import { RawBucket, RawObjectStore } from "../../../../test/support/bucket-clients.ts";
import { jsRequest } from "../../../../test/support/js-request.ts";
import { bucketBackup, thisMoment } from "../../../../test/support/keys-story.ts";
import { publishAll } from "../../../../test/support/publish.ts";
import { StoryCluster } from "../../../../test/support/story-cluster.ts";
import { StoryServer } from "../../../../test/support/story-server.ts";
import { testedVersions, widens } from "../../../../test/support/tested-versions.ts";
import type { JetStreamApi } from "../../../jetstream/jetstream-api.ts";
import type { KeysOutcome } from "../../plan/keys-plan.ts";
import { executeKeys } from "./execute-keys.ts";
import { type KeysOptions, prepareKeys } from "./prepare-keys.ts";

const undo = async (api: JetStreamApi, stream: string, options: KeysOptions): Promise<KeysOutcome> =>
  await executeKeys(api, await prepareKeys(api, stream, options));

const fill = (kv: RawBucket, count: number, value: string): Promise<unknown> =>
  publishAll(
    kv.nc,
    Array.from({ length: count }, (_, index) => ({ subject: `${kv.prefix}k.${index}`, payload: `${value} ${index}` })),
  );

/** How many keys have the value that `fill` gave them. */
const countOf = (values: Readonly<Record<string, string>>, value: string): number =>
  Object.entries(values).filter(([key, has]) => has === `${value} ${key.slice("k.".length)}`).length;

for (const version of testedVersions(["2.15"], "2.10")) {
  describe(`an undo of keys and objects that is interrupted, on ${version}`, () => {
    it("KY-07: finds out what became of writes whose answers were lost", async () => {
      await using story = await StoryServer.start(version);
      const kv = await RawBucket.create(story.nc, "cut", { max_msgs_per_subject: 5 });
      await fill(kv, 3_000, "old");
      const options = { backups: [await bucketBackup(story.session, kv.stream)], to: await thisMoment() };
      await fill(kv, 3_000, "bad");
      const { proxy, session } = await story.through({}, "2s");
      const prepared = await prepareKeys(session.api, kv.stream, options);
      const cut = proxy.cutAfter("toClient", 50_000);
      const { changedBack, left } = await executeKeys(session.api, prepared);
      await cut;
      assert.deepEqual([changedBack, left, await kv.lastSequence()], [3_000, [], 9_000]);
    });

    it("leaves the live object whole if the connection breaks, and finishes in the next run", async () => {
      await using story = await StoryServer.start(version);
      const store = await RawObjectStore.create(story.nc, "cut");
      const content = randomBytes(10_000_000).toString("hex");
      await store.put("a", content, { chunkBytes: 128 * 1024 });
      const options = { backups: [await bucketBackup(story.session, store.stream)], to: await thisMoment() };
      await store.put("a", "bad");
      const { proxy, session } = await story.through({}, "2s");
      const prepared = await prepareKeys(session.api, store.stream, options);
      void proxy.cutAfter("toServer", 3_000_000);
      await assert.rejects(executeKeys(session.api, prepared), /at least 0 of 1 object/);
      assert.deepEqual(await store.contents(), { a: "bad" });
      await undo(story.session.api, store.stream, options);
      assert.ok((await store.contents()).a === content);
      assert.deepEqual(await store.orphans(), []);
    });

    it("goes on when the bucket gets another leader", widens, async () => {
      await using story = await StoryCluster.start(version);
      const { api } = story.session;
      const kv = await RawBucket.create(api.connection, "r3", { num_replicas: 3 });
      await fill(kv, 5_000, "old");
      const options = { backups: [await bucketBackup(story.session, kv.stream)], to: await thisMoment() };
      await fill(kv, 5_000, "bad");
      let stepDown: Promise<unknown> | undefined;
      const onProgress = (bytes: number): void => {
        if (bytes > 8_000) stepDown ??= jsRequest(kv.nc, `STREAM.LEADER.STEPDOWN.${kv.stream}`);
      };
      const { changedBack, left } = await executeKeys(api, await prepareKeys(api, kv.stream, options), { onProgress });
      await stepDown;
      assert.deepEqual([changedBack, left, countOf(await kv.values(), "old")], [5_000, [], 5_000]);
    });
  });
}
