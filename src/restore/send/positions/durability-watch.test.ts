import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { sketchConsumer } from "../../../../test/support/sketch-consumer.ts";
import { SleeplessClock } from "../../../../test/support/test-clock.ts";
import type { ReplicaInfo, StreamInfo } from "../../../jetstream/api-types.ts";
import type { JetStreamApi } from "../../../jetstream/jetstream-api.ts";
import { parseServerVersion } from "../../../jetstream/server-version.ts";
import { DurabilityWatch } from "./durability-watch.ts";

interface Scene {
  readonly retention?: string;
  /** What the leader says about follower n3 after so many seconds. */
  readonly reported?: (seconds: number) => Partial<ReplicaInfo>;
  /** When n3 really has the messages, in seconds. */
  readonly completeAt?: number;
  readonly hasPushConsumer?: boolean;
  readonly cancelAt?: number;
}

/** Awaits a restored stream with 100 messages. */
async function awaitDurability(scene: Scene) {
  const clock = new SleeplessClock();
  const openedAt = clock.monotonic();
  const seconds = (): number => (clock.monotonic() - openedAt) / 1000;
  const follower = { current: true, active: 1 };
  const cluster = (third = {}) => ({
    leader: "n1",
    replicas: [
      { name: "n2", ...follower },
      { name: "n3", ...follower, ...third },
    ],
  });
  const config = { name: "ORDERS", num_replicas: 3, retention: scene.retention ?? "limits" };
  const info = { config, state: { last_seq: 100, bytes: 1_000 } } as StreamInfo;
  const push = sketchConsumer({ position: 60, config: { ack_policy: "none", deliver_subject: "push" } });
  const consumers = scene.hasPushConsumer ? [{ ...push, cluster: cluster() }] : [];
  let probes = 0;
  const api = {
    hostVersion: parseServerVersion("2.12.8"),
    connection: { isClosed: () => false },
    streamInfo: async () => ({ ...info, cluster: cluster(scene.reported?.(seconds())) }),
    consumers: async () => {
      if (seconds() >= (scene.cancelAt ?? Number.POSITIVE_INFINITY)) watch.stop();
      return { consumers, missing: [] };
    },
    request: async (subject: string) => {
      if (!subject.startsWith("CONSUMER.CREATE.")) return {};
      const leader = `n${(probes++ % 3) + 1}`;
      const isEmpty = leader === "n3" && seconds() < (scene.completeAt ?? 0);
      return { cluster: { leader }, delivered: { stream_seq: isEmpty ? 0 : 100 } };
    },
  } as unknown as JetStreamApi;
  const positions = { awaitingSnapshot: consumers, needingStepDown: [], faults: [] };
  const watch = new DurabilityWatch({ clock }, api, { info, openedAt, positions });
  await watch.waitsFor();
  const { faults } = await watch.findings;
  return { seconds: seconds(), probes, faults: faults.map(({ text, hint }) => `${text}. ${hint}`).join("\n") };
}

describe("the wait for durability", () => {
  const cases: readonly (readonly [string, Scene, min: number, max: number, fault?: RegExp])[] = [
    ["ends as soon as each follower shows the last message", {}, 0, 2],
    ["does not believe a leader that calls an empty follower current", { completeAt: 12 }, 12, 14],
    ["outlasts a late start where no replica can be probed", { retention: "workqueue" }, 6.5, 8],
    [
      "continues while the lag falls",
      { reported: (s) => ({ current: s > 90, lag: Math.max(0, 9e4 - s * 1e3) }) },
      89,
      92,
    ],
    [
      "gives up on a stuck replica",
      { reported: () => ({ current: false, lag: 99 }) },
      30,
      32,
      /n3 are still catching up.*nats stream info ORDERS$/,
    ],
    ["gives up on an offline replica", { reported: () => ({ offline: true }) }, 0, 2, /n3 are offline/],
    ["outlasts the snapshot timer of a push consumer", { hasPushConsumer: true }, 180, 185],
    [
      "reports a cancelled wait for a replica",
      { completeAt: 12, cancelAt: 3 },
      3,
      6,
      /n3 have not confirmed.*cancelled/,
    ],
    [
      "reports a cancelled wait for a position",
      { hasPushConsumer: true, cancelAt: 20 },
      20,
      45,
      /"ship" is not durable.*3 minutes/,
    ],
  ];
  for (const [title, scene, min, max, fault = /^$/] of cases)
    it(title, async () => {
      const { seconds, faults, probes } = await awaitDurability(scene);
      assert.match(faults, fault);
      assert.ok(seconds >= min && seconds <= max, `${seconds} s`);
      if (scene.retention) assert.equal(probes, 0);
    });
});
