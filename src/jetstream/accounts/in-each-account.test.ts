import assert from "node:assert/strict";
import { it } from "node:test";
import { setImmediate } from "node:timers/promises";
import { RelightError } from "../../errors.ts";
import { inEachAccount } from "./in-each-account.ts";

it("goes on after an account has failed, and keeps the order of the accounts", async () => {
  const request = { accounts: ["slow", "refused", "quick"], concurrency: 2 };
  const { done, failed } = await inEachAccount({}, request, async (account) => {
    if (account === "refused") throw new RelightError("AUTH_FAILED", "refused");
    if (account === "slow") await setImmediate();
    return account;
  });
  assert.deepEqual(done, ["slow", "quick"]);
  assert.deepEqual(
    failed.map(({ account, error }) => [account, error.code]),
    [["refused", "AUTH_FAILED"]],
  );
});

it("begins no account after a cancellation, and waits for those that have begun", async () => {
  const controller = new AbortController();
  const ended: string[] = [];
  const work = inEachAccount(
    { signal: controller.signal },
    { accounts: ["A", "B", "C"], concurrency: 2 },
    async (one) => {
      if (one === "B") controller.abort();
      else await setImmediate();
      ended.push(one);
    },
  );
  await assert.rejects(work, { code: "CANCELLED" });
  assert.deepEqual(ended, ["B", "A"]);
});
