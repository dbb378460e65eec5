import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { AccountNames } from "./account-names.ts";

const [shop = "", twin = "", other = "", odd = ""] = ["B", "C", "D", "E"].map((letter) => `A${letter.repeat(55)}`);
const names = new AccountNames([
  {
    id: shop,
    name: "SHOP",
    domains: [
      { domain: "hub", streams: ["ORDERS", "BOTH"] },
      { domain: "leaf", streams: ["BOTH"] },
    ],
  },
  { id: twin, name: "TWIN", domains: [{ domain: null, streams: ["S"] }] },
  { id: other, name: "TWIN" },
  { id: odd, name: "-a/b@c *\x1b" },
]);

describe("the names of accounts", () => {
  it("lead back to their keys, whatever they hold", () => {
    const identities = [`${shop}@hub`, twin, other, odd, "UNKNOWN@x"];
    const shown = identities.map((one) => names.nameOf(one));
    assert.deepEqual(shown, ["SHOP@hub", "TWIN~ACCCCCCC", "TWIN~ADDDDDDD", "_a_b_c___", "UNKNOWN@x"]);
    assert.deepEqual(
      shown.map((one) => names.identityOf(one)),
      identities,
    );
  });

  it("stay if a server that has lost its disk knows only the key", () => {
    assert.equal(names.with(new AccountNames([{ id: shop, name: shop }])).nameOf(shop), "SHOP");
    assert.equal(names.with(new AccountNames([{ id: shop, name: "STORE" }])).nameOf(shop), "STORE");
  });

  it("never choose between namesakes, nor take the key of another account", () => {
    assert.throws(() => names.streamOf("TWIN/S"), { code: "USAGE", hint: /TWIN~ACCCCCCC.* or .*TWIN~ADDDDDDD/ });
    const posing = names.with(new AccountNames([{ id: odd, name: shop }]));
    assert.equal(posing.identityOf(shop), shop);
    assert.equal(posing.identityOf(posing.nameOf(odd)), odd);
  });

  it("find the domain of a stream, and match patterns against names only", () => {
    assert.deepEqual(names.streamsOf(["S", "SHOP/ORDERS", "SHOP/BOTH", "SH*/O*", "*/S", "A*/*"]), [
      ...["S", `${shop}@hub/ORDERS`, `${shop}@*/BOTH`, `${shop}@hub/O*`, "*/S", "~A*/*"],
    ]);
  });

  it("find streams and domains that only the backups still have", () => {
    const stored = names.among([{ account: `${shop}@old`, stream: "GONE" }]);
    assert.deepEqual(stored.streamsOf(["SHOP/GONE", "SH*/G*", "SH*/ORDERS"]), [
      ...[`${shop}@old/GONE`, `${shop}@old/G*`, "~SH*/ORDERS"],
    ]);
  });

  it("replace keys in sentences, but not in paths and in the names of streams", () => {
    const kept = ` --creds /keys/${shop}.creds ${shop}.creds tenant-${shop}, the key ${shop}`;
    assert.equal(names.inText(`'${shop}@hub/S' of ${shop}.${kept}`), `'SHOP@hub/S' of SHOP.${kept}`);
  });
});
