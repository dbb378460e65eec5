import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { sketchProbe } from "../../../test/support/sketch-cluster.ts";
import { byAccount, type Sight } from "./cluster-state.ts";

const seenBy = (sight: Partial<Sight>): { readonly sight: Sight } => {
  const probe = sketchProbe(["n1"], []);
  return { sight: { ...probe.sight, ...sight } };
};
const unknown = { unseen: "forbidden" } as const;

describe("which credential belongs to which account", () => {
  it("follows the accounts' answers; of two credentials of one account the first counts", () => {
    const found = byAccount(seenBy({ others: ["SHOP", "APP"] }), { account: "first", others: ["second", "third"] });
    assert.deepEqual(
      [...found],
      [
        ["APP", "first"],
        ["SHOP", "second"],
      ],
    );
  });

  it("is not known for a user that may not ask, and works with further credentials alone", () => {
    assert.deepEqual([...byAccount(seenBy({ account: unknown }), { account: "first" })], [["(this account)", "first"]]);
    const none = { unseen: "no-account-credential" } as const;
    assert.deepEqual(
      [...byAccount(seenBy({ account: none, others: ["SHOP"] }), { others: ["second"] })],
      [["SHOP", "second"]],
    );
  });
});
