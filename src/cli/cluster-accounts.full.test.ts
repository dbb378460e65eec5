/**
 * A cluster of several accounts. Only an account's own credential shows and restores its streams on a dead server.
 */
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, it } from "node:test";
import { jsRequest } from "../../test/support/js-request.ts";
import { publishAll } from "../../test/support/publish.ts";
import { type RelightRun, runRelight } from "../../test/support/relight-process.ts";
import { ShippedSchemas } from "../../test/support/shipped-schemas.ts";
import { createStream } from "../../test/support/stream-setup.ts";
import type { RecoveryOutcome } from "../cluster/apply/recovery-request.ts";
import { LocalCluster } from "../drill/servers/local-cluster.ts";
import { connect } from "../jetstream/connection/connect.ts";
import { resolveConnectionSettings } from "../jetstream/connection/resolve-connection-settings.ts";

const schemas = new ShippedSchemas();
const accounts = ["APP", "SHOP"] as const;
type Account = (typeof accounts)[number];

/** A cluster with two accounts and a context for each. Both have a stream ORDERS with one replica. */
class Scene implements AsyncDisposable {
  readonly home = mkdtempSync(join(tmpdir(), "relight-accounts-"));
  readonly cluster: LocalCluster;

  private constructor(cluster: LocalCluster) {
    this.cluster = cluster;
  }

  static async start(version: string): Promise<Scene> {
    const users = accounts.map((name) => ({ name, users: [{ user: name, password: "secret" }] }));
    const node = (name: string): { readonly tags: readonly string[] } => ({ tags: [`node:${name}`] });
    return new Scene(await LocalCluster.start({ version, size: 4, accounts: users, node }));
  }

  at(name: string): string {
    return join(this.home, name);
  }

  get urls(): string {
    return this.cluster.servers.flatMap(({ running, url }) => (running ? [url] : [])).join(",");
  }

  /** Writes contexts for the running nodes. */
  writeContexts(): void {
    const directory = this.at("nats/context");
    mkdirSync(directory, { recursive: true });
    for (const [name, user, password] of [...accounts.map((one) => [one, one, "secret"]), ["sys", "sys", "sys"]]) {
      writeFileSync(join(directory, `${name}.json`), JSON.stringify({ url: this.urls, user, password }));
    }
  }

  async with<Result>(
    account: Account,
    use: (nc: Awaited<ReturnType<typeof connect>>) => Promise<Result>,
  ): Promise<Result> {
    const flags = { server: this.urls, context: false as const, user: account, password: "secret" };
    const nc = await connect(resolveConnectionSettings(flags, {}), { environment: {} });
    try {
      return await use(nc);
    } finally {
      await nc.close();
    }
  }

  /** Creates a stream with one replica on this server, which may move to any other. */
  async fill(account: Account, server: string, messages: number): Promise<void> {
    await this.with(account, async (nc) => {
      const config = { name: "ORDERS", subjects: ["orders.>"] };
      await createStream(nc, { ...config, placement: { tags: [`node:${server}`] } });
      const info = await jsRequest<{ config: object }>(nc, "STREAM.INFO.ORDERS");
      const { placement: _, ...anywhere } = info.config as { placement?: unknown };
      await jsRequest(nc, "STREAM.UPDATE.ORDERS", anywhere);
      await publishAll(
        nc,
        Array.from({ length: messages }, (_, index) => ({ subject: "orders.a", payload: `${account} ${index}` })),
      );
    });
  }

  async move(account: Account, server: string): Promise<void> {
    await this.with(account, async (nc) => {
      await jsRequest(nc, "STREAM.DELETE.ORDERS");
    });
    await this.fill(account, server, 20);
  }

  /** The number of messages, and the account in the first one. */
  async found(account: Account): Promise<readonly [number, string]> {
    return await this.with(account, async (nc) => {
      const { state } = await jsRequest<{ state: { messages: number } }>(nc, "STREAM.INFO.ORDERS");
      const { message } = await jsRequest<{ message: { data: string } }>(nc, "STREAM.MSG.GET.ORDERS", { seq: 1 });
      return [state.messages, Buffer.from(message.data, "base64").toString().split(" ")[0] ?? ""];
    });
  }

  run(...args: string[]): Promise<RelightRun> {
    return runRelight(this.home, ["--timeout", "4s", ...args]);
  }

  onCluster(command: string, first: Account, ...args: string[]): Promise<RelightRun> {
    const ledger = ["--ledger", this.at("ledger.json")];
    return this.run("cluster", command, "--context", first, "--system-context", "sys", ...ledger, ...args);
  }

  /** Backs up both accounts and updates the ledger, while the cluster is healthy. */
  async goodDay(name: string): Promise<readonly string[]> {
    this.writeContexts();
    for (const account of accounts) {
      const backup = await this.run("account", "backup", this.at(`${name}-${account}`), "--context", account);
      assert.equal(backup.code, 0, backup.stderr);
    }
    const status = await this.onCluster("status", "APP", "--account-context", "SHOP", "--once");
    assert.equal(status.code, 0, status.stdout + status.stderr);
    assert.doesNotMatch(status.stdout, /Not checked/i);
    return ["--backups", ...accounts.map((account) => this.at(`${name}-${account}`))];
  }

  async kill(server: string): Promise<void> {
    await this.cluster.node(server).kill();
    const dead = this.cluster.servers.filter(({ running }) => !running).map(({ name }) => name);
    await this.cluster.ready(undefined, dead);
    this.writeContexts();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.cluster.stop();
    rmSync(this.home, { recursive: true, force: true });
  }
}

describe("a cluster of several accounts", () => {
  it("CP-115: recovers one account while the repository stands in for the credential of the other", async () => {
    await using scene = await Scene.start("2.15");
    const repository = ["-r", scene.at("repository")];
    await scene.fill("APP", "n4", 10);
    await scene.fill("SHOP", "n4", 15);
    scene.writeContexts();
    await scene.run("init", ...repository, "--no-encryption");
    for (const account of accounts) await scene.run("backup", ...repository, "--context", account);
    await scene.kill("n4");
    const first = await scene.onCluster("apply", "APP", "--gone", "n4", ...repository, "--yes");
    assert.equal(first.code, 3, first.stderr + first.stdout);
    assert.match(first.stdout, /SHOP\/ORDERS" was skipped because there are no credentials for account SHOP/);
    assert.deepEqual(await scene.found("APP"), [10, "APP"]);
    rmSync(scene.at("ledger.json"));
    const second = await scene.onCluster("apply", "SHOP", "--gone", "n4", ...repository, "--yes");
    assert.equal(second.code, 0, second.stderr + second.stdout);
    assert.deepEqual(await scene.found("SHOP"), [15, "SHOP"]);
  });

  for (const version of ["2.10", "2.15"]) {
    it(`CA-10, ${version}: a dead server's streams of all accounts come back in one run with all credentials, or in a run for each`, async () => {
      await using scene = await Scene.start(version);
      await scene.fill("APP", "n4", 10);
      await scene.fill("SHOP", "n4", 15);
      const first = await scene.goodDay("first");
      // The stream of each account needs that account's credential.
      const all = ["--account-context", "SHOP"];
      const deep = ["--deep", "--stream", "ORDERS", "--json"];
      const read = await scene.run("cluster", "verify", "--context", "APP", ...all, "--system-context", "sys", ...deep);
      assert.equal(read.code, 0, read.stdout + read.stderr);
      const { streams } = JSON.parse(read.stdout) as { streams: { account: string; content: { messages: number } }[] };
      assert.deepEqual(
        streams.map(({ account, content }) => [account, content.messages]),
        [
          ["APP", 10],
          ["SHOP", 15],
        ],
      );
      await scene.kill("n4");

      // One account's credential does not show the streams of the other.
      const blind = await scene.onCluster("plan", "APP", "--explain", "--gone", "n4", ...first);
      assert.equal(blind.code, 3, blind.stderr);
      assert.match(blind.stdout, /the streams of account SHOP could not be listed, .*\[inventory-unseen\]/);
      assert.match(blind.stdout, /--account-context <name> +connect to another account/);

      const both = await scene.onCluster("apply", "APP", ...all, "--gone", "n4", ...first, "--yes", "--json");
      assert.equal(both.code, 0, both.stderr + both.stdout);
      const outcome = JSON.parse(both.stdout) as RecoveryOutcome;
      schemas.check("cluster-recovery", outcome);
      const restored = outcome.steps.filter(({ kind }) => kind === "restore").map(({ id, state }) => `${id} ${state}`);
      assert.deepEqual(restored, ["restore:APP/ORDERS done", "restore:SHOP/ORDERS done"]);
      assert.deepEqual(await scene.found("APP"), [10, "APP"]);
      assert.deepEqual(await scene.found("SHOP"), [15, "SHOP"]);

      await scene.cluster.discard("n4");
      // The next server takes two runs: the first leaves the other account's streams, and prints the command for them.
      for (const account of accounts) await scene.move(account, "n3");
      // All streams were created again, so the old ledger would be refused as that of another cluster.
      rmSync(scene.at("ledger.json"));
      const second = await scene.goodDay("second");
      await scene.kill("n3");
      const one = await scene.onCluster("apply", "APP", "--gone", "n3", "--allow-loss", "SHOP/*", ...second, "--yes");
      assert.equal(one.code, 3, one.stderr + one.stdout);
      assert.match(one.stdout, /SHOP\/ORDERS" was skipped because there are no credentials for account SHOP/);
      assert.match(
        one.stdout,
        /^Next: relight --timeout 4s cluster apply --context APP .* --account-context <context of account SHOP>$/m,
      );
      assert.deepEqual(await scene.found("APP"), [20, "APP"]);

      const other = await scene.onCluster("apply", "SHOP", "--gone", "n3", ...second, "--yes");
      assert.equal(other.code, 0, other.stderr + other.stdout);
      for (const account of accounts) assert.deepEqual(await scene.found(account), [20, account]);
    });
  }
});
