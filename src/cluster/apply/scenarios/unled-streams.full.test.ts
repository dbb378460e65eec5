/**
 * Groups without a leader although all their servers answer. These servers cannot reach each other, but all others
 * reach them.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import type { NatsConnection } from "@nats-io/nats-core";
import { assertRecovered, stepsDone } from "../../../../test/support/cluster-harness/recovery-outcome.ts";
import { RecoveryScene } from "../../../../test/support/cluster-harness/recovery-scene.ts";
import { jsRequest } from "../../../../test/support/js-request.ts";
import { fetchMessages } from "../../../../test/support/pull.ts";
import type { StreamFacts } from "../../../../test/support/stream-info.ts";
import { createConsumer } from "../../../../test/support/stream-setup.ts";
import { defaultThresholds } from "../../plan/plan-request.ts";
import { isKnown, knownOr } from "../../state/known.ts";

interface ConsumerFacts {
  readonly config: Readonly<Record<string, unknown>>;
  readonly ack_floor: { readonly stream_seq: number };
  readonly cluster: { readonly leader?: string; readonly replicas?: readonly { readonly name: string }[] };
}

const thresholds = { ...defaultThresholds, electionMs: 8_000 };

/**
 * Cuts the connections between these nodes. Resolves when another node leads the meta group. Returns the other nodes.
 */
async function sever(scene: RecoveryScene, names: readonly string[]): Promise<readonly string[]> {
  const others = scene.cluster.servers.map(({ name }) => name).filter((name) => !names.includes(name));
  scene.proxies?.sever(...names);
  await scene.probe(({ meta }) => isKnown(meta) && others.includes(meta.leader ?? ""), ...others);
  return others;
}

for (const version of ["2.10", "2.15"]) {
  describe(`groups without a leader in a cluster of ${version}`, () => {
    it("CP-40: a stream: an election fails; up to 2.14 the group is rebuilt from one replica, and on 2.15 a person has to look", async () => {
      await using scene = await RecoveryScene.start({ version, size: 5, proxied: true });
      await scene.load({ name: "THREE", num_replicas: 3 });
      await scene.remember();
      const from = await sever(scene, await scene.homes("THREE"));
      const steps = ["step-down:APP/THREE", "salvage:APP/THREE", "scale-down:APP/THREE"];
      const outcome = await scene.recover({}, { from, thresholds, only: new Set(steps) });
      const [stepDown, ...more] = outcome.steps;
      assert.match(stepDown?.evidence.join() ?? "", /step-down skipped \(no leader\): .*10008.*no leader was elected/);
      if (version === "2.15") {
        assert.deepEqual(more, []);
        assert.equal(outcome.left[0]?.step, "ask:leaderless:APP/THREE", JSON.stringify(outcome.left));
      } else {
        assert.deepEqual(stepsDone(outcome), steps, outcome.summary);
        const info = await jsRequest<StreamFacts>(await scene.connect(...from), "STREAM.INFO.THREE");
        assert.deepEqual([info.config.num_replicas, info.state.messages], [1, 300]);
      }
      scene.proxies?.heal();
      await scene.cluster.ready();
      const end = await scene.recover();
      if (version === "2.15") assert.equal(end.status, "whole", end.summary);
      else {
        assertRecovered(end);
        assert.deepEqual(stepsDone(end), ["scale-up:APP/THREE"]);
      }
      assert.equal((await scene.homes("THREE")).length, 3);
      await scene.assertSame("THREE");
    });

    it("CP-67: a consumer: an election fails; up to 2.14 a person scales it to one replica and back, and it keeps its position", async () => {
      await using scene = await RecoveryScene.start({ version, size: 5, proxied: true });
      await scene.load({ name: "FIVE", num_replicas: 5 });
      const nc = await scene.connect();
      await createConsumer(nc, "FIVE", { durable_name: "work", num_replicas: 3 });
      for (const { reply } of await fetchMessages(nc, "FIVE", "work", 30)) await nc.request(reply, "+ACK");
      const facts = (connection: NatsConnection): Promise<ConsumerFacts> =>
        jsRequest<ConsumerFacts>(connection, "CONSUMER.INFO.FIVE.work");
      while ((await facts(nc)).ack_floor.stream_seq < 30) await sleep(50);
      const { cluster, config } = await facts(nc);
      await scene.remember();
      const group = [cluster.leader ?? "", ...(cluster.replicas ?? []).map(({ name }) => name)];
      const from = await sever(scene, group);
      await scene.probe(
        ({ accounts }) => {
          const stream = accounts.flatMap(({ streams }) => streams).find(({ name }) => name === "FIVE");
          const consumers = stream === undefined ? [] : knownOr(stream.consumers, []);
          return consumers.some(({ name, leader }) => name === "work" && leader === null);
        },
        ...from,
      );
      const outcome = await scene.recover({}, { from, thresholds });
      assert.deepEqual(stepsDone(outcome), ["step-down:APP/FIVE > work"], outcome.summary);
      const [{ step = "", hint = "" } = {}] = outcome.left;
      assert.equal(step, "ask:consumer:APP/FIVE > work");
      assert.match(hint, /Check the network.*opt_start_seq 31/);
      // 2.15 does not answer this request while the group has no leader.
      const scales = version !== "2.15";
      assert.equal(/num_replicas to 1, then back/.test(hint), scales);
      const outside = await scene.connect(...from);
      const scale = (num_replicas: number): Promise<unknown> => {
        const body = { stream_name: "FIVE", config: { ...config, num_replicas } };
        return jsRequest(outside, "CONSUMER.DURABLE.CREATE.FIVE.work", body);
      };
      if (scales) {
        await scale(1);
        assert.equal((await facts(outside)).ack_floor.stream_seq, 30);
      }
      scene.proxies?.heal();
      await scene.cluster.ready();
      if (scales) await scale(3);
      assert.equal((await scene.recover()).status, "whole");
      await scene.assertSame("FIVE");
    });
  });
}
