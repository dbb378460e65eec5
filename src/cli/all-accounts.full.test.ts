import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { mkdir, readdir, readFile, rename, rm, symlink, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, it } from "node:test";
import { connect } from "@nats-io/transport-node";
import { eventually } from "../../test/support/eventually.ts";
import { jsRequest } from "../../test/support/js-request.ts";
import { publishAll } from "../../test/support/publish.ts";
import { pasteIntoShell, startRelight, summaryOf } from "../../test/support/relight-process.ts";
import { addStream, infoOf, publishTo } from "../../test/support/site/fill-site.ts";
import { commandsIn } from "../../test/support/site/site-commands.ts";
import { seedPath } from "../../test/support/site/site-keys.ts";
import { TestSite } from "../../test/support/site/test-site.ts";
import { freePorts } from "../drill/servers/free-ports.ts";
import { LocalServer } from "../drill/servers/local-server.ts";

const systemOnly = (site: TestSite): readonly string[] => site.flags.slice(0, -2);

/** A command that prints a new user of the account in its argument, which expires after some seconds. */
async function expiringUsers(site: TestSite, seconds: number): Promise<readonly string[]> {
  const script = join(site.directory, "issue.mjs");
  const seeds = site.accounts.map(({ key, identity }) => [key, Buffer.from(identity.getSeed()).toString()]);
  await writeFile(
    script,
    `import { createUser, encodeUser, fmtCreds } from ${JSON.stringify(import.meta.resolve("@nats-io/jwt"))};
    const user = createUser();
    const seed = new Map(${JSON.stringify(seeds)}).get(process.argv[2]);
    const exp = Math.ceil(Date.now() / 1000) + ${seconds};
    process.stdout.write(fmtCreds(await encodeUser("brief", user, seed, {}, { exp }), user));`,
  );
  return [...systemOnly(site), "--credentials-command", `'${process.execPath}' '${script}'`];
}

/** How many connections the server has closed because their users had expired. */
async function expiries(site: TestSite): Promise<number> {
  const closed = await (await site.connect("SYS")).request("$SYS.REQ.SERVER.PING.CONNZ", '{"state":1}', {
    timeout: 20_000,
  });
  return closed.string().match(/Authentication Expired/g)?.length ?? 0;
}

describe("relight backup --all-accounts", () => {
  for (const version of ["2.10", "2.12", "2.15"]) {
    it(`names a server and a domain that do not answer, and takes nothing for lost, on ${version}`, async () => {
      await using site = await TestSite.start({
        version,
        size: 3,
        leaf: true,
        accounts: [{ name: "APP", leaf: true }],
      });
      await addStream(site, "APP/R3", 3, { num_replicas: 3 });
      await addStream(site, "APP/leaf/TILL", 3, { retention: "workqueue" });
      const relight = await commandsIn(site);
      await relight(0, "check", site.flags);
      await relight(0, "backup", site.flags);
      await relight(0, "verify", "--against-live", "--read-data", site.flags);

      await site.servers[3]?.kill();
      const cutOff = await relight(3, "backup", site.flags);
      assert.match(
        cutOff.stdout,
        /^FAILED +APP@leaf: failed to back up 1 stream \(TILL\)\. Cause: JetStream domain leaf did not respond/m,
      );
      await site.servers[1]?.kill();
      const { stdout } = await relight(3, "backup", site.flags);
      assert.match(stdout, /^FAILED +(?:server n2: the server did not respond|cluster \S+: only 2 of 3 servers)/m);
      assert.doesNotMatch(stdout, /no longer/);
      const shown = (await relight(0, "show", "latest", "--site")).stdout;
      assert.equal(shown.match(/^Server /gm)?.length, 4);
      assert.match(shown, /^APP +2 +hub, leaf$/m);
    });
  }

  it("continues the backups that an ordinary user has made, from keys that are mounted as a secret", async () => {
    await using site = await TestSite.start({ leaf: true, accounts: ["APP"] });
    await addStream(site, "APP/S", 3);
    const relight = await commandsIn(site);
    await relight(0, "backup", "--server", site.url, "--creds", await site.credsFile("APP"));
    const secret = join(site.directory, "secret");
    await mkdir(join(secret, "..2026"), { recursive: true });
    await rename(seedPath(site.signingKeys, site.account("APP").signingKey.getPublicKey()), join(secret, "..2026/app"));
    await symlink("..2026", join(secret, "..data"));
    await symlink("..data/app", join(secret, "app"));
    await symlink(".", join(secret, "loop"));
    await symlink("nowhere", join(secret, "dangling"));
    const { streams } = summaryOf(await relight(0, "backup", "--json", systemOnly(site), "--signing-keys", secret));
    const account = `${site.account("APP").key}@hub`;
    assert.deepEqual(streams, [{ account, stream: "S", status: "stored", how: "unchanged", messages: 3, last_seq: 3 }]);
    await relight(0, "backup", systemOnly(site), "--account-creds", await site.credsFile("APP"));
    await relight(2, "backup", systemOnly(site), "--signing-keys", join(secret, "none"));
  });

  it("keeps namesakes apart, keeps the JWT of an account that is gone, and stores no seed", async () => {
    await using site = await TestSite.start({ accounts: ["APP"] });
    await addStream(site, "APP/S", 1);
    const first = site.account("APP");
    const second = await site.addAccount("APP");
    await addStream(site, "APP/S", 2);
    const relight = await commandsIn(site);
    await relight(0, "backup", site.flags);
    assert.match((await relight(2, "ls", "latest", "APP/S")).stderr, /multiple accounts are named APP/);
    const listed = await relight(0, "ls", "latest", `APP~${second.key.slice(0, 8)}/S`);
    assert.equal(listed.stdout.trim().split("\n").length, 2);

    await site.wipeHub();
    const refused = await relight(14, "backup", "--server", site.url, "--creds", await site.credsFile("APP"));
    assert.match(refused.stderr, /Authorization Violation\n.*relight restore latest --all-accounts/);
    assert.match((await relight(16, "backup", site.flags)).stdout, /relight restore latest .*--all-accounts/);
    await relight(0, "forget", "--keep-last", "1");
    await relight(0, "prune", "--grace", "0s");
    const copy = await commandsIn(site, "copy");
    await relight(0, "copy", "--to", join(site.directory, "copy"));
    await copy(0, "verify");
    assert.equal((await copy(0, "show", "latest", "--account-jwt", first.key)).stdout.trim(), first.jwt);
    assert.doesNotMatch((await copy(0, "show", "latest", "--site", "--json")).stdout, /"S[AOU][A-Z2-7]{56}/);
    const [oldest = ""] = (await readdir(join(site.directory, "copy", "sites"))).sort();
    await rm(join(site.directory, "copy", "sites", oldest));
    assert.match((await copy(13, "verify")).stdout, new RegExp(`DAMAGED +sites/${oldest}`));
  });

  it("gives a credentials command any name as text, and refuses the user of another account", async () => {
    const name = "a'; touch made #$(touch made)";
    await using site = await TestSite.start({ accounts: [name, "OTHER"] });
    for (const one of [name, "OTHER"]) await addStream(site, `${one}/S`, 1);
    await commandsIn(site);
    const command = `printf %s "$RELIGHT_ACCOUNT_NAME" > "$1.name"; cat '${await site.credsFile(name)}'`;
    const line = `relight backup -r repository ${systemOnly(site).join(" ")} --credentials-command "$COMMAND"`;
    const { code, stdout } = await pasteIntoShell(site.directory, line, { COMMAND: command });
    assert.equal(code, 3, stdout);
    assert.match(stdout, /^ok +a_+touch_made_+touch_made_\/S: 1 message$/m);
    assert.match(stdout, /^FAILED +OTHER: .*returned a user from a different account/m);
    assert.equal(await readFile(join(site.directory, `${site.account(name).key}.name`), "utf8"), name);
    assert.ok(!existsSync(join(site.directory, "made")));
  });

  it("goes on when its users expire during a backup", async () => {
    await using site = await TestSite.start({ accounts: ["APP"] });
    await addStream(site, "APP/BIG");
    // Much more than a backup holds in memory, so that the slow upload keeps its connections open.
    const payloads = Array.from({ length: 1_200 }, () => crypto.getRandomValues(new Uint8Array(65_536)));
    await publishAll(
      await site.connect("APP"),
      payloads.map((payload) => ({ subject: "hub.BIG.x", payload })),
    );
    for (let index = 0; index < 40; index++) await addStream(site, `APP/S${index}`, 2);
    const relight = await commandsIn(site);
    await relight(0, "backup", "--limit-upload", "4MiB", await expiringUsers(site, 5));
    assert.ok((await expiries(site)) > 0, "no user has expired");
    await relight(0, "verify", "--against-live", "--read-data", site.flags);
  });

  for (const way of ["signing keys", "users that expire"]) {
    it(`follows all accounts with ${way}, and picks up a new one`, async (t) => {
      await using site = await TestSite.start({ accounts: ["APP", "IDLE"] });
      await addStream(site, "APP/S", 1);
      await addStream(site, "APP/LEFT_OUT", 1);
      const relight = await commandsIn(site);
      const flags = way === "signing keys" ? site.flags : await expiringUsers(site, 4);
      const words = ["backup", "--follow", "--exclude", "APP/LEFT_OUT", "-r", join(site.directory, "repository")];
      const follower = startRelight(site.directory, [...words, ...flags]);
      t.after(() => follower.child.kill("SIGKILL"));
      let said = "";
      follower.child.stdout?.on("data", (text) => {
        said += text;
      });
      await eventually(() => assert.match(said, /APP\/S/));
      const late = way === "signing keys" ? (await site.addAccount("LATE")).name : "IDLE";
      await addStream(site, `${late}/NEW`, 1);
      await eventually(async () => {
        await publishTo(site, "APP/S", 5);
        assert.match(said, new RegExp(`${late}/NEW`));
        assert.ok(way === "signing keys" || (await expiries(site)) > 2);
      }, 300);
      await publishTo(site, `${late}/NEW`, 2);
      for (const path of ["APP/S", `${late}/NEW`] as const) {
        const { messages } = (await infoOf(site, path)).state;
        await eventually(async () => {
          assert.equal((await relight(0, "ls", "latest", path)).stdout.trim().split("\n").length, messages);
        }, 500);
      }
      follower.child.kill("SIGTERM");
      const ended = await follower.ended;
      assert.equal(ended.code, 0, ended.stderr);
      assert.doesNotMatch(ended.stdout, /LEFT_OUT|FAILED/);
    });
  }

  for (const version of ["2.10", "2.15"]) {
    it(`finds the domain of a leaf node that does not share the system account, on ${version}`, async () => {
      const [port] = await freePorts(1);
      const accounts = `accounts { A: { jetstream: enabled, users: [{ user: A, password: p }] }
        SYS: { users: [{ user: sys, password: p }] } }\nsystem_account: SYS`;
      const config = `${accounts}\nleafnodes { listen: "127.0.0.1:${port}" }`;
      await using hub = await LocalServer.start({ version, name: "hub", domain: "hub", config });
      const remote = `leafnodes { remotes: [{ url: "nats://A:p@127.0.0.1:${port}" }] }`;
      await using _leaf = await LocalServer.start({ version, name: "edge", domain: "edge", config: remote });
      const connection = await connect({ servers: hub.url, user: "A", pass: "p" });
      await eventually(() => jsRequest(connection, "$JS.edge.API.STREAM.CREATE.S", { name: "S" })).finally(() =>
        connection.close(),
      );
      const relight = await commandsIn(hub);
      const flags = ["--all-accounts", "-s", hub.url, "--system-user", "sys", "--system-password", "p"];
      assert.match((await relight(3, "backup", flags)).stdout, /^FAILED +A@edge: /m);
      assert.match((await relight(0, "backup", flags, "--user", "A", "--password", "p")).stdout, /^ok +A@edge\/S: /m);
    });
  }

  it("opens the accounts of a configuration file with contexts and with a command", async () => {
    const users = ["A", "B", "C"].map(
      (name) => `${name}: { jetstream: enabled, users: [{ user: ${name}, password: p }] }`,
    );
    const config = `accounts { ${users.join("\n")}\nSYS: { users: [{ user: sys, password: p }] } }\nsystem_account: SYS`;
    await using server = await LocalServer.start({ version: "2.11", config });
    for (const user of ["A", "B", "C"]) {
      const connection = await connect({ servers: server.url, user, pass: "p" });
      await jsRequest(connection, "STREAM.CREATE.S", { name: "S" });
      await connection.close();
    }
    const context = join(server.directory, "b.json");
    await writeFile(context, JSON.stringify({ url: server.url, user: "B", password: "p" }));
    const relight = await commandsIn(server);
    const flags = ["--all-accounts", "-s", server.url, "--system-user", "sys", "--system-password", "p"];
    const given = [...flags, "--user", "A", "--password", "p", "--account-context", context];
    const { stdout } = await relight(3, "backup", given);
    assert.match(stdout, /^FAILED +C: failed to back up 1 stream \(S\)\. Cause: none of the specified users/m);
    assert.match(stdout, /2 streams in 2 accounts/);
    const wrong = await relight(3, "backup", given, "--credentials-command", `echo '{"user":"A","password":"p"}' #`);
    assert.match(wrong.stdout, /^FAILED +C: .*belong to a different account \(A\)/m);
    await relight(0, "backup", flags, "--credentials-command", `printf '{"user":"%s","password":"p"}'`);
    const other = await relight(14, "backup", flags.slice(0, 4), "A", "--system-password", "p");
    assert.match(other.stderr, /no server responded to system account requests/);
  });
});
