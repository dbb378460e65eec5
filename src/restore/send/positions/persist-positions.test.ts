import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { sketchConsumer } from "../../../../test/support/sketch-consumer.ts";
import { SleeplessClock } from "../../../../test/support/test-clock.ts";
import { RelightError } from "../../../errors.ts";
import type { ConsumerInfo } from "../../../jetstream/api-types.ts";
import type { JetStreamApi } from "../../../jetstream/jetstream-api.ts";
import { parseServerVersion } from "../../../jetstream/server-version.ts";
import { hasLostPosition, takesVoidPulls } from "./classify-positions.ts";
import { persistPositions } from "./persist-positions.ts";

interface Scene {
  readonly consumer?: Partial<ConsumerInfo>;
  readonly config?: Readonly<Record<string, unknown>>;
  readonly version?: string;
  /** "elsewhere": a consumer with the same name in another domain answers them. */
  readonly acks?: "denied" | "elsewhere" | "stored" | "interrupted by an election";
  readonly deniesStepDown?: boolean;
  readonly isBehind?: boolean;
  /** The position of the leader after each step-down. The last one stays. */
  readonly laterPositions?: readonly number[];
}

/** Runs `persistPositions` against a cluster with one consumer at sequence 60. */
async function persist(scene: Scene) {
  const { laterPositions = [60] } = scene;
  const seen = { acks: 0, stepDowns: 0 };
  const denied = (): Promise<never> => Promise.reject(new RelightError("PERMISSION_DENIED", "denied"));
  const consumer = (): ConsumerInfo => {
    const position = seen.stepDowns === 0 ? 60 : (laterPositions[seen.stepDowns - 1] ?? laterPositions.at(-1) ?? 0);
    const info = sketchConsumer({ position, ...(scene.config && { config: scene.config }) });
    const hasAcks = seen.acks > 0 && scene.acks !== "denied" && scene.acks !== "elsewhere";
    const elections = seen.stepDowns + Number(hasAcks && scene.acks === "interrupted by an election");
    const replicas = ["a", "b"].map((name) => ({ name, current: true, active: 1 }));
    const ack_floor = { ...info.ack_floor, ...(hasAcks && { last_active: "2026-01-01T00:00:00Z" }) };
    return { ...info, ack_floor, cluster: { leader: `n${elections}`, replicas }, ...scene.consumer };
  };
  const api = {
    hostVersion: parseServerVersion(scene.version ?? "2.12.8"),
    connection: {
      publish: () => void seen.acks++,
      request: async () => (++seen.acks && scene.acks === "denied" ? denied() : {}),
    },
    consumers: async () => ({ consumers: [consumer()], missing: [] }),
    streamInfo: async () => ({ state: { first_seq: 1 } }),
    request: async (subject: string) => {
      if (subject === "STREAM.LIST") return { total: Number(scene.acks === "stored") };
      if (subject.startsWith("CONSUMER.INFO.")) return consumer();
      assert.equal(subject, "CONSUMER.LEADER.STEPDOWN.ORDERS.ship");
      return scene.deniesStepDown ? denied() : { success: ++seen.stepDowns > 0 };
    },
  } as unknown as JetStreamApi;
  const config = { name: "ORDERS", num_replicas: 3 };
  const risks = await persistPositions({ clock: new SleeplessClock() }, api, config, { mayStepDown: !scene.isBehind });
  return {
    ...seen,
    ...risks,
    codes: [...risks.awaitingSnapshot.map(() => waits), ...risks.needingStepDown.map(() => manual)],
  };
}

const all = { ack_policy: "all" };
const start = { consumer_seq: 0, stream_seq: 0 };
const [waits, manual] = ["awaits a snapshot", "needs a step-down"];

describe("persistPositions", () => {
  const cases: readonly (readonly [string, Scene, acks: number, stepDowns: number, code?: string])[] = [
    ["only sends acks with ack policy explicit", {}, 5_201, 0],
    ["leaves a consumer at the start alone", { consumer: { delivered: start } }, 0, 0],
    [
      "persists the start of policy new",
      { consumer: { delivered: start }, config: { deliver_policy: "new" } },
      5_201,
      0,
    ],
    ["leaves a single replica alone", { consumer: { cluster: { leader: "n1" } }, config: { num_replicas: 1 } }, 0, 0],
    ["steps down with ack policy all", { config: all }, 0, 1, waits],
    ["steps down with ack policy none", { config: { ack_policy: "none" } }, 0, 1, waits],
    ["steps down with flow control", { config: { ack_policy: "flow_control" } }, 0, 1, waits],
    ["steps down on an old server", { version: "2.9.25" }, 0, 1, waits],
    ["steps down after one denied ack", { acks: "denied" }, 1, 1, waits],
    ["steps down if a stream would store the acks", { acks: "stored" }, 0, 1, waits],
    ["steps down if another consumer has answered", { acks: "elsewhere" }, 5_201, 1, waits],
    ["steps down if the leader changed during the acks", { acks: "interrupted by an election" }, 5_201, 1, waits],
    ["does not interrupt a client that pulls", { config: all, consumer: { num_waiting: 1 } }, 0, 0, waits],
    ["asks for a step-down that is denied", { config: all, deniesStepDown: true }, 0, 0, manual],
    ["asks for a step-down while replicas are behind", { config: all, isBehind: true }, 0, 0, manual],
    [
      "asks for a step-down if the replicas are not there yet",
      { consumer: { cluster: { leader: "n1" } } },
      0,
      0,
      manual,
    ],
    ["replaces a leader that lacks the position", { config: all, laterPositions: [0, 60] }, 0, 2, waits],
  ];
  for (const [title, scene, acks, stepDowns, code] of cases)
    it(title, async () => {
      const result = await persist(scene);
      assert.deepEqual(
        [result.acks, result.stepDowns, result.codes, result.faults],
        [acks, stepDowns, code ? [code] : [], []],
      );
    });

  it("reports a position that no new leader has", async () => {
    const { faults, stepDowns } = await persist({ config: all, laterPositions: [0] });
    assert.equal(stepDowns, 4);
    assert.match(faults[0]?.text ?? "", /"ship" lost its restored position .* sequence 0 instead of 60$/);
  });
});

describe("hasLostPosition", () => {
  const before = sketchConsumer({ position: 60, deliveries: 0, waiting: 40 });
  const at = (position: number, waiting: number, deliveries = 0) => sketchConsumer({ position, deliveries, waiting });

  it("finds a consumer that has started over or skipped its backlog", () => {
    assert.ok(hasLostPosition(before, at(0, 100), 1));
    assert.ok(hasLostPosition(before, at(100, 0), 1));
    assert.ok(hasLostPosition(at(60, 40, 60), at(70, 30, 10), 1));
  });

  it("accepts deliveries, filtered messages and expired ones", () => {
    assert.ok(!hasLostPosition(before, at(100, 0, 40), 1));
    assert.ok(!hasLostPosition(before, at(70, 40), 1));
    assert.ok(!hasLostPosition(before, at(70, 30), 71));
  });
});

it("sends void pulls only where they cannot change what a client receives", () => {
  const takes = (config: object, info: Partial<ConsumerInfo> = {}): boolean =>
    takesVoidPulls({ ...sketchConsumer({ position: 60, config: { ...all, max_waiting: 512, ...config } }), ...info });
  assert.ok(takes({}));
  assert.ok(!takes({}, { num_ack_pending: 2 }));
  assert.ok(!takes({}, { num_waiting: 500 }));
  assert.ok(!takes({ deliver_subject: "push" }));
  assert.ok(!takes({ deliver_policy: "last_per_subject" }));
  assert.ok(!takes({ priority_policy: "pinned_client" }));
});
