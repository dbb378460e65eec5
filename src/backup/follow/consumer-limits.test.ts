import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { RawBucket } from "../../../test/support/bucket-clients.ts";
import { eventually } from "../../../test/support/eventually.ts";
import { Following } from "../../../test/support/following.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { createStream } from "../../../test/support/stream-setup.ts";
import { testedVersions } from "../../../test/support/tested-versions.ts";
import { consumersBlockLimits } from "../../jetstream/capture/own-consumers.ts";

describe("changes of a followed stream", () => {
  for (const version of testedVersions(["2.10"], "2.11", "2.12", "2.14", "2.15")) {
    it(`FO-25: ${version}: consumer_limits can be changed, on a bucket of an old server at the second try`, async () => {
      await using story = await RepositoryStory.start(version, { encrypted: false });
      const { nc, session } = story.server;
      const { api } = session;
      const bucket = await RawBucket.create(nc, "B");
      await createStream(nc, { name: "S", subjects: ["S.>"] });
      await using following = await Following.start(story.repository, session);
      const change = async (name: string, consumer_limits: object): Promise<unknown> =>
        await api.updateStream({ ...(await api.streamInfo(name)).config, consumer_limits });
      const busy = async (): Promise<void> => {
        await Promise.all([story.publish("S", 30), bucket.put("k", "v")]);
        await Promise.all([following.caughtUp("S"), following.caughtUp("KV_B")]);
      };
      await busy();
      await change("S", { max_ack_pending: 100 });
      for (const name of ["S", "KV_B"]) await change(name, { inactive_threshold: 100_000_000 });
      await busy();
      await change("S", {});
      if (consumersBlockLimits(api)) {
        // A consumer that is being replaced is in nobody's way, so each try asks for another limit.
        let most = 100;
        const refusal = /consumers: relight-follower-try-again-/;
        await eventually(() => assert.rejects(change("KV_B", { max_ack_pending: ++most }), refusal));
        await eventually(() => change("KV_B", { max_ack_pending: most }));
      } else await change("KV_B", { max_ack_pending: 100 });
      await busy();
      assert.deepEqual(
        following.events.filter(({ kind }) => kind !== "following"),
        [],
      );
    });
  }
});
