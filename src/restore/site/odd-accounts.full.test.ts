import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { eventually } from "../../../test/support/eventually.ts";
import { jsRequest } from "../../../test/support/js-request.ts";
import { publishAll } from "../../../test/support/publish.ts";
import { addStream, awaitMessages, infoOf } from "../../../test/support/site/fill-site.ts";
import { fullAccounts, reserveQuotas } from "../../../test/support/site/full-accounts.ts";
import { compareSites, readSite } from "../../../test/support/site/read-site.ts";
import { SiteStory } from "../../../test/support/site/site-story.ts";
import type { TestSite } from "../../../test/support/site/test-site.ts";
import { LocalServer } from "../../drill/servers/local-server.ts";
import { timings } from "../../jetstream/timings.ts";

const mebibyte = 2 ** 20;

for (const version of ["2.14", "2.15"]) {
  describe(`a site of ${version} without room to spare`, () => {
    it("comes back in a cluster, and passes its drill", async () => {
      await using story = await SiteStory.start({ version, size: 3, accounts: fullAccounts(3) });
      const { site } = story;
      await reserveQuotas(site, 3);
      await story.backUp();
      const before = await readSite(site);
      await site.wipe();
      await story.restore(0, "--yes");
      assert.deepEqual(compareSites(before, await readSite(site)), []);
      await story.run(0, "drill", "restore", ...story.repository, ...site.flags.slice(2));
    });

    it("comes back after kills", async () => {
      await using story = await SiteStory.start({ version, accounts: fullAccounts() });
      const { site } = story;
      await reserveQuotas(site);
      await story.backUp();
      const before = await readSite(site);
      for (const afterMs of [60, 120, 200]) {
        await site.wipe();
        await story.killRestore({ lines: 1, afterMs }, "--yes");
        await story.restore(0, "--yes");
        assert.deepEqual(compareSites(before, await readSite(site)), []);
      }
    });

    it("merges a stream that an application has created again", async () => {
      await using story = await SiteStory.start({ version, accounts: fullAccounts() });
      const { site } = story;
      await reserveQuotas(site);
      await story.backUp();
      await site.wipeHub();
      await story.restore(0, "--yes");
      for (const account of ["FULL", "STRICT"]) {
        await jsRequest(await site.connect(account), "STREAM.DELETE.A_LARGE");
        await addStream(site, `${account}/A_LARGE`, 2, { max_bytes: 1.75 * mebibyte });
      }
      await story.restore(0, "--yes", "--if-exists", "merge");
      for (const account of ["FULL", "STRICT"]) {
        await awaitMessages(site, `${account}/A_LARGE`, 203);
        assert.equal((await infoOf(site, `${account}/A_LARGE`)).config.max_bytes, 1.75 * mebibyte);
      }
    });

    it("comes back if the server's own space is all reserved", async () => {
      await using story = await SiteStory.start({
        version,
        accounts: ["A", "B"],
        server: () => ({ maxFileStore: 2 * mebibyte }),
      });
      const { site } = story;
      for (const account of ["A", "B"]) await addStream(site, `${account}/ORDERS`, 500, { max_bytes: mebibyte });
      await story.backUp();
      const before = await readSite(site);
      await site.wipe();
      await story.restore(0, "--yes");
      assert.deepEqual(compareSites(before, await readSite(site)), []);
    });

    it("brings back an account that has stored all that it may", async () => {
      await using story = await SiteStory.start({
        version,
        accounts: [{ name: "FULL", jetStream: { disk_storage: mebibyte } }],
      });
      const { site } = story;
      await addStream(site, "FULL/A", 500);
      await addStream(site, "FULL/B");
      const nc = await site.connect("FULL");
      const fill = async (): Promise<void> => {
        for (let count = 0; count < 2_000; count++)
          await publishAll(nc, [{ subject: "hub.B.0", payload: "x".repeat(1_000) }]);
      };
      await assert.rejects(fill(), /resource limits exceeded/);
      await story.backUp();
      const before = await readSite(site);
      await site.wipe();
      await story.restore(0, "--yes");
      assert.deepEqual(compareSites(before, await readSite(site)), []);
    });
  });
}

describe("a deleted tenant", () => {
  const leaves: Readonly<
    Record<string, (site: TestSite, remote: (account: string) => Promise<string>) => Promise<string>>
  > = {
    "does not share the system account": async (_, remote) => `leafnodes { remotes: [{ ${await remote("TENANT")} }] }`,
    "keeps its JWT in a memory resolver": async (site, remote) => {
      const both = [site.system, site.account("TENANT")];
      const remotes = await Array.fromAsync(
        both,
        async ({ name, key }) => `{ ${await remote(name)}, account: ${key} }`,
      );
      return `operator: ${site.operatorJwt}, system_account: ${site.system.key}, resolver: MEMORY
        resolver_preload { ${both.map(({ key, jwt }) => `${key}: ${jwt}`).join("\n")} }
        leafnodes { remotes: [${remotes}] }`;
    },
  };
  for (const [kind, configOf] of Object.entries(leaves)) {
    it(`stays away if its leaf node runs on, and ${kind}`, async () => {
      await using story = await SiteStory.start({ leaf: true, accounts: ["SHOP", "TENANT"] });
      const { site } = story;
      const varz = (await (await fetch(`${site.servers[0]?.monitorUrl}/varz`)).json()) as { leaf: { port: number } };
      const remote = async (account: string): Promise<string> =>
        `url: "nats://127.0.0.1:${varz.leaf.port}", credentials: "${await site.credsFile(account)}"`;
      await using leaf = await LocalServer.start({
        name: "till",
        domain: "till",
        config: await configOf(site, remote),
      });
      const tenant = await site.connect("TENANT");
      await eventually(() =>
        jsRequest(tenant, "$JS.till.API.STREAM.CREATE.TILL", { name: "TILL" }, { timeout: 2_000 }),
      );
      await addStream(site, "SHOP/ORDERS", 2);
      await story.backUp();
      await site.deleteAccount("TENANT");
      await story.run(16, "backup", ...story.repository, ...site.flags);
      await story.backUp();
      await leaf.stop();
      await site.wipe();
      const { pushed, remains } = await story.restoreJson(0, "--yes", "--what-fits");
      assert.deepEqual(pushed, ["SHOP"]);
      assert.match(remains[0]?.hint ?? "", /also restores deleted accounts/);
    });
  }
});

it("waits only once for all leaf nodes that are not back, and restores the hub first", async () => {
  const tenants = ["A", "B", "C", "D"];
  await using story = await SiteStory.start({ leaf: true, accounts: [...tenants, "SHOP"] });
  const { site } = story;
  const varz = (await (await fetch(`${site.servers[0]?.monitorUrl}/varz`)).json()) as { leaf: { port: number } };
  await using leaves = new AsyncDisposableStack();
  for (const name of tenants) {
    const remote = `url: "nats://127.0.0.1:${varz.leaf.port}", credentials: "${await site.credsFile(name)}"`;
    leaves.use(await LocalServer.start({ name, domain: name, config: `leafnodes { remotes: [{ ${remote} }] }` }));
    const nc = await site.connect(name);
    await eventually(() => jsRequest(nc, `$JS.${name}.API.STREAM.CREATE.TILL`, { name: "TILL" }, { timeout: 2_000 }));
  }
  await addStream(site, "SHOP/ORDERS", 2);
  await story.backUp();
  await leaves.disposeAsync();
  await site.wipe();
  const began = Date.now();
  const { streams } = await story.restoreJson(3, "--yes");
  assert.deepEqual(
    streams.map(({ status }) => status),
    ["restored", "failed", "failed", "failed", "failed"],
  );
  assert.ok(Date.now() - began < 2 * timings.pushedAccount.withinMs);
});
