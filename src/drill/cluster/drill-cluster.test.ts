import assert from "node:assert/strict";
import { it } from "node:test";
import { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { drillCluster } from "./drill-cluster.ts";
import { drillStreams } from "./drill-streams.ts";

// Loading and reading the full streams would take most of this test's CPU time.
for (const stream of drillStreams(3)) Object.assign(stream, { messages: 10, deleted: [], consumers: [] });

it("a cluster drill fails if a recovered stream lacks a message", async ({ mock }) => {
  const { streamInfo } = JetStreamApi.prototype;
  /** The comparison begins with this request, so the message is gone before anything is read. */
  async function deleteMessageFirst(this: JetStreamApi, ...args: Parameters<typeof streamInfo>) {
    mock.restoreAll();
    await this.request("STREAM.MSG.DELETE.AUDIT", { seq: 5 });
    return await streamInfo.apply(this, args);
  }
  const { passed, whole, streams } = await drillCluster({
    tool: "relight test",
    onEvent: ({ kind }) => {
      if (kind === "recovered") mock.method(JetStreamApi.prototype, "streamInfo", deleteMessageFirst);
    },
  });
  const differing = streams.filter(({ differences }) => differences.length > 0).map(({ stream }) => stream);
  assert.deepEqual({ passed, whole, differing }, { passed: false, whole: true, differing: ["AUDIT"] });
});
