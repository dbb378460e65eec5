import assert from "node:assert/strict";
import { it } from "node:test";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { createStream } from "../../../test/support/stream-setup.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import type { History } from "../../source/merge/history.ts";
import { type MergedOrigin, originLastSequence } from "./relatives.ts";

it("the end of an origin includes the new sequences of messages that have arrived since its plan", async () => {
  await using story = await RepositoryStory.start("2.15");
  await createStream(story.server.nc, { name: "ORDERS", subjects: ["ORDERS.>"] });
  await story.publish("ORDERS", 5);
  const mirror = { name: "COPY", mirror: { name: "ORDERS" } } as StreamConfig;
  const endWith = (origin: MergedOrigin): Promise<number | undefined> =>
    originLastSequence(story.server.session, mirror, {
      copies: [],
      backedUp: [],
      origins: new Map([["ORDERS", origin]]),
    });
  const renumbering = { first: 1, last: 10, by: 10, since: 0n };
  assert.equal(await endWith({ renumbering, merged: { lastSequence: 12 } as History }), 15);
  // After its swap, the server has the new sequences.
  assert.equal(await endWith({ renumbering, merged: undefined }), 5);
});
