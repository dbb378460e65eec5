import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { failWith, scriptStep, streamStep } from "../../../../test/support/scripted-steps.ts";
import type { RelightError } from "../../../errors.ts";
import { ApiErrorCode } from "../../../jetstream/api-error-codes.ts";
import type { PlanStep } from "../../plan/cluster-plan.ts";
import { type StepDraft, verifications } from "../../plan/make-step.ts";
import { peerIdOf } from "../../state/peer-id.ts";
import { executeStep } from "./execute-step.ts";

const n3 = { server: "n3", peer: peerIdOf("n3") };
const oldServers = { version: "2.10.27" };

describe("removing a server", () => {
  const removal = streamStep("peer-remove", "", { target: { ...n3, account: null, stream: null } });

  it("sends its peer id", async () => {
    const { server, context } = scriptStep(removal);
    server.respondingServers = ["n", "n30"];
    await executeStep(context);
    assert.deepEqual(server.writes, [["SERVER.REMOVE", { peer: "", peer_id: n3.peer }]]);
  });

  it("is refused if it responds to a last ping, or if no server does", async () => {
    for (const responding of [["n1", "n3", "n4"], []]) {
      const { server, context } = scriptStep(removal);
      server.respondingServers = responding;
      await assert.rejects(executeStep(context), { code: "PLAN_OUTDATED" });
      assert.deepEqual(server.writes, []);
    }
  });

  it("is retried only while another membership change is in progress", async () => {
    for (const [errCode, attempts] of [
      [ApiErrorCode.memberChangeInProgress, 6],
      [1, 1],
    ]) {
      const { server, context } = scriptStep(removal);
      server.handlers.SERVER = failWith("API_ERROR", errCode);
      await assert.rejects(executeStep(context), { code: "API_ERROR" });
      assert.equal(server.writes.length, attempts);
    }
  });

  it("is idempotent", async () => {
    const { server, context } = scriptStep(removal);
    server.handlers.SERVER = failWith("API_ERROR", ApiErrorCode.notAMember);
    assert.match((await executeStep(context)).evidence.join(), /no longer a member/);
  });

  it("leaves an unanswered request to the next probe, unless the connection is closed", async () => {
    for (const code of ["TIMEOUT", "CONNECTION_LOST"] as const) {
      const { server, context } = scriptStep(removal);
      server.handlers.SERVER = failWith(code);
      assert.match((await executeStep(context)).evidence.join(), /the next probe/);
      server.isClosed = true;
      await assert.rejects(executeStep(context), { code });
    }
  });
});

describe("the request of a step", () => {
  const config = { name: "ONE", num_replicas: 3, max_msgs: 7 };
  const requests: readonly [PlanStep["kind"], Partial<StepDraft>, string, object?][] = [
    ["peer-remove", { target: n3 }, "STREAM.PEER.REMOVE.ONE", { peer: "n3" }],
    ["evacuate", { target: n3 }, "SERVER.EVACUATE", { peer: "", peer_id: n3.peer }],
    ["scale-down", { arguments: { replicas: 2 } }, "STREAM.UPDATE.ONE", { ...config, num_replicas: 2 }],
    ["scale-up", { arguments: { replicas: 5 } }, "STREAM.UPDATE.ONE", { ...config, num_replicas: 5 }],
    ["step-down", { arguments: { preferred: "n2" } }, "STREAM.LEADER.STEPDOWN.ONE", { placement: { preferred: "n2" } }],
    ["step-down", { target: { consumer: "work" } }, "CONSUMER.LEADER.STEPDOWN.ONE.work"],
    ["cancel-move", {}, "ACCOUNT.STREAM.CANCEL_MOVE.APP.ONE"],
    ["move", { target: n3 }, "ACCOUNT.STREAM.MOVE.APP.ONE", { server: "n3", cluster: "", domain: "", tags: [] }],
  ];
  for (const [kind, draft, subject, body] of requests) {
    it(`${kind} is ${subject}, and a refusal fails the step`, async () => {
      const { server, context } = scriptStep(streamStep(kind, "ONE", draft));
      server.handlers["STREAM.INFO"] = () => ({ config });
      assert.ok((await executeStep(context)).evidence.includes(`$JS.API.${subject} succeeded`));
      assert.deepEqual(server.writes, [[subject, body]]);
      server.handlers[subject] = failWith("API_ERROR");
      await assert.rejects(executeStep(context), { code: "API_ERROR" });
    });
  }

  it("is not sent for a manual or incomplete step", async () => {
    const kinds = ["wait", "ask", "add-node", "scale-down", "meta-rescue", "restore"] as const;
    const removals = [{ server: "n3" }, { peer: "P" }].map((target) =>
      streamStep("peer-remove", "", { target: { ...target, stream: null } }),
    );
    for (const step of [...kinds.map((kind) => streamStep(kind)), ...removals]) {
      await assert.rejects(async () => executeStep(scriptStep(step).context), { code: "INTERNAL" });
    }
  });

  it("tolerates a failed remap only if the server drops the peer anyway and the plan wants that", async () => {
    const remove = (version: string, verify: PlanStep["verify"], errCode: number = ApiErrorCode.peerRemapFailed) => {
      const { server, context } = scriptStep(streamStep("peer-remove", "ONE", { target: n3, verify }), { version });
      server.handlers.STREAM = failWith("API_ERROR", errCode);
      return executeStep(context);
    };
    assert.match((await remove("2.10.27", verifications.peerDropped)).evidence.join(), /no replacement/);
    await assert.rejects(remove("2.10.27", verifications.peerDropped, 1));
    await assert.rejects(remove("2.10.27", verifications.replicasCurrent));
    await assert.rejects(remove("2.15.1", verifications.peerDropped));
  });

  it("lowers the quorum to the planned size, and fails unless a server accepts", async () => {
    const { server, context } = scriptStep(streamStep("meta-rescue", "", { arguments: { quorumNeeded: 2 } }));
    server.handlers.META = () => [{ error: { description: "busy" } }, { server: "n1", new_quorum: 2 }];
    assert.match((await executeStep(context)).evidence.join(), /^a server rejected.*busy,n1 lowered its quorum to 2$/);
    assert.deepEqual(server.writes, [["META.RESCUE", { quorum_needed: 2 }]]);
    server.handlers.META = () => [{ error: {} }];
    await assert.rejects(executeStep(context), { code: "API_ERROR", message: /rejected/ });
  });
});

describe("moving an R1 stream off an old server", () => {
  /** Returns the requests and the error code. `follower` and `consumerFollower` describe the second replicas. */
  async function move({ follower = {}, consumerFollower = {}, consumerConfig = {}, replicas = 1, lastSeq = 300 }) {
    const { server, context } = scriptStep(streamStep("move", "ONE", { target: n3 }), oldServers);
    let config: unknown = { name: "ONE", num_replicas: replicas };
    const hasNewLeader = (): boolean => server.subjects.includes("STREAM.LEADER.STEPDOWN.ONE");
    const group = (peer: object) => ({
      leader: hasNewLeader() ? "n1" : "n3",
      replicas: [{ name: "peer", current: true, ...peer }],
    });
    const consumer = (name: string, changes: object, peer: object) => ({
      name,
      config: { durable_name: name, ...changes },
      cluster: group(peer),
    });
    server.handlers["STREAM.INFO"] = () => ({
      config,
      state: { last_seq: hasNewLeader() ? lastSeq : 300 },
      cluster: group(follower),
    });
    server.handlers["CONSUMER.LIST"] = () => ({
      total: 2,
      consumers: [consumer("a", {}, {}), consumer("b", consumerConfig, consumerFollower)],
    });
    server.handlers["CONSUMER.NAMES"] = () => ({ total: 2, consumers: ["a", "b"] });
    server.handlers["STREAM.UPDATE"] = (body) => {
      config = body;
    };
    const result = await executeStep(context).then(
      () => "done",
      (error: RelightError) => error.code,
    );
    return [...new Set(server.writes.map(([subject, body]) => body?.num_replicas ?? subject.split(".")[2])), result];
  }

  it("adds a replica, transfers leadership, then drops the old replica", async () => {
    assert.deepEqual(await move({}), [2, "STEPDOWN", 1, "done"]);
  });

  it("rolls back if the new replica of the stream or of a consumer does not catch up", async () => {
    for (const lagging of [
      { follower: { lag: 1 } },
      { follower: { current: false } },
      { consumerFollower: { lag: 1 } },
    ]) {
      assert.deepEqual(await move(lagging), [2, 1, "STEP_UNVERIFIED"]);
    }
  });

  it("keeps both replicas while the leader lacks a message", async () => {
    assert.deepEqual(await move({ lastSeq: 299 }), [2, "STEPDOWN", "STEP_UNVERIFIED"]);
  });

  it("never scales a replicated stream, or one with a consumer pinned to one replica", async () => {
    assert.deepEqual(await move({ replicas: 3 }), ["MOVE", "done"]);
    assert.deepEqual(await move({ consumerConfig: { num_replicas: 1 } }), ["MOVE", "done"]);
  });
});

describe("salvaging a leaderless stream", () => {
  it("refuses a replica that is one message behind", async () => {
    const { server, context } = scriptStep(streamStep("salvage", "ONE", { arguments: { lastSeq: 500 } }));
    server.handlers["STREAM.INFO"] = () => ({ state: { last_seq: 499 } });
    await assert.rejects(executeStep(context), { code: "SNAPSHOT_INCOMPLETE", message: /out of date/ });
  });
});
