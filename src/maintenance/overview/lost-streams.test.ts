import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { lostForAccount } from "./lost-streams.ts";

const app = { account: "APP", stream: "S1" };
const shop = { account: "SHOP", stream: "S2" };
const select = (lost: (typeof app)[], target: string, ...names: string[]): readonly string[] =>
  lostForAccount({ lost, names, backedUp: [app, shop] }, target).map(keyOf);

describe("the lost streams to restore into an account", () => {
  it("exclude those of another account", () => {
    assert.deepEqual(select([app, shop], "SHOP"), ["SHOP/S2"]);
    assert.deepEqual(select([app, shop], "SHOP", "*/*"), ["SHOP/S2"]);
    assert.throws(() => select([app], "SHOP"), { code: "ACCOUNT_MISMATCH" });
    assert.throws(() => select([app], "SHOP", "S1"), { code: "ACCOUNT_MISMATCH" });
  });

  it("include those that are named with their account", () => {
    assert.deepEqual(select([app], "SHOP", "APP/*"), ["APP/S1"]);
  });

  it("come from a single account if the target has no backups", () => {
    assert.deepEqual(select([app], "NEW"), ["APP/S1"]);
    assert.throws(() => select([app, shop], "NEW"), { code: "USAGE" });
  });
});
