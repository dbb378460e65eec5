import assert from "node:assert/strict";
import { it } from "node:test";
import { clusterVersions } from "../../../../test/support/cluster-versions.ts";
import { publishAll } from "../../../../test/support/publish.ts";
import { answer, fetchMessages } from "../../../../test/support/pull.ts";
import { StoryCluster } from "../../../../test/support/story-cluster.ts";
import { createConsumer, createStream } from "../../../../test/support/stream-setup.ts";
import { awaitWatches, type WatchedStream } from "../../../restore/plan/await-watches.ts";
import { scaleUpStep } from "../../plan/plan-scale-ups.ts";
import { executeStep } from "./execute-step.ts";
import type { StepContext } from "./step-context.ts";

// Older servers sometimes elect a replica without the position during the scale-up itself.
for (const version of clusterVersions("2.15"))
  it(`persists the positions of consumers that get their replicas on ${version}`, async () => {
    await using cluster = await StoryCluster.start(version);
    const { api } = cluster.session;
    const nc = api.connection;
    await createStream(nc, { name: "S", subjects: ["S"] }, { replicas: 1 });
    await publishAll(nc, [{ subject: "S" }, { subject: "S" }, { subject: "S" }]);
    for (const ack_policy of ["explicit", "all"]) {
      await createConsumer(nc, "S", { durable_name: ack_policy, ack_policy });
      await answer(nc, await fetchMessages(nc, "S", ack_policy, 2));
    }
    const scaledUp: WatchedStream[] = [];
    const step = scaleUpStep({ key: "S", target: { account: "A", stream: "S" }, wanted: 3, after: [], safe: true });

    const { checks } = await executeStep({ step, account: cluster.session, scaledUp } as StepContext);

    assert.equal(checks, undefined);
    assert.deepEqual(await awaitWatches({}, scaledUp), [{ faults: [], notes: [] }]);
    const { consumers } = await api.consumers("S");
    const states = consumers.map(({ ack_floor, cluster }) => `${ack_floor.stream_seq} ${cluster?.replicas?.length}`);
    assert.deepEqual(states, ["2 2", "2 2"]);
  });
