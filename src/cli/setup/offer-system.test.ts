import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { startConfiguredServer } from "../../../test/support/configured-server.ts";
import { TestSite } from "../../../test/support/site/test-site.ts";
import { inTemporaryDirectory } from "../../../test/support/temporary-directory.ts";
import { type Keys, settingsFromAnswers } from "./answers.ts";
import { offerAccounts } from "./offer-system.ts";

/** The question that was asked, as its count and its directory of keys, or else the note. */
async function offer(server: Keys, more: Keys, keys: string): Promise<unknown> {
  let asked: unknown;
  const allAccounts = async (...question: readonly unknown[]): Promise<object> => {
    asked = question;
    return {};
  };
  const settings = settingsFromAnswers({ server, place: {}, alarms: {}, more }, join(keys, "relight.yaml"));
  const { note } = await offerAccounts({}, settings, { allAccounts }, keys);
  return asked ?? note;
}

describe("setup's question about all accounts", () => {
  it("is not asked without an operator, and does not count the system account", () =>
    inTemporaryDirectory(async (directory) => {
      const offerWith = async (...names: readonly string[]): Promise<unknown> => {
        const accounts = names.map((name) => `${name} { jetstream: enabled, users: [{user: ${name}, password: p}] }\n`);
        const { address, stop } = await startConfiguredServer(
          `accounts { ${accounts.join("")} ADMIN { users: [{user: sys, password: p}] } }\nsystem_account: ADMIN`,
        );
        try {
          const server = `nats://${address}`;
          const context = join(directory, "sys.json");
          writeFileSync(context, JSON.stringify({ url: server, user: "sys", password: "p" }));
          return await offer({ server, user: "SHOP", password: "p" }, { system_context: context }, directory);
        } finally {
          await stop();
        }
      };
      assert.equal(await offerWith("SHOP"), undefined);
      assert.match(String(await offerWith("SHOP", "BANK")), /found 2 accounts and no operator.*--account-context$/);
    }));

  it("offers a directory only if it has keys of these accounts", async () => {
    await using site = await TestSite.start({ version: "2.15", size: 1, accounts: ["SHOP", "BANK"] });
    const empty = join(site.directory, "empty");
    mkdirSync(empty);
    const offerWith = (keys: string): Promise<unknown> =>
      offer({ server: site.url, creds: site.systemCreds }, { system_creds: site.systemCreds }, keys);
    assert.deepEqual(await offerWith(site.signingKeys), [2, site.signingKeys]);
    assert.deepEqual(await offerWith(empty), [2, undefined]);
  });
});
