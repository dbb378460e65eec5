import assert from "node:assert/strict";
import { it } from "node:test";
import type { UnreachableAccount } from "../../repository/snapshots/snapshot.ts";
import { findForeignStream } from "./foreign-streams.ts";

interface Scene {
  readonly source?: string;
  readonly account?: string;
  readonly streams?: readonly string[];
  readonly logins?: readonly string[];
  readonly unreachable?: UnreachableAccount;
  readonly targetAccounts?: readonly string[];
  readonly otherSource?: string;
}

function isRefused({ source = "BANK", account = "SHOP", streams = [], logins = ["shop"], ...scene }: Scene) {
  const { unreachable, targetAccounts, otherSource } = scene;
  const backup = { account: source, stream: "ORDERS", takenAt: "2027-01-01T00:00:00.000Z", logins: ["bank"] };
  const lastBackups = [{ ...backup, unreachable }, ...(otherSource ? [{ ...backup, account: otherSource }] : [])];
  return findForeignStream([backup], { account, streams, logins, targetAccounts }, lastBackups) !== undefined;
}

it("another tenant's stream is restored only if its account is named", () => {
  for (const streams of [[], ["ORDERS"], ["ORD*"], ["*/ORDERS"], ["BANK/OTHER", "ORDERS"]])
    assert.ok(isRefused({ streams }), streams.join());
  for (const streams of [["BANK/ORDERS"], ["BANK/*"]]) assert.ok(!isRefused({ streams }), streams.join());
});

it("a renamed account is known by its login, but not by its place in the configuration file", () => {
  assert.ok(!isRefused({ logins: ["bank"] }));
  assert.ok(!isRefused({ unreachable: { cause: "redirected", successor: "SHOP" } }));
  assert.ok(isRefused({ unreachable: { cause: "redirected", successor: "MALL" } }));
  assert.ok(isRefused({ unreachable: { cause: "unconfigured", successor: "SHOP" } }));
});

it("another domain, a server without accounts and an unreported account are no other tenant", () => {
  for (const other of ["$G", ""]) assert.ok(!isRefused({ account: other }) && !isRefused({ source: other }));
  assert.ok(!isRefused({ account: "BANK@edge" }));
});

it("a named target site may call its account differently only if that is its only one, and no tenant of the source", () => {
  assert.ok(!isRefused({ targetAccounts: ["SHOP"] }));
  for (const targetAccounts of [[], ["BANK"], ["SHOP", "BANK"], ["SHOP", "MALL"]])
    assert.ok(isRefused({ targetAccounts }), targetAccounts.join());
  assert.ok(isRefused({ targetAccounts: ["SHOP"], otherSource: "SHOP" }));
});
