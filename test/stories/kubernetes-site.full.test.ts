import assert from "node:assert/strict";
import { copyFileSync, cpSync, globSync, mkdirSync, rmSync } from "node:fs";
import { basename, join } from "node:path";
import { after, before, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { commandsIn } from "../../src/hints/read-hint.ts";
import { commandsBelow } from "../support/commands-below.ts";
import { eventually } from "../support/eventually.ts";
import { Kubernetes, type Namespace, needsKubernetes } from "../support/kubernetes/kubernetes.ts";
import { addMirror, addStream, awaitMessages, infoOf, publishTo } from "../support/site/fill-site.ts";
import { compareSites, readSite } from "../support/site/read-site.ts";
import { TestSite } from "../support/site/test-site.ts";

const onN2 = ["SHOP/ORDERS", "SHOP/CARTS", "BILLING/INVOICES"] as const;
const others = ["SHOP/STOCK", "AUDIT/NOTES", "AUDIT/COPY"] as const;

describe("a whole site in Kubernetes, by the commands of the manual", needsKubernetes, () => {
  const resources = new AsyncDisposableStack();
  let kubernetes: Kubernetes;
  let site: TestSite;
  let first: { readonly namespace: Namespace; readonly volume: string };

  /** A namespace without secrets, and the files that the manual says to keep. A volume stands for the bucket. */
  async function prepare(name: string): Promise<typeof first> {
    const namespace = await kubernetes.namespace(name);
    const keys = join(namespace.directory, "keys");
    mkdirSync(keys);
    for (const key of globSync(join(site.signingKeys, "**", "*.nk"))) copyFileSync(key, join(keys, basename(key)));
    copyFileSync(site.systemCreds, join(namespace.directory, "sys.creds"));
    namespace.write("environment", "RELIGHT_PASSWORD=secret\n");
    namespace.write("values.yaml", {
      shards: 4,
      claims: { backups: "backups" },
      secrets: { environment: "relight", systemCreds: "relight-system", signingKeys: "relight-keys" },
      configuration: `server: ${site.url}\nrepository: /backups/nats\nrpo: 5m\nbackup: { every: 10s }\ndrill: false`,
    });
    return { namespace, volume: await namespace.claim("backups", "ReadWriteMany") };
  }

  /** Waits until the repository has every message, and no alarm is left. */
  async function awaitBackups(namespace: Namespace): Promise<void> {
    const live = await Promise.all([...onN2, ...others].map(async (path) => (await infoOf(site, path)).state.last_seq));
    await eventually(async () => {
      const show = (await namespace.pod("relight-0")).exec("relight status >&2 && relight show latest --json");
      assert.equal(await show.ended, 0, `${show.output}\n${namespace.logs}`);
      const { streams } = JSON.parse(show.stdout) as { readonly streams: readonly { readonly last_seq: number }[] };
      assert.deepEqual(streams.map(({ last_seq }) => last_seq).sort(), live.sort());
    }, 5_000);
  }

  before(async () => {
    kubernetes = resources.use(await Kubernetes.start());
    const accounts = [{ name: "SHOP", exports: true }, { name: "AUDIT", importsFrom: ["SHOP"] }, "BILLING"];
    site = resources.use(
      await TestSite.start({ version: "2.15", size: 3, accounts, server: (name) => ({ tags: [name] }) }),
    );
    for (const path of onN2) await addStream(site, path, 20, { placement: { tags: ["n2"] } });
    await addStream(site, "SHOP/STOCK", 30, { num_replicas: 3 });
    await addStream(site, "AUDIT/NOTES", 10, { num_replicas: 3 });
    await addMirror(site, "AUDIT/COPY", "SHOP/STOCK", { num_replicas: 3 });
    await awaitMessages(site, "AUDIT/COPY", 30);
    first = await prepare("first");
  });
  after(() => resources.disposeAsync());

  it("is backed up", async () => {
    const { namespace } = first;
    for (const heading of ["All accounts", "Install"]) {
      for (const commands of commandsBelow("kubernetes.md", heading)) await namespace.run(commands);
    }
    await awaitBackups(namespace);
  });

  for (const [round, time] of ["first", "second"].entries()) {
    it(`gets back the streams of a server with an empty volume a ${time} time, by the alarm's command`, async () => {
      const { namespace } = first;
      // The agent needs time to see the restored streams.
      // nats-server 2.15.3 can also crash if it returns empty within a minute of a restore.
      if (round > 0) await sleep(70_000);
      const seen = new Set(namespace.logs.split("\n"));
      const server = site.servers.find(({ name }) => name === "n2") ?? assert.fail();
      await server.kill();
      rmSync(server.storeDirectory, { recursive: true });
      await server.launch();
      await eventually(async () => assert.equal((await infoOf(site, "SHOP/ORDERS")).state.messages, 0), 500);
      await publishTo(site, "SHOP/ORDERS", 5);

      const hint = await eventually(() => {
        const lines = namespace.logs.split("\n");
        const alarm = lines.findLast((line) => line.includes("relight cluster apply") && !seen.has(line));
        return alarm ?? assert.fail(namespace.logs);
      }, 500);
      const apply = commandsIn(hint).find((command) => command.startsWith("relight cluster apply")) ?? "false";
      const pasted = (await namespace.pod("relight-1")).exec(`${apply} --yes`);
      assert.equal(await pasted.ended, 0, `${hint}\n${pasted.output}`);
      const counts = await Promise.all(onN2.map(async (path) => (await infoOf(site, path)).state.messages));
      assert.deepEqual(counts, [25 + 5 * round, 20, 20]);
      await awaitBackups(namespace);
    });
  }

  it("is drilled", async () => {
    const { namespace } = first;
    await namespace.run(
      "helm uninstall relight --wait; helm install drill deploy/helm/relight -f values.yaml --set mode=drill",
    );
    assert.equal((await namespace.job("drill-relight-1")).ended, "Complete", namespace.logs);
  });

  it("comes back after everything is gone", async () => {
    const contents = await readSite(site);
    await site.wipe();
    const { namespace, volume } = await prepare("second");
    cpSync(first.volume, volume, { recursive: true });
    const printed = await namespace.run(commandsBelow("kubernetes.md", "A lost site").join(""));
    assert.match(printed, /^restore-relight-1 +Complete +4\/4/m);
    assert.deepEqual(
      namespace.pods("restore-").flatMap(({ exitCodes }) => exitCodes),
      [0, 0, 0, 0],
      namespace.logs,
    );
    assert.deepEqual(compareSites(contents, await readSite(site)), []);
    await publishTo(site, "SHOP/STOCK", 1);
    await awaitMessages(site, "AUDIT/COPY", 31);
    await awaitBackups(namespace);
  });
});
