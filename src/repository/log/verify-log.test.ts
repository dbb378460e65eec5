import assert from "node:assert/strict";
import { describe, it, type TestContext } from "node:test";
import { hoursAgo } from "../../../test/support/plain-catalogue.ts";
import { changeOf, RepositoryScene, seenState, smallLogName } from "../../../test/support/repository-scene.ts";
import { asRelightError } from "../../errors.ts";
import type { SeenState } from "./change.ts";
import { ConfirmationWriter } from "./confirmations.ts";
import { logChecks } from "./verify-log.ts";

/** Runs all checks. Returns how many messages they have read, and the objects that have failed. */
async function verify({ repository }: RepositoryScene, share = 1): Promise<readonly unknown[]> {
  let messages = 0;
  const failed: string[] = [];
  for (const { object, check } of await logChecks(repository, share)) {
    try {
      messages += await check();
    } catch (error) {
      assert.equal(asRelightError(error).code, "REPOSITORY_DAMAGED");
      failed.push(object);
    }
  }
  return [messages, ...failed];
}

/** A log with one message in each object. An object is [age in hours, number, age at which it was stored]. */
async function logOf(context: TestContext, ...objects: (readonly [number, number, number?])[]) {
  const scene = await RepositoryScene.start(context);
  for (const [age, number, storedAge = age] of objects) {
    const changes = [changeOf("ORDERS", age, { segments: [scene.segment(number)] })];
    await scene.at(storedAge, () => scene.log(smallLogName(age, number), changes));
  }
  return scene;
}

const second = "logs/*-0000000a-0000000002";

describe("the verification of the log", () => {
  it("reads the messages of intact objects if it is asked to", async (context) => {
    const scene = await logOf(context, [3, 1], [2, 2]);
    assert.deepEqual([await verify(scene), await verify(scene, 0)], [[2], [0]]);
  });

  it("finds a truncated object", async (context) => {
    const scene = await logOf(context, [3, 1], [2, 2]);
    await scene.damage(smallLogName(2, 2));
    assert.deepEqual(await verify(scene), [1, smallLogName(2, 2)]);
  });

  it("finds a missing object between two others", async (context) => {
    assert.deepEqual(await verify(await logOf(context, [9, 1], [2, 3], [1, 4])), [3, second]);
  });

  it("does not fill the gap of one writer with the objects of another", async (context) => {
    const scene = await logOf(context, [3, 1], [1, 3]);
    await scene.log(smallLogName(2, 2, "0000000b"), []);
    assert.deepEqual(await verify(scene), [2, second]);
  });

  it("accepts a long gap in a copy, but not a short one", async (context) => {
    assert.deepEqual(await verify(await logOf(context, [9, 1], [2, 3, 1])), [2]);
    assert.deepEqual(await verify(await logOf(context, [2.5, 1], [2, 3, 1])), [2, second]);
  });

  it("accepts a gap that a second listing does not show", async (context) => {
    const scene = await logOf(context, [3, 1], [1, 3]);
    let listings = 0;
    scene.onRequest = async ({ kind, name }) => {
      if (kind === "list" && name.startsWith("logs/") && ++listings === 2) await scene.log(smallLogName(2, 2), []);
    };
    assert.deepEqual(await verify(scene), [2]);
  });

  for (const [title, numbers, expected] of [
    ["accepts a chain that continues the last backup", [0, 1], [0]],
    ["finds that the first object of a chain is missing, which the numbers do not show", [1], [0, "logs/"]],
  ] as const) {
    it(title, async (context) => {
      const scene = await RepositoryScene.start(context);
      const state = { messages: 1, last_ts: hoursAgo(4) };
      await scene.snapshot(3, [await scene.backup("ORDERS", 3, { created: hoursAgo(999), through: 1, state })]);
      for (const number of numbers) {
        const age = 2 - number;
        const seen = { ...seenState(age, 1), state } as SeenState;
        const change = changeOf("ORDERS", age + 1, { number, after: 1, seen });
        await scene.at(age, () => scene.log(smallLogName(age, number + 1), [change]));
      }
      assert.deepEqual(await verify(scene), expected);
    });
  }

  for (const [title, age, beyond, expected] of [
    ["finds that the last objects are missing, by what the follower has confirmed", 0.1, 1, [0, "logs/"]],
    ["accepts missing objects whose messages a snapshot has", 0.1, 0, [0]],
    ["accepts missing objects that are older than the last snapshot", 0.3, 1, [0]],
  ] as const) {
    it(title, async (context) => {
      const scene = await RepositoryScene.start(context);
      const entry = await scene.backup("ORDERS", 0.2);
      await scene.snapshot(0.2, [entry]);
      const streams = [{ key: "APP/ORDERS", through: entry.lastSequence + beyond, at: hoursAgo(age) }];
      await new ConfirmationWriter(scene.repository).write({ streams, last: smallLogName(age, 1) }, new Date());
      assert.deepEqual(await verify(scene), expected);
    });
  }
});
