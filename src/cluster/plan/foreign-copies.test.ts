import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { stepOf } from "../../../test/support/check-plan.ts";
import { backup, remembered, replicated, type Situation, three } from "../../../test/support/sketch-situation.ts";
import type { ObservedAccount } from "../state/cluster-state.ts";
import { isKnown } from "../state/known.ts";

/** APP/ONE has lost its disk, and SHOP/COPY sources it. */
function withSourceInShop(inventory: ObservedAccount["inventory"]): Situation {
  const stream = replicated("COPY", ["+n1"], "n1");
  assert.ok(isKnown(stream.config));
  const sources = [{ name: "ONE", external: "app.API", account: "APP" }];
  const shop = {
    name: "SHOP",
    inventory,
    streams: [{ ...stream, account: "SHOP", config: { ...stream.config, sources } }],
  };
  const addShop: Situation["later"] = (probe) => ({ ...probe, accounts: [...probe.accounts, shop] });
  return {
    servers: three,
    streams: [replicated("ONE", ["+n3"], "n3", { lastSeq: 0 })],
    memory: [remembered("ONE", ["n3"])],
    backups: [backup("ONE")],
    earlier: addShop,
    later: addShop,
  };
}

describe("CP-136: a copy of a lost stream in another account", () => {
  it("is backed up before the restore", () => {
    assert.ok(stepOf(withSourceInShop("complete"), "restore:APP/ONE").after.includes("back-up-first:SHOP/COPY"));
  });

  it("is left for the operator to check if its account has no credential", () => {
    const situation = withSourceInShop({ unseen: "no-account-credential" });
    assert.deepEqual(stepOf(situation, "restore:APP/ONE").after, ["delete-stub:APP/ONE"]);
    assert.equal(stepOf(situation, "ask:flow:SHOP/COPY").by, "operator");
  });
});
