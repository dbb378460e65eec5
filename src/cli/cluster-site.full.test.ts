/** Clusters of three in operator mode lose a server, and get it back for all accounts in one run. */

import assert from "node:assert/strict";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { eventually } from "../../test/support/eventually.ts";
import { jsRequest } from "../../test/support/js-request.ts";
import { pasteIntoShell, type RelightRun, runRelight, startRelight } from "../../test/support/relight-process.ts";
import {
  addStream,
  awaitMessages,
  infoOf,
  linkTo,
  publishTo,
  type StreamPath,
} from "../../test/support/site/fill-site.ts";
import { TestSite } from "../../test/support/site/test-site.ts";
import { commandsIn } from "../hints/read-hint.ts";

const anyKey = /A[A-Z2-7]{55}/;

async function startSite(version: string): Promise<TestSite> {
  const accounts = ["SHOP", { name: "BANK", key: "scoped" } as const];
  const site = await TestSite.start({ version, size: 3, accounts, server: (name) => ({ tags: [`node:${name}`] }) });
  await relight(site, 0, "init", "-r", repositoryOf(site), "--no-encryption");
  return site;
}

const repositoryOf = ({ directory }: TestSite): string => join(directory, "repository");
const flagsOf = (site: TestSite): readonly string[] => [...site.flags, "-r", repositoryOf(site)];

async function relight(site: TestSite, code: number, ...args: readonly string[]): Promise<string> {
  return told(await runRelight(site.directory, args), code);
}

function told({ code, stdout, stderr }: RelightRun, expected: number): string {
  if (process.env.SHOW) console.log(stderr + stdout);
  assert.equal(code, expected, stderr + stdout);
  return stderr + stdout;
}

/** A stream with one replica on n3, which may move to any other server. */
async function addOnN3(site: TestSite, path: StreamPath, messages: number, more = {}): Promise<void> {
  const [account = "", name] = path.split("/");
  await addStream(site, path, messages, { ...more, placement: { tags: ["node:n3"] } });
  const { config } = await infoOf(site, path);
  await jsRequest(await site.connect(account), `STREAM.UPDATE.${name}`, { ...config, placement: undefined });
}

async function payloadsOf(site: TestSite, path: StreamPath): Promise<readonly string[]> {
  const [account = "", name] = path.split("/");
  const nc = await site.connect(account);
  const { state } = await infoOf(site, path);
  const payloads: string[] = [];
  for (let seq = state.first_seq; payloads.length < state.messages; seq++) {
    const { message } = await jsRequest<{ message: { seq: number; data: string } }>(nc, `STREAM.MSG.GET.${name}`, {
      seq,
      next_by_subj: ">",
    });
    payloads.push(atob(message.data));
    seq = message.seq;
  }
  return payloads;
}

/** Publishes until it is stopped, and returns what was acknowledged. */
function keepPublishing(site: TestSite, path: StreamPath): AsyncDisposable & { stop(): Promise<readonly string[]> } {
  const [account = "", name] = path.split("/");
  let isRunning = true;
  const ended = (async () => {
    const acknowledged: string[] = [];
    for (let count = 0; isRunning; count++) {
      const payload = `live ${count}`;
      const nc = await site.connect(account);
      const reply = await nc.request(`hub.${name}.live`, payload, { timeout: 2_000 }).catch(() => undefined);
      if (reply?.json<{ seq?: number }>().seq) acknowledged.push(payload);
      await sleep(100);
    }
    return acknowledged;
  })();
  const stop = (): Promise<readonly string[]> => {
    isRunning = false;
    return ended;
  };
  return { stop, [Symbol.asyncDispose]: async () => void (await stop()) };
}

async function assertHasOnce(site: TestSite, path: StreamPath, wanted: readonly string[]): Promise<void> {
  const expected = new Set(wanted);
  const found = (await payloadsOf(site, path)).filter((payload) => expected.has(payload));
  assert.deepEqual(found, wanted, path);
}

/** The first command that the output suggests, with more flags. */
async function follow(site: TestSite, output: string, verb: string, more = ""): Promise<RelightRun> {
  const command = commandsIn(output).find((one) => one.startsWith(`relight cluster ${verb} `));
  assert.ok(command, output);
  return await pasteIntoShell(site.directory, `${command} ${more}${verb === "apply" ? " --yes" : ""}`, {});
}

describe("a cluster in operator mode", () => {
  for (const version of ["2.10", "2.15"]) {
    it(`${version}: a server that returns with an empty store and resolver gets the streams of all accounts back`, async () => {
      await using site = await startSite(version);
      const single: readonly StreamPath[] = ["BANK/ORDERS", "SHOP/ORDERS"];
      for (const path of single) await addOnN3(site, path, 20);
      await addStream(site, "SHOP/CARTS", 10, { num_replicas: 3 });
      await using carts = keepPublishing(site, "SHOP/CARTS");
      const before = await Promise.all(single.map((path) => payloadsOf(site, path)));
      await relight(site, 0, "backup", ...flagsOf(site));
      assert.doesNotMatch(await relight(site, 0, "cluster", "status", ...site.flags), anyKey);

      const n3 = site.servers[2];
      assert.ok(n3);
      await n3.kill();
      for (const path of [n3.storeDirectory, site.resolverDirectory("n3")]) await rm(path, { recursive: true });
      await n3.launch();
      await using orders = keepPublishing(site, "SHOP/ORDERS");
      await eventually(async () => assert.ok((await infoOf(site, "SHOP/ORDERS")).state.messages > 0));

      // The server with the empty resolver is the only one that Relight is told of.
      const flags = site.flags.map((word) => (word === site.url ? n3.url : word));
      const status = await relight(site, 3, "cluster", "status", ...flags);
      const applied = told(await follow(site, status, "apply", `-r ${repositoryOf(site)}`), 0);
      for (const path of single) assert.ok(applied.includes(`Restored ${path} from the backup of `), applied);
      assert.doesNotMatch(status + applied, anyKey);

      await assertHasOnce(site, "BANK/ORDERS", before[0] ?? []);
      await assertHasOnce(site, "SHOP/ORDERS", [...(before[1] ?? []), ...(await orders.stop())]);
      await assertHasOnce(site, "SHOP/CARTS", await carts.stop());
      const read = await relight(site, 0, "cluster", "verify", "--deep", "--stream", "SHOP/CARTS", ...site.flags);
      assert.match(read, /SHOP > CARTS/);
    });
  }

  it("copies in other accounts neither miss nor double a message, whether they were lost too or not", async () => {
    await using site = await startSite("2.15");
    await site.addAccount({ name: "ORIGIN", exports: true });
    await site.addAccount({ name: "AUDIT", importsFrom: ["ORIGIN"] });
    await addOnN3(site, "ORIGIN/ORDERS", 20);
    const link = linkTo(site, "ORIGIN/ORDERS", "AUDIT/MIRROR");
    await addStream(site, "AUDIT/MIRROR", 0, { subjects: [], mirror: link, placement: { tags: ["node:n1"] } });
    await addOnN3(site, "AUDIT/ALL", 0, { sources: [link] });
    await awaitMessages(site, "AUDIT/ALL", 20);
    await relight(site, 0, "backup", ...flagsOf(site));
    await relight(site, 0, "cluster", "status", ...site.flags);
    // Only the mirror will have these.
    await publishTo(site, "ORIGIN/ORDERS", 5);
    await awaitMessages(site, "AUDIT/MIRROR", 25);
    const before = await payloadsOf(site, "ORIGIN/ORDERS");
    await site.servers[2]?.kill();

    const applied = await relight(site, 3, "cluster", "apply", "--gone", "n3", "--yes", ...flagsOf(site));
    assert.match(
      applied,
      /Action required:\n +- AUDIT\/ALL was lost.*\n.*\n +- AUDIT\/MIRROR mirrors ORIGIN\/ORDERS.*\n.*\n\n/,
    );
    await publishTo(site, "ORIGIN/ORDERS", 3);
    const origin = await payloadsOf(site, "ORIGIN/ORDERS");
    assert.deepEqual(origin.slice(0, -3), before.slice(0, 20));
    await awaitMessages(site, "AUDIT/MIRROR", 28);
    assert.deepEqual(await payloadsOf(site, "AUDIT/MIRROR"), [...before, ...origin.slice(-3)]);
    await awaitMessages(site, "AUDIT/ALL", 23);
    assert.deepEqual(await payloadsOf(site, "AUDIT/ALL"), origin);
  });

  it("a watch finds a new account, whose followed messages come back too", async () => {
    await using site = await startSite("2.14");
    await addOnN3(site, "SHOP/ORDERS", 20);
    const args = ["cluster", "watch", ...flagsOf(site), "--interval", "1s"];
    await using processes = new AsyncDisposableStack();
    const start = (words: readonly string[]): (() => string) => {
      const { child, ended } = startRelight(site.directory, words);
      let output = "";
      for (const pipe of [child.stdout, child.stderr]) pipe?.on("data", (text: string) => (output += text));
      processes.defer(async () => {
        child.kill("SIGINT");
        await ended;
      });
      return () => output;
    };
    const watched = start(args);
    await eventually(async () => assert.match(watched(), /1 stream/));
    await site.addAccount("LATE");
    await addOnN3(site, "LATE/ORDERS", 5);
    start(["backup", "--follow", ...flagsOf(site)]);
    await eventually(() => relight(site, 0, "cat", "latest", "LATE/ORDERS", "5", "-r", repositoryOf(site)));
    await publishTo(site, "LATE/ORDERS", 7);
    await eventually(() => relight(site, 0, "cat", "latest", "LATE/ORDERS", "12", "-r", repositoryOf(site)));
    const before = await payloadsOf(site, "LATE/ORDERS");
    await site.servers[2]?.kill();

    await eventually(async () => assert.match(watched(), /LATE\/ORDERS: stored only on unreachable server n3/));
    await processes.disposeAsync();
    if (process.env.SHOW) console.log(watched());
    assert.doesNotMatch(watched(), anyKey);
    await relight(site, 0, "cluster", "apply", "--gone", "n3", "--yes", ...flagsOf(site));
    assert.deepEqual(await payloadsOf(site, "LATE/ORDERS"), before);
    assert.equal((await payloadsOf(site, "SHOP/ORDERS")).length, 20);
  });

  it("an account without a key is named, keeps the cluster from being well, and holds up no other account", async () => {
    await using site = await startSite("2.12");
    await site.addAccount({ name: "VAULT", key: "none" });
    for (const path of ["SHOP/ORDERS", "VAULT/ORDERS"] as const) await addOnN3(site, path, 20);
    await relight(site, 0, "backup", ...flagsOf(site), "--account-creds", await site.credsFile("VAULT"));
    assert.match(
      await relight(site, 3, "cluster", "status", "--once", ...site.flags),
      /account VAULT.*no signing key/s,
    );
    assert.match(await relight(site, 3, "cluster", "doctor", "--once", ...site.flags), /D22.*VAULT: no signing key/s);
    await site.servers[2]?.kill();

    const apply = ["cluster", "apply", "--gone", "n3", "--yes", ...flagsOf(site)];
    const first = await relight(site, 3, ...apply);
    assert.match(first, /Action required:.*failed to connect to account VAULT/s);
    assert.doesNotMatch(first, anyKey);
    assert.equal((await payloadsOf(site, "SHOP/ORDERS")).length, 20);
    await relight(site, 0, ...apply, "--account-creds", await site.credsFile("VAULT"));
    assert.equal((await payloadsOf(site, "VAULT/ORDERS")).length, 20);
  });
});
