import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { MergeScene } from "../../../test/support/memory-jetstream/merge-scene.ts";
import { MemoryStore } from "../../../test/support/memory-store.ts";
import { addStream } from "../../../test/support/site/fill-site.ts";
import { type SiteChoices, TestSite } from "../../../test/support/site/test-site.ts";
import { backupToRepository } from "../../backup/repository/backup-to-repository.ts";
import type { SiteSource } from "../../backup/repository/site-accounts.ts";
import { SiteAccess } from "../../jetstream/accounts/site-access.ts";
import { resolveConnectionSettings } from "../../jetstream/connection/resolve-connection-settings.ts";
import { Repository } from "../../repository/repository.ts";
import { drillSite } from "./drill-site.ts";

const tool = "relight test";
const serverVersion = "2.15";

async function drill(repository: Repository) {
  const options = { snapshot: "latest", streams: [], keys: {}, serverVersion, tool };
  const { passed, streams, site } = await drillSite(repository, options);
  const failedStreams = streams.filter(({ differences }) => differences.length > 0).length;
  return { passed, failedStreams, ofSite: site?.differences };
}

/** Backs up all accounts of a site with an operator, and drills that backup. */
async function drillWithOperator(accounts: SiteChoices["accounts"] & {}, fill: (site: TestSite) => Promise<unknown>) {
  await using site = await TestSite.start({ version: serverVersion, accounts });
  await fill(site);
  const flags = { server: site.url, context: false } as const;
  await using access = await SiteAccess.connect({
    base: resolveConnectionSettings(flags, {}),
    system: resolveConnectionSettings({ ...flags, creds: site.systemCreds }, {}),
    signingKeys: site.signingKeys,
  });
  const repository = await Repository.init(new MemoryStore(), undefined);
  await backupToRepository(repository, access, { tool });
  return await drill(repository);
}

/** The same for accounts in the servers' files. `streams`: those that the system account sees. */
async function drillWithoutOperator({ repository, server }: MergeScene, streams: readonly string[]) {
  const survey = {
    operators: [],
    systemAccount: "SYS",
    servers: [{ name: "n1", version: "2.15.0", cluster: null, domain: null, tags: [], jetstream: {}, settings: {} }],
    accounts: [{ id: "APP", name: "APP", jwt: null, domains: [{ domain: null, streams }] }],
    gaps: [],
    listsAll: true,
  };
  const system = server.session.api.connection;
  const source = { system, survey: async () => survey, open: async () => server.session } as unknown as SiteSource;
  await backupToRepository(repository, source, { tool });
  return await drill(repository);
}

describe("a drill of a site with an operator", () => {
  it("fails if a stream no longer fits its account's limits", async () => {
    const result = await drillWithOperator(["SHOP"], async (site) => {
      for (const path of ["SHOP/A", "SHOP/B"] as const) await addStream(site, path, 3);
      await site.updateAccount("SHOP", { jetStream: { streams: 1 }, issued: new Date(Date.now() + 1_000) });
    });
    assert.deepEqual(result, { passed: false, failedStreams: 1, ofSite: [] });
  });

  it("fails if a stream has no backup", async () => {
    const result = await drillWithOperator(["SHOP", { name: "VAULT", key: "none" }], async (site) => {
      for (const path of ["SHOP/A", "VAULT/SECRETS"] as const) await addStream(site, path, 3);
    });
    const ofSite = ["VAULT/SECRETS: the stream exists on the site but has no backup"];
    assert.deepEqual(result, { passed: false, failedStreams: 0, ofSite });
  });
});

describe("a drill of a site without an operator", () => {
  it("fails if the server refuses a stream", async () => {
    const scene = new MergeScene({ subjects: ["orders.>", "orders.>"] });
    scene.publish(3);
    assert.deepEqual(await drillWithoutOperator(scene, ["ORDERS"]), { passed: false, failedStreams: 1, ofSite: [] });
  });

  it("fails if a stream has no backup", async () => {
    const scene = new MergeScene();
    scene.publish(3);
    const ofSite = ["APP/HIDDEN: the stream exists on the site but has no backup"];
    const result = await drillWithoutOperator(scene, ["ORDERS", "HIDDEN"]);
    assert.deepEqual(result, { passed: false, failedStreams: 0, ofSite });
  });
});
