import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { MemoryStore } from "../../../test/support/memory-store.ts";
import { listReports } from "../../repository/reports/reports.ts";
import { Repository } from "../../repository/repository.ts";
import { StreamPolicies } from "../../repository/retention/policy.ts";
import { writeSiteRecord } from "../../repository/sites/site-records.ts";
import { dayMs } from "../../time/duration.ts";
import { readPolicy } from "./read-policy.ts";
import { copyRecordedPolicy, recordFileRules, recordPolicy, replaceRecordedPolicy } from "./recorded-policy.ts";

const configured = { daily: 30, momentsMs: 7 * dayMs, perStream: [{ match: "SHOP/LEDGER", yearly: 7 }] };

async function repositoryWithPolicy(): Promise<Repository> {
  const repository = await Repository.init(new MemoryStore(), undefined);
  const accounts = [{ id: "AKEY", name: "SHOP", jwt: null, domains: [{ domain: null, streams: ["LEDGER"] }] }];
  const survey = { operators: [], systemAccount: null, servers: [], gaps: [], listsAll: true, accounts };
  await writeSiteRecord(repository, survey, new Date());
  await recordPolicy(repository, configured);
  return repository;
}

describe("a global policy beside recorded stream rules", () => {
  it("RT-32: keeps the backups and the log of a stream whose account is named, also with a file without rules", async () => {
    const file = { path: "relight.yaml", policy: { daily: 1 }, isScheduled: true };
    const resolved = await readPolicy(await repositoryWithPolicy(), { last: 1, momentsMs: 0 }, { file });
    const policies = new StreamPolicies(resolved?.policy ?? {});
    const ledger = { account: "AKEY", stream: "LEDGER" };
    assert.ok(policies.rulesOf(ledger).some(({ yearly }) => yearly === 7));
    assert.equal(policies.momentsMsOf(ledger), 7 * dayMs);
    assert.equal(policies.momentsMsOf({ account: "OTHER", stream: "LEDGER" }), 0);
  });

  it("lets a copy's file replace copied rules only if no agent stands behind them", async () => {
    const source = await repositoryWithPolicy();
    const target = await Repository.init(new MemoryStore(), undefined);
    const file = { path: "relight.yaml", policy: { daily: 1 }, isScheduled: true };
    const originsInCopy = async () => {
      await copyRecordedPolicy(source, target);
      return (await readPolicy(target, {}, { file }))?.sources.map(({ origin }) => origin);
    };
    assert.deepEqual(await originsInCopy(), ["file", "copy"]);
    await replaceRecordedPolicy(source, configured);
    assert.deepEqual(await originsInCopy(), ["file"]);
  });

  it("RT-35: is refused while the record is damaged, until the agent records its policy again", async () => {
    const repository = await repositoryWithPolicy();
    await recordPolicy(repository, configured);
    const [report = assert.fail("no report"), ...others] = await listReports(repository);
    assert.deepEqual(others, []);
    await repository.deleting.delete(report.name);
    await repository.store.put(report.name, Buffer.from("damaged"));
    await recordFileRules(repository, { last: 1, perStream: [{ match: "LOGS", last: 1 }] });
    const file = { path: "relight.yaml", policy: { daily: 1 }, isScheduled: true };
    for (const request of [{ last: 1 }, {}]) {
      await assert.rejects(readPolicy(repository, request, { file }), /cannot read the recorded retention policy/);
      assert.ok(await readPolicy(repository, request, { file, replacesRecord: true }));
    }
    await recordPolicy(repository, configured);
    assert.equal((await readPolicy(repository, { last: 1 }))?.policy.atLeast?.length, 1);
  });
});
