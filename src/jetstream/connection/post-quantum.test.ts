import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { it } from "node:test";
import { nkeys } from "@nats-io/nats-core";
import { addStream } from "../../../test/support/site/fill-site.ts";
import { commandsIn } from "../../../test/support/site/site-commands.ts";
import { signJwt } from "../../../test/support/site/site-keys.ts";
import { TestSite } from "../../../test/support/site/test-site.ts";
import { inTemporaryDirectory } from "../../../test/support/temporary-directory.ts";
import { accountOfUser } from "../accounts/account-jwt.ts";
import { isAccountKey } from "../accounts/account-key.ts";
import { AccountNames } from "../accounts/account-names.ts";
import { issueUser } from "../accounts/issue-user.ts";
import { isSignedByOperator } from "../accounts/jwt-signers.ts";
import { LoginMethods } from "../accounts/login-methods.ts";
import { encodedKey } from "./native-key.ts";
import { idOfKey } from "./post-quantum.ts";
import { resolveConnectionSettings } from "./resolve-connection-settings.ts";

/** The shape of a public key of ML-DSA-44. `role`: 0 for an account, 14 for an operator. */
const publicKey = (role: number): string => encodedKey([(role << 3) | 3, 0xe1, 0xa0, ...new Uint8Array(1_312)]);
const seed = (role: string): string => `S${role}PQ2${"A".repeat(56)}`;
const account = idOfKey(publicKey(0));

it("knows a post-quantum account by its id, and issues its users with a classical signing key", async () => {
  assert.equal(account, "APQ2RWMN5EXRXNJBEYYEGNWO5U6FLFUAC6TFICAEL6ZFOW6GTROBDWIUNTKQ");
  assert.ok(isAccountKey(account));
  assert.equal(new AccountNames([{ id: account, name: "SHOP" }]).inText(`${account}/ORDERS`), "SHOP/ORDERS");
  const issuer = { account, key: nkeys.createAccount() };
  const user = await issueUser(issuer, { purpose: "backup", domain: null }, { dedicated: false, now: 0 });
  assert.equal(user.kind === "jwt" && accountOfUser(user.jwt.value), account);
});

it("trusts an account that a post-quantum key of the operator has signed", () => {
  const operator = nkeys.createOperator();
  const signedBy = (iss: string): string => `a.${Buffer.from(JSON.stringify({ iss })).toString("base64url")}.c`;
  const operators = [signJwt(operator.getPublicKey(), operator, "test", { signing_keys: [publicKey(14)] })];
  assert.ok(isSignedByOperator(signedBy(idOfKey(publicKey(14))), operators));
  assert.ok(!isSignedByOperator(signedBy(account), operators));
});

it("says that it cannot use the seed of an account that has moved to a post-quantum key", async () => {
  await inTemporaryDirectory(async (signingKeys) => {
    const old = nkeys.createAccount();
    await writeFile(join(signingKeys, "all"), `${seed("A")}\n${Buffer.from(old.getSeed())}\n`);
    const base = resolveConnectionSettings({ context: false }, {});
    const ways = new LoginMethods(
      { base, signingKeys },
      { witness: async () => undefined, jwtOf: async () => undefined },
    );
    await ways.refresh();
    const id = old.getPublicKey();
    const wanted = { id, name: "SHOP", jwt: signJwt(id, nkeys.createOperator(), "SHOP", { public_key: publicKey(0) }) };
    assert.deepEqual(await ways.into({}, wanted, { purpose: "backup", domain: null }), []);
    assert.match(ways.noWayInto(wanted).message, /post-quantum key .* does not support/);
  });
});

it("says that it does not support a post-quantum user, and goes on with the other accounts", async () => {
  await using site = await TestSite.start({ accounts: [{ name: "NEW", key: "none" }, "OLD"] });
  for (const path of ["NEW/S", "OLD/S"] as const) await addStream(site, path, 1);
  const creds = join(site.directory, "new.creds");
  await writeFile(creds, site.account("NEW").creds.replace(/^SU.*/m, seed("U")));
  const relight = await commandsIn(site);
  const unsupported = /contains a post-quantum key \(ML-DSA\), which Relight does not support/;
  assert.match((await relight(2, "backup", "-s", site.url, "--creds", creds)).stderr, unsupported);
  const command = [...site.flags, "--credentials-command", `cat ${creds} #`];
  const ofOld = ["-s", site.url, "--creds", await site.credsFile("OLD")];
  for (const flags of [[...site.flags, "--account-creds", creds], command, [...ofOld, "--account-creds", creds]]) {
    const { stdout } = await relight(3, "backup", flags);
    assert.match(stdout, unsupported);
    assert.match(stdout, /^Snapshot .*: 1 stream/m);
  }
  const { stdout } = await relight(2, "check", command);
  assert.match(stdout, /^FAILED +server: NEW: .*post-quantum[\s\S]*^ok +permissions: OLD/m);
});
