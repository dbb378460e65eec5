import assert from "node:assert/strict";
import { test } from "node:test";
import { addStream } from "../../../test/support/site/fill-site.ts";
import { TestSite } from "../../../test/support/site/test-site.ts";
import { resolveConnectionSettings } from "../connection/resolve-connection-settings.ts";
import { connectSite } from "./connect-accounts.ts";
import type { Logins } from "./logins.ts";
import { OpenAccounts } from "./open-accounts.ts";
import { streamsOfSite } from "./site.ts";
import type { SiteAccess } from "./site-access.ts";

function loginsOf(site: TestSite): Logins {
  const system = resolveConnectionSettings({ server: site.url, creds: site.systemCreds, context: false }, {});
  return { system, users: [], site: { base: system, signingKeys: site.signingKeys } };
}

const accessTo = (site: TestSite): Promise<SiteAccess> => connectSite({}, loginsOf(site));

for (const [version, size] of [
  ["2.10", 1],
  ["2.15", 3],
] as const) {
  test(`finds and opens the accounts of ${size} servers and a leaf on ${version}`, async () => {
    await using site = await TestSite.start({
      version,
      size,
      leaf: true,
      accounts: [
        { name: "SHOP", leaf: true },
        { name: "AUDIT", key: "scoped" },
        { name: "OWN", key: "identity" },
        { name: "SHUT", key: "none" },
        { name: "CORE", jetStream: false },
      ],
    });
    for (const path of ["SHOP/ORDERS", "SHOP/leaf/TILL", "AUDIT/LOG", "OWN/A", "SHUT/B"] as const) {
      await addStream(site, path, 2);
    }
    await using access = await accessTo(site);
    const survey = await access.survey();
    assert.deepEqual(survey.gaps, []);
    assert.deepEqual(survey.operators, [site.operatorJwt]);
    assert.deepEqual(
      Object.fromEntries(survey.accounts.map(({ name, jwt }) => [name, jwt])),
      Object.fromEntries([site.system, ...site.accounts].map(({ name, jwt }) => [name, jwt])),
    );
    const seen = streamsOfSite(survey);
    await using opened = await OpenAccounts.open({}, loginsOf(site), { purpose: "backup" });
    const listed = opened.sessions.map(async ({ account, session }) => {
      assert.deepEqual(await session.api.streamNames(), seen.get(account));
      await assert.rejects(session.api.request("STREAM.DELETE.NONE"), {
        code: account.startsWith(site.account("AUDIT").key) ? "STREAM_NOT_FOUND" : "PERMISSION_DENIED",
      });
      return access.names.nameOf(account);
    });
    assert.deepEqual((await Promise.all(listed)).sort(), ["AUDIT@hub", "OWN@hub", "SHOP@hub", "SHOP@leaf"]);
    assert.deepEqual(
      opened.unreachable.map(({ account, error }) => [access.names.nameOf(account), error.code]),
      [["SHUT@hub", "NO_CREDENTIALS"]],
    );
    assert.deepEqual((await access.survey()).servers, survey.servers);
  });
}

test("finds the streams of more accounts than a page holds, on a server that does not sort the first page", async () => {
  const accounts = Array.from({ length: 100 }, (_, index) => `A${index}`);
  await using site = await TestSite.start({ version: "2.10", accounts });
  for (const name of accounts) await addStream(site, `${name}/S`);
  await using access = await accessTo(site);
  const survey = await access.survey();
  assert.deepEqual(survey.gaps, []);
  assert.equal(streamsOfSite(survey).size, 100);
});

test("reads the JWTs of a memory resolver", async () => {
  await using site = await TestSite.start({ resolver: "memory", accounts: ["APP"] });
  await addStream(site, "APP/S");
  await using access = await accessTo(site);
  const { accounts, listsAll, gaps } = await access.survey();
  assert.deepEqual([listsAll, gaps], [false, []]);
  assert.equal(accounts.find(({ name }) => name === "APP")?.jwt, site.account("APP").jwt);
});
