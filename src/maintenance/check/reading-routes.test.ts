import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { StoryServer } from "../../../test/support/story-server.ts";
import { createConsumer } from "../../../test/support/stream-setup.ts";
import { roomForConsumers } from "../../cluster/verify/open-replica.ts";
import { readingRoutes } from "./check-permissions.ts";

describe("the way in which a backup would read a stream", () => {
  it("follows the limits of the stream and of the account, as the server applies them", async () => {
    const account = { name: "APP", users: [{ user: "admin", password: "x" }], jetstream: { max_consumers: 2 } };
    await using story = await StoryServer.start("2.14", { accounts: [account], noAuthUser: "admin" });
    const { api } = story.session;
    await api.createStream({ name: "ORDERS", consumer_limits: { inactive_threshold: 1e9, max_ack_pending: 5 } });
    const look = async (): Promise<readonly unknown[]> => {
      const info = await api.streamInfo("ORDERS");
      return [await readingRoutes(api, info), await roomForConsumers(api, info)];
    };
    const add = (name: string): Promise<void> => createConsumer(story.nc, "ORDERS", { durable_name: name });
    assert.deepEqual(await look(), [["consumer"], 1]);
    // Otherwise the application's consumers would expire too.
    await api.updateStream({ ...(await api.streamInfo("ORDERS")).config, consumer_limits: {} });
    await add("first");
    assert.deepEqual(await look(), [["consumer"], 0]);
    await add("last");
    assert.deepEqual(await look(), [["message-get", "snapshot"], -1]);
  });
});
