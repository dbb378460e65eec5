import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { it } from "node:test";
import { eventually } from "../../../test/support/eventually.ts";
import { addStream } from "../../../test/support/site/fill-site.ts";
import { TestSite } from "../../../test/support/site/test-site.ts";
import { connectSite } from "../../jetstream/accounts/connect-accounts.ts";
import { resolveConnectionSettings } from "../../jetstream/connection/resolve-connection-settings.ts";
import { hearAdvisories } from "./advisories.ts";

it("hears of a new stream as a user that Relight has issued, and is denied no subscription", async () => {
  await using site = await TestSite.start({ accounts: ["SHOP"] });
  const system = resolveConnectionSettings({ server: site.url, creds: site.systemCreds, context: false }, {});
  const logins = { system, users: [], site: { base: system, signingKeys: site.signingKeys } };
  await using access = await connectSite({}, logins);
  await using session = await access.open(site.account("SHOP").key, { purpose: "backup" });
  const heard: string[] = [];
  hearAdvisories(session, (stream) => heard.push(stream));
  await session.api.connection.flush();
  assert.doesNotMatch(await readFile(site.servers[0]?.logPath ?? "", "utf8"), /Violation/);
  await addStream(site, "SHOP/ORDERS");
  await eventually(() => assert.deepEqual(heard, ["ORDERS"]));
});
