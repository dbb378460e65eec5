import assert from "node:assert/strict";
import type { IncomingMessage } from "node:http";
import { it } from "node:test";
import { onlyAlice } from "../../../../test/support/page-client.ts";
import { FailedSignIns } from "./failed-sign-ins.ts";
import { Sessions } from "./sessions.ts";

it("makes people wait longer with each wrong password, up to a minute", () => {
  const failed = new FailedSignIns();
  const waits = Array.from({ length: 10 }, () => failed.add("alice", 0) && failed.waitMs("alice", 0) / 1_000);
  assert.deepEqual(waits, [0, 0, 0, 2, 4, 8, 16, 32, 60, 60]);
  assert.deepEqual([failed.waitMs("alice", 60_000), failed.waitMs("bob", 0)], [0, 0]);
});

it("logs failed sign-ins without what was typed, and refuses a try that comes too soon", async () => {
  const users = await onlyAlice();
  const log: string[] = [];
  const sessions = new Sessions({ users, token: undefined, tls: undefined, proxy: undefined, allow: [] }, (text) =>
    log.push(text),
  );
  const request = { socket: { remoteAddress: "127.0.0.1" }, headers: {} } as IncomingMessage;
  await assert.rejects(sessions.begin(request, "correct horse", ""), { code: "NOT_SIGNED_IN" });
  const tries = await Promise.allSettled([1, 2, 3, 4, 5].map(() => sessions.begin(request, "alice", "typo")));
  const codes = tries.map((one) => one.status === "rejected" && one.reason.code);
  assert.deepEqual(codes, [...Array(4).fill("NOT_SIGNED_IN"), "LOCKED"]);
  assert.equal(log[0], "sign-in failed for an unknown user from 127.0.0.1");
  assert.equal(log.at(-1), "sign-in failed for user alice from 127.0.0.1 (4 consecutive failures)");
});
