import assert from "node:assert/strict";
import { it } from "node:test";
import { ResourceStack } from "./resource-stack.ts";

it("a stack of resources disposes of each once, the last first, also after a failure", async () => {
  const ended: string[] = [];
  const stack = new ResourceStack();
  stack.use({ [Symbol.dispose]: () => ended.push("first") });
  stack.use(undefined);
  stack.defer(() => Promise.reject(new Error("second")));
  stack.defer(async () => ended.push("third"));
  const moved = stack.move();
  await stack.disposeAsync();
  assert.equal(ended.length, 0);
  await assert.rejects(moved.disposeAsync(), /second/);
  await moved.disposeAsync();
  assert.deepEqual(ended, ["third", "first"]);
});
