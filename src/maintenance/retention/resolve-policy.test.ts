import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { MemoryStore } from "../../../test/support/memory-store.ts";
import { listReports } from "../../repository/reports/reports.ts";
import { Repository } from "../../repository/repository.ts";
import { StreamPolicies, type StreamRules } from "../../repository/retention/policy.ts";
import { writeSiteRecord } from "../../repository/sites/site-records.ts";
import { dayMs } from "../../time/duration.ts";
import { readRecordedPolicy, recordFileRules, recordPolicy } from "./recorded-policy.ts";
import { resolvePolicy } from "./resolve-policy.ts";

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
    const policy = await resolvePolicy(await repositoryWithPolicy(), { last: 1, momentsMs: 0 }, { daily: 1 });
    const policies = new StreamPolicies(policy);
    const ledger = { account: "AKEY", stream: "LEDGER" };
    assert.ok(policies.rulesOf(ledger).some(({ yearly }) => yearly === 7));
    assert.equal(policies.momentsMsOf(ledger), 7 * dayMs);
    assert.equal(policies.momentsMsOf({ account: "OTHER", stream: "LEDGER" }), 0);
  });

  it("RT-36: a file adds its rules to the record, and erases none", async () => {
    const repository = await repositoryWithPolicy();
    const record = (...perStream: StreamRules[]) => recordFileRules(repository, { last: 1, perStream });
    await record({ match: "SHOP/LEDGER", yearly: 1 }, { match: "AUDIT", yearly: 2 }, { match: "*", yearly: 3 });
    await record({ match: "AUDIT", yearly: 4 });
    const policies = new StreamPolicies((await readRecordedPolicy(repository)) ?? {});
    const yearsOf = (stream: string) => policies.rulesOf({ account: "SHOP", stream })[0]?.yearly;
    assert.deepEqual(["LEDGER", "AUDIT", "OTHER"].map(yearsOf), [7, 4, 3]);
  });

  it("RT-35: is refused while the record is damaged, until the agent records its policy again", async () => {
    const repository = await repositoryWithPolicy();
    await recordPolicy(repository, configured);
    const [report = assert.fail("no report"), ...others] = await listReports(repository);
    assert.deepEqual(others, []);
    await repository.deleting.delete(report.name);
    await repository.store.put(report.name, Buffer.from("damaged"));
    await recordFileRules(repository, { last: 1, perStream: [{ match: "LOGS", last: 1 }] });
    await assert.rejects(resolvePolicy(repository, { last: 1 }), /cannot read the recorded retention policy/);
    await recordPolicy(repository, configured);
    assert.equal((await resolvePolicy(repository, { last: 1 })).atLeast?.length, 1);
  });
});
