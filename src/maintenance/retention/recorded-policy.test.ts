import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { emptyRepository, failingWith } from "../../../test/support/restore-targets.ts";
import { listReports, writeReport } from "../../repository/reports/reports.ts";
import type { Repository } from "../../repository/repository.ts";
import {
  type ConfiguredPolicy,
  copyRecordedPolicy,
  mayHaveStreamRules,
  readRecordedPolicy,
  recordFileRules,
  recordPolicy,
} from "./recorded-policy.ts";

/** `counts`: how many backups to keep, by pattern. */
const policyWith = (counts: Record<string, number>, last = 1): ConfiguredPolicy => ({
  last,
  perStream: Object.entries(counts).map(([match, count]) => ({ match, last: count, momentsMs: 5 })),
});

async function repositoryWith(policy: ConfiguredPolicy | undefined): Promise<Repository> {
  const repository = await emptyRepository();
  await recordPolicy(repository, policy);
  return repository;
}

describe("the agent's policy", () => {
  it("is written only when it changes, and the newest record counts", async () => {
    const repository = await emptyRepository();
    assert.equal(await readRecordedPolicy(repository), undefined);
    assert.equal(await recordPolicy(repository, { last: 1 }), undefined);
    assert.deepEqual(await recordPolicy(repository, { last: 2 }), { last: 1 });
    await recordPolicy(repository, { last: 2, daily: undefined });
    assert.equal((await listReports(repository)).length, 2);
    await writeReport(repository, "other", {});
    assert.deepEqual(await readRecordedPolicy(repository), { last: 2 });
    assert.deepEqual(await recordPolicy(repository, undefined), { last: 2 });
    assert.equal(await readRecordedPolicy(repository), null);
  });

  it("writes the marker only with its first stream rules", async () => {
    const repository = await repositoryWith(policyWith({}));
    assert.equal(await mayHaveStreamRules(repository), false);
    await recordPolicy(repository, policyWith({ A: 2 }));
    assert.equal(await mayHaveStreamRules(repository.through(repository.store)), true);
  });

  it("is not recorded before the marker that makes other hosts read it", async () => {
    const repository = await emptyRepository();
    repository.enablePerStreamRetention = failingWith("STORE_FAILED");
    await assert.rejects(recordPolicy(repository, policyWith({ A: 2 })), { code: "STORE_FAILED" });
    assert.equal(await readRecordedPolicy(repository), undefined);
  });

  for (const code of ["REPOSITORY_DAMAGED", "STORE_FAILED"] as const) {
    it(`is not treated as absent after ${code}`, async () => {
      const repository = await repositoryWith(policyWith({ A: 2 }));
      repository.readNote = failingWith(code);
      await assert.rejects(readRecordedPolicy(repository), { code });
      await assert.rejects(copyRecordedPolicy(repository, await emptyRepository()), { code });
      const recording = recordFileRules(repository, policyWith({ B: 1 }));
      await (code === "STORE_FAILED" ? assert.rejects(recording, { code }) : recording);
      assert.equal((await listReports(repository)).length, 1);
    });
  }
});

describe("the rules of a configuration file", () => {
  it("never override the agent's, and end when the agent records its policy", async () => {
    const repository = await repositoryWith(policyWith({ A: 9 }, 7));
    await recordFileRules(repository, policyWith({ A: 1 }));
    assert.equal((await listReports(repository)).length, 1);
    await recordFileRules(repository, policyWith({ A: 1, "*": 2 }));
    assert.deepEqual(await readRecordedPolicy(repository), policyWith({ "*": 2, A: 9 }, 7));
    await recordPolicy(repository, policyWith({ A: 9 }, 7));
    assert.deepEqual(await readRecordedPolicy(repository), policyWith({ A: 9 }, 7));
  });

  it("RT-36: replace those of an earlier file, and name the patterns that are gone", async () => {
    const repository = await emptyRepository();
    await recordFileRules(repository, { last: 1 });
    assert.equal(await readRecordedPolicy(repository), undefined);
    await recordFileRules(repository, policyWith({ AB: 9, A: 2 }));
    assert.equal(await mayHaveStreamRules(repository), true);
    assert.deepEqual(await recordFileRules(repository, policyWith({ A: 3 }), { dryRun: true }), ["AB"]);
    assert.deepEqual(await recordFileRules(repository, policyWith({ A: 3 })), ["AB"]);
    assert.deepEqual(await readRecordedPolicy(repository), policyWith({ A: 3 }));
    assert.deepEqual(await recordFileRules(repository, { last: 4 }), ["A"]);
    assert.deepEqual(await readRecordedPolicy(repository), { last: 4 });
  });
});

describe("the policy of a copy", () => {
  it("follows the source that it came from, and no other", async () => {
    const source = await emptyRepository();
    const target = await emptyRepository();
    for (const policy of [policyWith({ A: 2 }), policyWith({ A: 9 }), { last: 3 }, undefined]) {
      await recordPolicy(source, policy);
      await copyRecordedPolicy(source, target);
      await copyRecordedPolicy(await repositoryWith(policyWith({ A: 1 })), target);
      assert.deepEqual(await readRecordedPolicy(target), policy ?? null);
    }
    assert.equal(await mayHaveStreamRules(target), true);
  });

  it("is not replaced once an agent has recorded one or turned retention off", async () => {
    const source = await repositoryWith(policyWith({ A: 1 }));
    for (const policy of [{ last: 9 }, undefined]) {
      const target = await emptyRepository();
      await copyRecordedPolicy(source, target);
      await recordPolicy(target, policy);
      await copyRecordedPolicy(source, target);
      assert.deepEqual(await readRecordedPolicy(target), policy ?? null);
    }
  });

  it("keeps the rules that came from a file", async () => {
    const target = await emptyRepository();
    await recordFileRules(target, policyWith({ B: 9 }));
    await copyRecordedPolicy(await repositoryWith(policyWith({ A: 2 })), target);
    assert.deepEqual(await readRecordedPolicy(target), policyWith({ B: 9, A: 2 }));
  });

  it("stays unset if the source no longer has stream rules", async () => {
    const source = await repositoryWith(policyWith({ A: 2 }));
    const target = await emptyRepository();
    await recordPolicy(source, { last: 1 });
    await copyRecordedPolicy(source, target);
    assert.equal(await readRecordedPolicy(target), undefined);
  });
});
