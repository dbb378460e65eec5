import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { it } from "node:test";
import { fmtCreds } from "@nats-io/jwt";
import { nkeys } from "@nats-io/nats-core";
import { AuthCallout } from "../../test/support/auth-callout.ts";
import { eventually } from "../../test/support/eventually.ts";
import { jsRequest } from "../../test/support/js-request.ts";
import { addStream, infoOf } from "../../test/support/site/fill-site.ts";
import { commandsIn } from "../../test/support/site/site-commands.ts";
import { signJwt, unlimited } from "../../test/support/site/site-keys.ts";
import { TestSite } from "../../test/support/site/test-site.ts";
import { claimsOf } from "../jetstream/accounts/account-jwt.ts";
import { findJwt } from "../jetstream/connection/load-credentials.ts";

/** Writes the credentials of a new user, and returns their path. */
async function addUser(site: TestSite, account: string, name: string, pub: object = {}): Promise<string> {
  const key = nkeys.createUser();
  const claims = { type: "user", ...unlimited, pub, sub: {} };
  const path = join(site.directory, `${name}.creds`);
  await writeFile(path, fmtCreds(signJwt(key.getPublicKey(), site.account(account).identity, name, claims), key));
  return path;
}

it("reads and writes no stream where an auth callout has put the user, unless that is the stream's account", async () => {
  await using site = await TestSite.start({ accounts: ["SHOP", "GUESTS", "BILLING"] });
  for (const path of ["SHOP/PRIVATE", "BILLING/BILLS", "GUESTS/CHAT"] as const) await addStream(site, path, 3);
  const relight = await commandsIn(site);
  await relight(0, "backup", site.flags);
  const shop = site.account("SHOP");
  const authorization = { auth_users: [claimsOf(findJwt(shop.creds) ?? "").sub], allowed_accounts: ["*"] };
  await site.updateAccount("SHOP", { claims: { authorization } });
  const homes: Readonly<Record<string, string>> = { keeper: "SHOP", clerk: "BILLING" };
  await using _callout = await AuthCallout.start({
    servers: site.url,
    login: { creds: shop.creds },
    issuer: shop.identity,
    place: ({ jwtName = "" }) => {
      const { key, identity } = site.account(homes[jwtName] ?? "GUESTS");
      return { account: key, key: identity };
    },
  });
  const streamsOf = async (account: string): Promise<unknown> =>
    (await jsRequest<{ streams: unknown }>(await site.connect(account), "STREAM.NAMES")).streams;

  const { stdout } = await relight(3, "backup", site.flags);
  assert.match(stdout, /^FAILED +SHOP: .*auth callout assigned the user to account GUESTS\n +This account uses/m);
  assert.doesNotMatch(stdout, /SHOP\/CHAT|LOSS/);
  assert.match((await relight(14, "check", site.flags)).stdout, /^FAILED +server: SHOP: auth callout/m);

  await jsRequest(await site.connect("SHOP"), "STREAM.DELETE.PRIVATE");
  const ofOne = site.flags.filter((flag) => flag !== "--all-accounts");
  assert.match((await relight(14, "undo", "SHOP/PRIVATE", "--yes", ofOne)).stderr, /auth callout/);
  assert.match(
    (await relight(3, "restore", "latest", "--yes", "--if-exists", "skip", site.flags)).stdout,
    /auth callout/,
  );
  assert.deepEqual(await streamsOf("GUESTS"), ["CHAT"]);

  const keeper = await addUser(site, "SHOP", "keeper");
  await relight(0, "restore", "latest", "SHOP/PRIVATE", ofOne, "--account-creds", keeper);
  assert.equal((await infoOf(site, "SHOP/PRIVATE")).state.messages, 3);

  // The JWT of this user names SHOP, as that of a sentinel names the account of its callout.
  const clerk = await addUser(site, "SHOP", "clerk");
  const withoutKeys = site.flags.slice(0, -2);
  for (const way of [
    ["--account-creds", clerk],
    ["--credentials-command", `cat ${clerk} #`],
  ]) {
    await jsRequest(await site.connect("BILLING"), "STREAM.DELETE.BILLS");
    await relight(0, "restore", "latest", "BILLING/BILLS", "--yes", withoutKeys, way);
  }
  assert.deepEqual(await Promise.all(["SHOP", "BILLING", "GUESTS"].map(streamsOf)), [["PRIVATE"], ["BILLS"], ["CHAT"]]);
});

it("takes a given user before one that it issues, unless that user lacks permissions", async () => {
  await using site = await TestSite.start({ accounts: ["SHOP", "BILLING"] });
  for (const path of ["SHOP/S", "BILLING/S"] as const) await addStream(site, path, 1);
  const able = await addUser(site, "SHOP", "able");
  const app = await addUser(site, "BILLING", "app", { deny: ["$JS.>"] });
  const readers = new Set<string>();
  const shop = await site.connect("SHOP");
  shop.subscribe("$JS.EVENT.ADVISORY.API", {
    callback: (_, audit) => void readers.add(audit.json<{ client: { user: string } }>().client.user),
  });
  await shop.flush();
  const relight = await commandsIn(site);
  await relight(0, "backup", site.flags, "--account-creds", able, "--account-creds", app);
  await eventually(() => assert.notEqual(readers.size, 0));
  assert.deepEqual([...readers], [claimsOf(findJwt(await readFile(able, "utf8")) ?? "").sub]);
});
