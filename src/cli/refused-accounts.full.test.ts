import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { nkeys } from "@nats-io/nats-core";
import { AgentProcess } from "../../test/support/agent-process.ts";
import { AuthCallout } from "../../test/support/auth-callout.ts";
import { eventually } from "../../test/support/eventually.ts";
import { jsRequest } from "../../test/support/js-request.ts";
import { startRelight } from "../../test/support/relight-process.ts";
import { addStream, infoOf, publishTo } from "../../test/support/site/fill-site.ts";
import { commandsIn } from "../../test/support/site/site-commands.ts";
import { issueCreds } from "../../test/support/site/site-keys.ts";
import { TestSite } from "../../test/support/site/test-site.ts";
import { claimsOf } from "../jetstream/accounts/account-jwt.ts";
import { findJwt } from "../jetstream/connection/load-credentials.ts";

const watchedMs = 45_000;

async function failedLogins({ servers }: TestSite): Promise<number> {
  const logs = await Promise.all(servers.map(({ logPath }) => readFile(logPath, "utf8")));
  return logs.join("").split("authentication error").length - 1;
}

it("goes on with the other accounts of a cluster that deletes, expires and revokes some", async (t) => {
  await using site = await TestSite.start({ size: 3, accounts: ["GOOD", "DELETED", "EXPIRED", "REVOKED"] });
  for (const { name } of site.accounts) await addStream(site, `${name}/S`, 3);
  const relight = await commandsIn(site);
  const ofAgent = await commandsIn(site, "agent");
  await using stack = new AsyncDisposableStack();
  const follow = ["backup", "--follow", ...site.flags, "-r", join(site.directory, "repository")];
  const follower = startRelight(site.directory, follow);
  stack.defer(() => void follower.child.kill("SIGKILL"));
  const agent = stack.use(
    new AgentProcess(site.directory, join(site.directory, "relight.yaml"), [
      `server: ${site.url}`,
      ...["system_creds: sys.creds", "all_accounts: true", "signing_keys: nkeys"],
      ...["repository: agent", "listen: 0", "drill: false", "rpo: 30s"],
    ]),
  );
  const bothHave = async (messages: number): Promise<void> => {
    for (const run of [relight, ofAgent]) {
      const count = async (): Promise<number> => (await run(0, "ls", "latest", "GOOD/S")).stdout.split("\n").length - 1;
      await eventually(async () => assert.equal(await count(), messages), 1_000);
    }
  };
  await bothHave(3);

  for (const name of ["EXPIRED", "REVOKED"]) await (await site.connect(name)).close();
  await site.deleteAccount("DELETED");
  const system = await site.connect("SYS");
  const changes = {
    EXPIRED: { expires: new Date(Date.now() + 3_000) },
    REVOKED: { claims: { revocations: { "*": Math.floor(Date.now() / 1_000) + 3_600 } } },
  };
  for (const [name, change] of Object.entries(changes)) {
    await system.request("$SYS.REQ.CLAIMS.UPDATE", site.reissue(name, change), { timeout: 30_000 });
  }
  await sleep(watchedMs);
  const logins = await failedLogins(site);
  t.diagnostic(`${logins} failed logins of a follower and an agent in ${watchedMs / 1_000} s`);
  assert.ok(logins < 200, `${logins} failed logins`);
  await publishTo(site, "GOOD/S", 2);
  await bothHave(5);
  follower.child.kill("SIGINT");
  const [followed, worked] = await Promise.all([follower.ended, agent.stop()]);
  // Nobody can tell whether the refused accounts have more messages.
  assert.deepEqual([followed.code, worked.code], [3, 3]);
  assert.match(followed.stderr, /EXPIRED.*the server no longer accepts the credentials/);

  const { stdout } = await relight(3, "backup", site.flags);
  assert.match(stdout, /^ok +GOOD\/S: 5 messages$[\s\S]*JWT has expired[\s\S]*revokes all users/m);
  assert.match((await relight(14, "check", site.flags)).stdout, /^ok +permissions: GOOD/m);
  await jsRequest(await site.connect("GOOD"), "STREAM.DELETE.S");
  await relight(3, "restore", "latest", "--yes", "--if-exists", "skip", site.flags);
  assert.equal((await infoOf(site, "GOOD/S")).state.messages, 5);
});

it("obeys a signal while a credentials command hangs, and while a callout does not answer", async () => {
  const authorization = { auth_users: [nkeys.createUser().getPublicKey()] };
  await using site = await TestSite.start({ accounts: ["SHOP"] });
  await addStream(site, "SHOP/S", 1);
  await commandsIn(site);
  const started = join(site.directory, "started");
  const backup = ["backup", "-r", join(site.directory, "repository"), "--timeout", "5m"];
  const hanging = ["--credentials-command", `touch ${started}; exec sleep 50 #`];
  const first = startRelight(site.directory, [...backup, ...site.flags.slice(0, -2), ...hanging]);
  await eventually(() => readFile(started));
  await site.updateAccount("SHOP", { claims: { authorization } });
  const second = startRelight(site.directory, [...backup, ...site.flags]);
  await sleep(5_000);
  const began = Date.now();
  first.child.kill("SIGTERM");
  second.child.kill("SIGINT");
  assert.deepEqual([(await first.ended).code, (await second.ended).code], [130, 130]);
  assert.ok(Date.now() - began < 20_000);
});

it("restores an account after a total loss, through the callout of another one", async () => {
  await using site = await TestSite.start({
    accounts: [
      { name: "AUTH", jetStream: false },
      { name: "SHOP", key: "none" },
    ],
  });
  const auth = site.account("AUTH");
  const shop = site.account("SHOP");
  await addStream(site, "SHOP/S", 2);
  const authorization = { auth_users: [claimsOf(findJwt(auth.creds) ?? "").sub], allowed_accounts: [shop.key] };
  await site.updateAccount("AUTH", { claims: { authorization } });
  const place = () => ({ account: shop.key, key: shop.identity });
  await using _ = await AuthCallout.start({
    servers: site.url,
    login: { creds: auth.creds },
    issuer: auth.identity,
    place,
  });
  const sentinel = join(site.directory, "sentinel.creds");
  await writeFile(sentinel, issueCreds(auth.identity));
  const relight = await commandsIn(site);
  await relight(0, "backup", site.flags, "--account-creds", sentinel);
  await site.wipeHub();
  await relight(0, "restore", "latest", "--yes", site.flags, "--account-creds", sentinel);
  assert.equal((await infoOf(site, "SHOP/S")).state.messages, 2);
});
