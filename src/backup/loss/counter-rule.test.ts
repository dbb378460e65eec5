import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { SimulatedQueue } from "../../../test/support/simulated-queue.ts";
import { Dice } from "../../../test/support/trials/dice.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { applyCounterRule, type CounterResult } from "./counter-rule.ts";

/** A queue with 100 jobs and one worker, of which `act` is the only step between two states. */
function resultOf(act: (queue: SimulatedQueue) => void, config: Partial<StreamConfig> = {}): CounterResult {
  const queue = new SimulatedQueue({ retention: "workqueue", ...config });
  queue.createConsumer("worker");
  repeat(100, () => queue.publish("a"));
  const before = queue.readState(queue.readConsumers());
  act(queue);
  const after = queue.readState(queue.readConsumers());
  const laterReadings = [{ consumers: queue.readConsumers(), isAfterMessages: true }];
  return applyCounterRule({ before, after, laterReadings, maxPayload: 1_000 });
}

function repeat(times: number, action: () => void): void {
  for (let turn = 0; turn < times; turn++) action();
}

const work = (queue: SimulatedQueue, jobs: number): void =>
  repeat(jobs, () => queue.acknowledge("worker", queue.deliver("worker")));

function randomConfig(dice: Dice): Partial<StreamConfig> {
  const limits = [{ max_msgs: 30 }, { max_age: 60e9 }, { max_bytes: 3_000 }, { max_msgs_per_subject: 12 }];
  const extra = dice.pick([{}, {}, {}, {}, { allow_msg_ttl: true }, ...limits]);
  return { retention: dice.pick(["workqueue", "interest"] as const), ...extra };
}

/** Everything that happens to a queue, except that an operator removes messages. */
function actNormally(queue: SimulatedQueue, dice: Dice, steps: number): void {
  repeat(steps, () => {
    const name = dice.pick(["a", "b", "all"]);
    const roll = dice.between(1, 200);
    if (roll <= 85) queue.publish(dice.pick(["a", "b", "unwanted"]), dice.chance(20));
    else if (roll <= 130) queue.deliver(name);
    else if (roll <= 140) queue.redeliver(name);
    else if (roll <= 185) queue.acknowledge(name);
    else if (roll <= 194) queue.wait(dice.between(1, 15_000));
    else if (roll <= 198) queue.createConsumer(name, name === "all" ? undefined : name);
    else queue.deleteConsumer(name);
  });
}

describe("the counter rule", () => {
  it("MG-07: never proves more than was purged undelivered, in 1,000 random histories", () => {
    let proofs = 0;
    for (let seed = 0; seed < 1_000; seed++) {
      const dice = new Dice(seed);
      const queue = new SimulatedQueue(randomConfig(dice));
      for (const name of dice.pick([["all"], ["a", "b"], ["a"], ["all", "a"], []]))
        queue.createConsumer(name, name === "all" ? undefined : name);
      const mayPurge = dice.chance(50);
      const pass = (maxSteps: number): void => {
        actNormally(queue, dice, dice.between(0, maxSteps));
        if (mayPurge && dice.chance(25)) queue.purge(dice.pick([undefined, "a"]));
      };
      // Both states have lagging consumers, as in a backup or a followed state.
      const readLagging = () => {
        const consumers = queue.readConsumers();
        pass(15);
        return queue.readState(consumers);
      };
      pass(80);
      const before = readLagging();
      const purgedBefore = queue.purgedUndelivered;
      pass(40);
      const after = readLagging();
      const purged = queue.purgedUndelivered - purgedBefore;
      const laterReadings = [dice.chance(50), true].map((isAfterMessages) => {
        pass(15);
        return { consumers: queue.readConsumers(), isAfterMessages };
      });
      const result = applyCounterRule({ before, after, laterReadings, matches: queue.match(before), maxPayload: 100 });
      if (result.kind !== "undelivered") continue;
      proofs++;
      assert.ok(result.count <= purged, `seed ${seed}: proved ${result.count}, but ${purged} were purged`);
    }
    assert.ok(proofs > 50, `only ${proofs} histories had a proof`);
  });

  it("counts the jobs that a purge took before their delivery", () => {
    const purgeDuringWork = (queue: SimulatedQueue): void => {
      work(queue, 30);
      queue.purge();
      repeat(500, () => queue.publish("a"));
      work(queue, 400);
      repeat(50, () => queue.deliver("worker"));
    };
    assert.deepEqual(resultOf(purgeDuringWork), { kind: "undelivered", count: 70, consumers: ["worker"] });
    assert.deepEqual(
      resultOf((queue) => queue.publish("a")),
      { kind: "intact" },
    );
  });

  it("does not tell finished jobs from purged ones that were waiting for a retry", () => {
    const purgeAfterDelivery = (queue: SimulatedQueue): void => {
      repeat(100, () => queue.deliver("worker"));
      queue.purge();
    };
    for (const act of [purgeAfterDelivery, (queue: SimulatedQueue) => work(queue, 100)])
      assert.deepEqual(resultOf(act), { kind: "unproven", reason: "delivered" });
  });

  it("proves a purge only if no limit was within reach", () => {
    const purgeLater = (queue: SimulatedQueue): void => {
      queue.wait(60_000);
      queue.purge();
      queue.publish("a");
    };
    for (const config of [{ max_age: 3_600e9 }, { max_msgs: 1_000 }, { max_bytes: 1e6 }])
      assert.deepEqual(resultOf(purgeLater, config), { kind: "undelivered", count: 100, consumers: ["worker"] });
    for (const config of [{ max_age: 30e9 }, { max_bytes: 10_000 }, { allow_msg_ttl: true }])
      assert.deepEqual(resultOf(purgeLater, config), { kind: "unproven", reason: "limits" });
  });

  it("accepts a later creation time only if the consumer has delivered a message after it", () => {
    const queue = new SimulatedQueue({ retention: "workqueue" });
    queue.createConsumer("worker");
    repeat(100, () => queue.publish("a"));
    work(queue, 10);
    const [worker] = queue.readConsumers();
    assert.ok(worker);
    const laterBy = (ms: number): string => new Date(Date.parse(worker.created) + ms).toISOString();
    const before = queue.readState([{ ...worker, delivered: { ...worker.delivered, last_active: laterBy(20) } }]);
    queue.purge();
    const kinds = [2, 30].map((ms) => {
      const consumers = [{ ...worker, created: laterBy(ms) }];
      const laterReadings = [{ consumers, isAfterMessages: true }];
      return applyCounterRule({ before, after: queue.readState(consumers), laterReadings, maxPayload: 100 }).kind;
    });
    assert.deepEqual(kinds, ["undelivered", "unproven"]);
  });

  it("proves nothing with a consumer whose count has restarted", () => {
    const queue = new SimulatedQueue({ retention: "workqueue" });
    queue.createConsumer("worker");
    repeat(100, () => queue.publish("a"));
    work(queue, 10);
    const before = queue.readState(queue.readConsumers());
    work(queue, 50);
    queue.resetCount("worker");
    const after = queue.readState(queue.readConsumers());
    const result = applyCounterRule({ before, after, laterReadings: [], maxPayload: 100 });
    assert.deepEqual(result, { kind: "unproven", reason: "consumers-changed" });
  });
});
