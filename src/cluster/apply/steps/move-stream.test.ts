import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { SleeplessClock } from "../../../../test/support/test-clock.ts";
import { RelightError } from "../../../errors.ts";
import type { StreamConfig } from "../../../jetstream/api-types.ts";
import { moveStream } from "./move-stream.ts";
import type { StepContext } from "./step-context.ts";

/** A cluster of 2.10 in which the new replica is called current, but stays empty. Real ones do that too rarely. */
function emptySecondReplica() {
  const messages: Record<string, number> = { old: 300, new: 0 };
  const group = { leader: "old", replicas: 1, kept: "" };
  const other = (): string => (group.leader === "old" ? "new" : "old");
  const cluster = () => ({
    leader: group.leader,
    replicas: group.replicas > 1 ? [{ name: other(), current: true }] : [],
  });
  const api = {
    streamInfo: async () => ({
      config: { name: "ONE", num_replicas: group.replicas },
      state: { last_seq: messages[group.leader] },
      cluster: cluster(),
    }),
    consumers: async () => ({ consumers: [{ name: "work", config: { durable_name: "work" }, cluster: cluster() }] }),
    request: async (subject: string, config?: StreamConfig) => {
      if (subject === "STREAM.LEADER.STEPDOWN.ONE") group.leader = other();
      else group.replicas = config?.num_replicas ?? assert.fail(subject);
      if (group.replicas === 1) group.kept = group.leader;
    },
  };
  return { api, group };
}

const move = (api: object): Promise<unknown> =>
  moveStream({
    step: { id: "move", target: { account: "APP", server: "old", stream: "ONE" } },
    view: { rules: { movesResetConsumers: true } },
    account: { api },
    clock: new SleeplessClock(),
    say: () => {},
  } as unknown as StepContext);

describe("moving a stream through a second replica", () => {
  it("keeps the replica that has the messages, if an empty one has become the leader", async () => {
    const { api, group } = emptySecondReplica();
    await move(api);
    assert.equal(group.kept, "old");
  });

  it("keeps both replicas if no leader confirms that it has the messages", async () => {
    const { api, group } = emptySecondReplica();
    const streamInfo = async (): ReturnType<typeof api.streamInfo> => {
      if (group.leader === "new") throw new RelightError("TIMEOUT", "no response");
      return await api.streamInfo();
    };
    await assert.rejects(move({ ...api, streamInfo }), { code: "STEP_UNVERIFIED" });
    assert.equal(group.replicas, 2);
  });
});
