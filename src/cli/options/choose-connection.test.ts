import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type ConfiguredConnections, type ConnectionRequest, chooseConnection } from "./choose-connection.ts";

const url = "nats://prod:4222";

function configuration(site: Partial<NonNullable<ConfiguredConnections["site"]>> = {}): ConfiguredConnections {
  return {
    accounts: ["shop", "bank"].map((context) => ({ label: context, connection: { context } })),
    site: {
      allAccounts: true,
      systemContext: "sys",
      systemCreds: undefined,
      signingKeys: undefined,
      credentialsCommand: undefined,
      connection: { context: "shop" },
      ...site,
    },
    contextUrls: new Map(["shop", "bank", "sys"].map((name) => [name, url])),
  };
}

const choose = (request: Partial<ConnectionRequest>, configured = configuration()) =>
  chooseConnection(
    {
      scope: "undo",
      acceptsFurtherAccounts: true,
      acceptsSystemAccount: true,
      flags: {},
      variables: {},
      systemFlags: {},
      siteFlags: {},
      streamsNameAccount: true,
      directory: "/work",
      ...request,
    },
    configured,
  );

describe("chooseConnection", () => {
  it("opens the account of a restore by name, and never restores the whole site unasked", () => {
    for (const scope of ["undo", "restore"] as const) {
      const { siteOptions, otherUsers } = choose({ scope }) ?? {};
      assert.deepEqual([siteOptions?.viaSystemAccount, siteOptions?.allAccounts], [true, undefined]);
      assert.deepEqual(otherUsers?.accountContext, ["bank"]);
    }
  });

  it("backs up all accounts, and keeps a repeated context out of suggested commands", () => {
    const choice = choose({ scope: "all-accounts", flags: { context: "shop" } });
    assert.deepEqual([choice?.siteOptions.allAccounts, choice?.redundantFlags], [true, ["context"]]);
  });

  it("restores as the user that --context names, even the first one", () => {
    for (const context of ["shop", "bank"]) {
      const choice = choose({ scope: "restore", flags: { context } });
      assert.deepEqual([choice?.siteOptions.viaSystemAccount, choice?.selectsByStream], [undefined, false]);
      assert.deepEqual(choice?.accounts[0]?.label, context);
    }
  });

  it("lets the account in an undo's stream name override an exported context", () => {
    const variables = { context: "bank" };
    assert.equal(choose({ variables })?.siteOptions.viaSystemAccount, true);
    assert.equal(choose({ variables, streamsNameAccount: false })?.accounts[0]?.label, "bank");
    assert.equal(choose({ variables, scope: "restore" })?.accounts[0]?.label, "bank");
  });

  it("selects among the configured users if the system account cannot", () => {
    assert.equal(choose({}, configuration({ allAccounts: false }))?.selectsByStream, true);
    const elsewhere = choose({ flags: { server: "nats://other:4222" } });
    assert.deepEqual([elsewhere?.selectsByStream, elsewhere?.siteOptions], [true, {}]);
  });

  it("treats the URL of a configured context as the configured servers", () => {
    assert.equal(choose({ variables: { server: url } })?.siteOptions.viaSystemAccount, true);
  });

  it("does not apply to a context that is not configured", () => {
    assert.equal(choose({ flags: { context: "staging" } }), undefined);
    assert.equal(choose({ variables: { context: "staging" } }), undefined);
    assert.equal(choose({ flags: { context: false } }), undefined);
  });
});
