import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { stepOf } from "../../../test/support/check-plan.ts";
import { backup, n3Gone, type Situation, shortOfN3, withSpare } from "../../../test/support/sketch-situation.ts";
import type { Probe } from "../state/cluster-state.ts";
import type { UsableBackup } from "./plan-request.ts";

const withShop = (probe: Probe): Probe => ({
  ...probe,
  accounts: [...probe.accounts, { name: "SHOP", inventory: { unseen: "no-account-credential" }, streams: [] }],
});
const situation = (...backups: readonly UsableBackup[]): Situation => ({
  servers: withSpare,
  ...n3Gone,
  streams: [shortOfN3()],
  backups,
  earlier: withShop,
  later: withShop,
});
const ofShop = (stream: string, isListed: boolean): UsableBackup => backup(stream, 500, { account: "SHOP", isListed });

describe("an account without a credential", () => {
  it("CP-115: does not block a removal if a repository lists its streams; their restores are pending", () => {
    const { state, safe, givesUp } = stepOf(situation(ofShop("CART", true), ofShop("OLD", false)), "peer-remove:n3");
    assert.deepEqual([state, safe], ["ready", false]);
    assert.deepEqual(
      givesUp.map(({ account, stream, backup }) => [account, stream, backup?.lastSeq]),
      [["SHOP", "CART", 500]],
    );
  });

  it("CP-115: blocks it if the backups are no list of that account", () => {
    for (const other of [ofShop("CART", false), backup("ORDERS", 500, { isListed: true })]) {
      const { blockers } = stepOf(situation(other), "peer-remove:n3");
      assert.deepEqual(
        blockers.map(({ code }) => code),
        ["inventory-unseen"],
      );
    }
  });
});
