import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { StreamEntry } from "../snapshots/snapshot.ts";
import { findUnreachableAccounts, usualLossMs, withLogins, withoutUnnamedDuplicates } from "./unreachable-accounts.ts";

const takenAt = "2026-12-18T10:00:00.000Z";
const entry = (account: string, more: Partial<StreamEntry> = {}): StreamEntry => ({
  account,
  stream: "ORDERS",
  record: { pack: "p", offset: 0, length: 1 },
  packs: ["p"],
  messages: 1,
  lastSequence: 1,
  takenAt,
  vanishedAt: null,
  ...more,
});
const reached = new Map([["SHOP", ["shop"]]]);

describe("an unreachable account", () => {
  const find = (last: StreamEntry, agentAfterMs?: number) => {
    const agent =
      agentAfterMs === undefined
        ? undefined
        : { accounts: ["SHOP", "LATE"], nowMs: Date.parse(takenAt) + agentAfterMs };
    return findUnreachableAccounts([last], reached, agent).get(last.account);
  };

  it("is one whose login leads elsewhere, unless the server has only begun to name it", () => {
    assert.deepEqual(find(entry("APP", { logins: ["old", "shop"] })), { cause: "redirected", successor: "SHOP" });
    assert.equal(find(entry("APP", { logins: ["app"] })), undefined);
    assert.equal(find(entry("SHOP", { logins: ["shop"] })), undefined);
    assert.equal(find(entry("", { logins: ["shop"] })), undefined);
  });

  it("is one that the agent has given up, or that nobody backs up", () => {
    const unconfigured = { cause: "unconfigured", successor: "SHOP" };
    assert.deepEqual(find(entry("APP", { logins: ["app", "agent"] }), 0), unconfigured);
    assert.equal(find(entry("APP"), usualLossMs), undefined);
    assert.deepEqual(find(entry("APP"), usualLossMs + 1), unconfigured);
    assert.equal(find(entry("LATE", { logins: ["agent"] }), usualLossMs + 1), undefined);
  });
});

it("a manual backup leaves the agent responsible for an account, unless the agent has given it up", () => {
  const next = (last: StreamEntry) => withLogins([last], [last], { reached });
  const logins = ["old", "agent"];
  assert.deepEqual(next(entry("SHOP", { logins })), [entry("SHOP", { logins: ["shop", "agent"] })]);
  assert.deepEqual(next(entry("SHOP", { logins, unreachable: { cause: "unconfigured" } })), [
    entry("SHOP", { logins: ["shop"] }),
  ]);
  assert.deepEqual(next(entry("APP", { logins })), [entry("APP", { logins })]);
});

it("a backup without an account name is superseded only by a newer one of its stream", () => {
  const kept = [entry("APP", { takenAt: "2026-12-18T11:00:00.000Z" }), entry("", { stream: "LOGS" })];
  assert.deepEqual(withoutUnnamedDuplicates([entry(""), ...kept]), kept);
});
