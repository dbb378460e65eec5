import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { VerifiedReplica, VerifiedStream } from "./verified-stream.ts";
import { judgePart, obstacleOf } from "./verify-part.ts";

function info(config: object = {}, n3: object = {}): StreamInfo {
  const replicas = [{ name: "n2" }, { name: "n3", ...n3 }].map((one) => ({ current: true, active: 1e6, ...one }));
  return {
    config: { name: "S", num_replicas: 3, ...config },
    created: "once",
    cluster: { leader: "n1", replicas },
  } as unknown as StreamInfo;
}
function verified(n2: Partial<VerifiedReplica> = {}): VerifiedStream {
  const whole = {
    verdict: "proven",
    counted: null,
    read: 9,
    unreadable: [],
    missing: [],
    unlike: [],
    counters: [],
    notRead: null,
  } as const;
  const replicas = [
    { ...whole, server: "n1" },
    { ...whole, server: "n2", ...n2 },
    { ...whole, server: "n3" },
  ];
  const content = { firstSeq: 1, lastSeq: 50, messages: 50, sampled: false, tookMs: 1 };
  return { account: "APP", stream: "S", verdict: "proven", reason: "", leader: "n1", content, replicas };
}
const behind = info({}, { current: false, lag: 5_000 });

describe("the verification of a part of a stream", () => {
  it("CV-12: reads only a stream whose replicas all keep up, and that no restore works on", () => {
    assert.equal(obstacleOf(info()), undefined);
    assert.equal(obstacleOf(info({}, { current: false, lag: 1 })), undefined);
    assert.equal(obstacleOf(behind), "offline or lagging on n3");
    assert.equal(obstacleOf(info({}, { current: false, offline: true })), "offline or lagging on n3");
    assert.equal(obstacleOf(info({ num_replicas: 5 })), "3 of 5 replicas");
    assert.equal(obstacleOf(info({ num_replicas: 1 })), "one replica");
    assert.equal(obstacleOf({ ...info(), cluster: {} } as StreamInfo), "no leader");
    assert.equal(obstacleOf(info({ subjects: ["_RELIGHT.RESTORED.s"] })), "being restored");
  });

  it("names the damaged replica, the range of its damage, and what is left to read", () => {
    const found = verified({ unreadable: [[20, 22]], unlike: [[7, 7]] });
    assert.deepEqual(judgePart(found, [1, 80], info(), info()), {
      kind: "damaged",
      servers: ["n2"],
      range: [7, 22],
      left: [51, 80],
    });
    assert.deepEqual(judgePart(verified(), [1, 50], info(), info()), { kind: "whole", left: undefined });
  });

  it("CV-12: calls no difference damage if the stream fell behind or was created again meanwhile", () => {
    for (const after of [behind, { ...info(), created: "again" }])
      assert.equal(judgePart(verified({ missing: [[7, 7]] }), [1, 50], info(), after).kind, "unread");
  });

  it("calls nothing whole that was not read", () => {
    assert.equal(judgePart(verified({ notRead: "it stopped answering" }), [1, 50], info(), info()).kind, "unread");
    const queue = info({ retention: "workqueue" });
    assert.deepEqual(judgePart({ ...verified(), content: null }, [1, 50], queue, queue), {
      kind: "unread",
      reason: "work queue",
    });
  });
});
