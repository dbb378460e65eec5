import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setImmediate as tick } from "node:timers/promises";
import * as fc from "fast-check";
import { inheritedPriorities, inOrder, runTasks, type Task } from "./schedule.ts";

const task = (key: string, more: Partial<Task> = {}): Task => ({ key, after: [], ...more });
const keys = (tasks: readonly Task[]): string[] => tasks.map(({ key }) => key);

/** Runs tasks that end only when the test says so. */
function start(tasks: readonly Task[], capacity: number, outside: Record<string, Promise<void>> = {}) {
  const running = new Map<string, PromiseWithResolvers<void>>();
  const ended = runTasks(tasks, {
    capacity,
    waitFor: ({ key }) => outside[key],
    work: ({ key }) => {
      const end = Promise.withResolvers<void>();
      running.set(key, end);
      return end.promise.finally(() => running.delete(key));
    },
  });
  /** Ends these tasks, and returns those that run then. */
  const after = async (...done: readonly string[]): Promise<string[]> => {
    for (const key of done) (running.get(key) ?? assert.fail(`${key} does not run`)).resolve();
    await tick();
    return [...running.keys()];
  };
  return { ended, running, after };
}

describe("the scheduler", () => {
  it("gives an origin the priority of its copies, also through a cycle", () => {
    const tasks = [
      task("LOW"),
      task("A", { after: ["B", "X"] }),
      task("B", { after: ["A"], priority: 2 }),
      task("X"),
      task("MID", { priority: 1, after: ["NOT-HERE"] }),
    ];
    assert.deepEqual(keys(inOrder(tasks)), ["B", "X", "A", "MID", "LOW"]);
  });

  it("lets a task pass one that waits for its origin or account, but not one that waits for capacity", async () => {
    const { after, ended } = start(
      [
        task("A", { account: "SHOP" }),
        task("COPY", { after: ["A"] }),
        task("B", { account: "SHOP" }),
        task("C"),
        task("HEAVY", { weight: Number.POSITIVE_INFINITY }),
        task("D"),
      ],
      3,
    );
    assert.deepEqual(await after(), ["A", "C"]);
    assert.deepEqual(await after("A"), ["C", "COPY", "B"]);
    assert.deepEqual(await after("C", "COPY"), ["B"]);
    assert.deepEqual(await after("B"), ["HEAVY"]);
    assert.deepEqual(await after("HEAVY"), ["D"]);
    await after("D");
    await ended;
  });

  it("runs everything else while a task of high priority waits for another shard", async () => {
    const shard = Promise.withResolvers<void>();
    const tasks = [task("WAITS", { priority: 1 }), task("COPY", { after: ["WAITS"] }), task("A"), task("B")];
    const { after, ended } = start(tasks, 1, { WAITS: shard.promise });
    assert.deepEqual(await after(), ["A"]);
    shard.resolve();
    assert.deepEqual(await after(), ["A"]);
    assert.deepEqual(await after("A"), ["WAITS"]);
    assert.deepEqual(await after("WAITS"), ["COPY"]);
    assert.deepEqual(await after("COPY"), ["B"]);
    await after("B");
    await ended;
  });

  it("begins nothing after an error, and throws it when the others have ended", async () => {
    const { after, running, ended } = start([task("A"), task("B"), task("C"), task("COPY", { after: ["B"] })], 2);
    let hasEnded = false;
    const failure = assert.rejects(ended, /cancelled/).finally(() => {
      hasEnded = true;
    });
    await after();
    running.get("A")?.reject(new Error("cancelled"));
    assert.deepEqual([await after(), hasEnded], [["B"], false]);
    assert.deepEqual(await after("B"), []);
    await failure;
  });

  it("RN-1: runs each task once, within the capacity, after its origins and all higher priorities", async () => {
    const one = fc.record({
      after: fc.array(fc.nat(11).map(String), { maxLength: 2 }),
      priority: fc.integer({ min: -1, max: 1 }),
      weight: fc.integer({ min: 1, max: 5 }),
      account: fc.constantFrom(undefined, "SHOP", "AUDIT"),
      ticks: fc.nat(3),
    });
    await fc.assert(
      fc.property(fc.array(one, { maxLength: 10 }), async (given) => {
        const tasks = given.map((rest, index) => ({ key: String(index), ...rest }));
        const order = keys(inOrder(tasks));
        const priorities = inheritedPriorities(tasks);
        const running = new Set<(typeof tasks)[number]>();
        const done: string[] = [];
        await runTasks(tasks, {
          capacity: 4,
          work: async (own) => {
            const isEarlier = (key: string): boolean =>
              (own.after.includes(key) && order.indexOf(key) < order.indexOf(own.key)) ||
              (priorities.get(key) as number) > (priorities.get(own.key) as number);
            for (const key of order.filter(isEarlier)) assert.ok(done.includes(key), `${own.key} is before ${key}`);
            assert.ok(![...running].some(({ account }) => account !== undefined && account === own.account));
            running.add(own);
            assert.ok(running.size === 1 || [...running].reduce((sum, { weight }) => sum + weight, 0) <= 4);
            for (let left = own.ticks; left > 0; left--) await tick();
            running.delete(own);
            done.push(own.key);
          },
        });
        assert.deepEqual(done.toSorted(), keys(tasks).toSorted());
      }),
    );
  });
});
