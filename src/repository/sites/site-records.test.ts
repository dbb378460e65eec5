import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { MemoryStore } from "../../../test/support/memory-store.ts";
import type { SiteAccount, SiteServer, SiteSurvey } from "../../jetstream/accounts/site.ts";
import { copySnapshots } from "../../maintenance/copy/copy-snapshots.ts";
import { Repository } from "../repository.ts";
import { forgetSnapshots } from "../retention/forget.ts";
import { pruneRepository } from "../retention/prune.ts";
import { Run } from "../runs/run.ts";
import { verifyRepository } from "../verify/verify-repository.ts";
import { listSiteRecords, readSiteRecord, readStoredSite, type SiteRecord, writeSiteRecord } from "./site-records.ts";

const jwt = (iat: number): string => `e30.${Buffer.from(JSON.stringify({ iat })).toString("base64url")}.x`;
const server = (name: string, domain: string): SiteServer => {
  return { name, domain, version: "2.15.1", cluster: null, tags: [], jetstream: null, settings: {} };
};
const account = (id: string, iat = 1, domains: SiteAccount["domains"] = []): SiteAccount => {
  return { id, name: id, jwt: jwt(iat), domains };
};
const survey = (accounts: readonly SiteAccount[], more: Partial<SiteSurvey> = {}): SiteSurvey => ({
  operators: [],
  systemAccount: null,
  servers: [server("n1", "hub")],
  gaps: [],
  listsAll: true,
  accounts,
  ...more,
});
const newRepository = (): Promise<Repository> => Repository.init(new MemoryStore(), undefined);

/** Writes a record and a snapshot that names it, as a backup does. */
async function backUp(repository: Repository, seen: SiteSurvey): Promise<SiteRecord & { readonly snapshot: string }> {
  await using run = await Run.begin(repository);
  const record = await writeSiteRecord(repository, seen, run.started);
  const { id } = await run.commit({ tool: "test", server: "", streams: [], unexpected: [], siteRecord: record.id });
  return { ...record, snapshot: id };
}

describe("site records", () => {
  it("SR-1, SR-4: store only what changed, and give each moment its record", async () => {
    const repository = await newRepository();
    const write = (iat: number): Promise<SiteRecord> =>
      writeSiteRecord(repository, survey([account("A"), account("B", iat)]), new Date(iat * 1_000));
    const first = await write(1);
    assert.equal((await write(1)).id, first.id);
    for (let iat = 2; iat <= 20; iat++) {
      const { bases, parts } = await readStoredSite(repository, (await write(iat)).id);
      assert.deepEqual([Object.keys(parts), bases.length], [["account/B"], iat <= 16 ? iat - 1 : iat - 16]);
    }
    for (const [ms, iat] of [
      [0, 1],
      [7_999, 7],
      [18_000, 18],
    ] as const) {
      const found = await readSiteRecord(repository, { at: new Date(ms) });
      assert.deepEqual(found?.accounts, [account("A"), account("B", iat)]);
    }
  });

  it("SR-2: keep the JWT of an account that is gone, and the newer of two", async () => {
    const repository = await newRepository();
    await writeSiteRecord(repository, survey([account("A", 5), account("B")]), new Date(0));
    const unsure = await writeSiteRecord(repository, survey([account("A", 4)], { listsAll: false }), new Date(1));
    assert.equal(unsure.accounts[1]?.vanishedAt, undefined);
    await writeSiteRecord(repository, survey([account("A", 4)]), new Date(9));
    assert.deepEqual((await readSiteRecord(repository))?.accounts, [
      account("A", 5),
      { ...account("B"), vanishedAt: new Date(9).toISOString() },
    ]);
  });

  it("SR-3: keep what a silent server or domain had", async () => {
    const repository = await newRepository();
    const hub = { domain: "hub", streams: ["S"] };
    const leaf = { domain: "leaf", streams: ["T"] };
    const servers = [server("leaf", "leaf"), server("n1", "hub"), server("n2", "hub")];
    const whole = await writeSiteRecord(repository, survey([account("A", 1, [hub, leaf])], { servers }), new Date(0));
    const gaps = [{ about: "server n2", text: "it does not answer" }];
    assert.equal((await writeSiteRecord(repository, survey([account("A")], { gaps }), new Date(1))).id, whole.id);
    const later = await writeSiteRecord(repository, survey([account("A")]), new Date(2));
    assert.deepEqual(
      [later.accounts[0]?.domains, later.servers.map(({ name }) => name).sort()],
      [[leaf], ["leaf", "n1"]],
    );
  });

  it("SR-5, SR-7: stay as long as a snapshot needs them, and go with it into a copy", async () => {
    const repository = await newRepository();
    const copy = await newRepository();
    const runs = [];
    for (let iat = 1; iat <= 18; iat++) runs.push(await backUp(repository, survey([account("A", iat)])));
    await forgetSnapshots(repository, { only: runs.slice(2, -1).map(({ snapshot }) => snapshot) });
    await pruneRepository(repository, { graceMs: 60_000 });
    assert.equal((await listSiteRecords(repository)).length, 18);
    await pruneRepository(repository, { graceMs: -60_000 });
    const needed = [...runs.slice(0, 2), ...runs.slice(-2)].map(({ id }) => id);
    assert.deepEqual(await listSiteRecords(repository), needed);
    await copySnapshots(repository, copy, { tool: "test" });
    assert.deepEqual(await listSiteRecords(copy), needed);
    assert.deepEqual((await readSiteRecord(copy))?.accounts, [account("A", 18)]);
  });

  it("SR-6: are reported when they are damaged or missing, and stop no backup", async () => {
    const repository = await newRepository();
    const first = await backUp(repository, survey([account("A")]));
    const second = await backUp(repository, survey([account("A", 2)]));
    await repository.store.delete(`sites/${second.id}`);
    await repository.store.put(`sites/${second.id}`, (await repository.store.get(`sites/${first.id}`)).subarray(0, 30));
    await backUp(repository, survey([account("A", 2)]));
    assert.deepEqual((await readSiteRecord(repository))?.accounts, [account("A", 2)]);
    await repository.store.delete(`sites/${first.id}`);
    const { damages } = await verifyRepository(repository);
    assert.deepEqual(damages.map(({ object }) => object).sort(), [`sites/${first.id}`, `sites/${second.id}`]);
    await backUp(repository, survey([account("A", 2)]));
    assert.deepEqual((await readSiteRecord(repository))?.accounts, [account("A", 2)]);
  });
});
