import assert from "node:assert/strict";
import { join, resolve } from "node:path";
import { describe, it } from "node:test";
import { stepOf } from "../../../test/support/check-plan.ts";
import { healed, lostR1, ScriptedCluster } from "../../../test/support/scripted-cluster.ts";
import { failWith, givenUpOne, pendingOne, streamStep } from "../../../test/support/scripted-steps.ts";
import {
  backup,
  before,
  now,
  remembered,
  rememberingServer,
  type Situation,
  sketchRequest,
  withSpare,
} from "../../../test/support/sketch-situation.ts";
import type { ErrorCode } from "../../errors.ts";
import { uncheckedReport } from "../../restore/plan/loss-report.ts";
import { changeLedgerFile } from "../ledger/ledger-file.ts";
import type { SharedRecovery } from "../ledger/shared-recovery.ts";
import type { PlanStep } from "../plan/cluster-plan.ts";
import { verifications } from "../plan/make-step.ts";
import type { Ledger } from "../state/ledger.ts";
import { AuditLog } from "./audit-log.ts";
import { ClusterObserver } from "./cluster-observer.ts";
import { performStep, type StepExecution } from "./perform-step.ts";

const lost: Situation = { ...lostR1, backups: [backup("ONE")], ledger: rememberingServer("n3", 25_000, null) };
const removal = stepOf(lost, "peer-remove:n3");
const checks = [{ step: "ask:flow:APP/COPY", text: "check it", hint: "" }];
const sharedBy = (share: () => Promise<void>) => ({ shared: { share } as SharedRecovery });

async function perform(cluster: ScriptedCluster, step: PlanStep, changes: Partial<StepExecution> = {}) {
  const { request, options, directory } = cluster;
  const log = await AuditLog.open(options, join(directory, "audit"), "run");
  const observer = new ClusterObserver(request, options);
  const planned = sketchRequest(cluster.situation);
  const { record } = await performStep(step, {
    request,
    options,
    planned,
    observer,
    log,
    newBackups: directory,
    checks,
    ...changes,
  });
  return record.error ? `${record.state} ${record.error.code}` : record.state;
}

/** The write-ahead record of the removal. */
const intentIn = ({ streams, servers, checks = [], unreported = {} }: Ledger) => ({
  backup: streams[0]?.owed?.backup,
  isRemoved: servers[0]?.removedAt !== null,
  checks,
  losses: Object.keys(unreported),
});
const intent = { backup: resolve("backups/APP/ONE"), isRemoved: true, checks, losses: ["APP/ONE"] };
const noIntent = { backup: undefined, isRemoved: false, checks: [], losses: [] };

describe("the write-ahead record of a step", () => {
  it("is in the ledger and the repository before the request is sent", async () => {
    using cluster = new ScriptedCluster(lost);
    const shares: unknown[] = [];
    const share = async () => void shares.push([intentIn(cluster.ledger), cluster.writes.length]);
    assert.equal(await perform(cluster, removal, sharedBy(share)), "done");
    assert.deepEqual(shares, [
      [intent, 0],
      [intent, 1],
    ]);
  });

  it("is rolled back if the server refuses, without touching concurrent changes", async () => {
    using cluster = new ScriptedCluster(lost);
    const other = remembered("ONE", ["n1"], { account: "OTHER", owed: pendingOne });
    const accepted = { "OTHER/ONE": now };
    cluster.handlers["SERVER.REMOVE"] = () =>
      changeLedgerFile(cluster.request.ledger, (ledger) => ({
        ...ledger,
        accepted,
        streams: [...ledger.streams, other],
      })).then(failWith("API_ERROR"));
    assert.equal(await perform(cluster, removal), "failed API_ERROR");
    assert.deepEqual(
      [intentIn(cluster.ledger), cluster.ledger.streams[1], cluster.ledger.accepted],
      [noIntent, other, accepted],
    );
  });

  it("is rolled back to what earlier steps recorded", async () => {
    for (const accepted of [{}, { "APP/ONE": before(9_000) }]) {
      const earlier = { checks, accepted, unreported: { "APP/ONE": uncheckedReport("ONE") } };
      using cluster = new ScriptedCluster({
        ...lost,
        memory: [remembered("ONE", ["n3"], { owed: pendingOne })],
        ledger: (ledger) => ({ ...ledger, ...earlier }),
      });
      const original = cluster.ledger;
      cluster.handlers.STREAM = failWith("API_ERROR");
      await perform(cluster, streamStep("delete-stub", "ONE", { givesUp: [givenUpOne], arguments: { newer: "keep" } }));
      assert.deepEqual(cluster.ledger, original);
    }
  });

  it("stays if the request may have taken effect", async () => {
    for (const code of ["TIMEOUT", "CONNECTION_LOST", "CANCELLED"] as const) {
      using cluster = new ScriptedCluster(lost);
      cluster.isClosed = true;
      cluster.handlers["SERVER.REMOVE"] = failWith(code);
      assert.equal(await perform(cluster, removal), `${code === "CANCELLED" ? "unknown" : "failed"} ${code}`);
      assert.deepEqual(intentIn(cluster.ledger), intent);
    }
  });

  it("stays if the effect cannot be verified", async () => {
    using cluster = new ScriptedCluster(lost, lost);
    assert.equal(await perform(cluster, removal), "failed STEP_UNVERIFIED");
    assert.deepEqual(intentIn(cluster.ledger), intent);
  });

  it("of a failed restore stays unless nothing was uploaded", async () => {
    const early = [
      "RESTORE_REFUSED",
      "PLAN_OUTDATED",
      "STREAM_EXISTS",
      "BACKUP_NOT_FOUND",
      "BACKUP_INVALID",
      "ARCHIVE_DAMAGED",
      "ARCHIVE_UNSUPPORTED",
    ] as const;
    const late: readonly ErrorCode[] = ["RESTORE_FAILED", "RESTORE_MISMATCH", "API_ERROR", "TIMEOUT"];
    for (const code of [...early, ...late]) {
      using cluster = new ScriptedCluster(lost);
      await perform(cluster, streamStep("restore", "ONE", { arguments: { backup: "b" } }), {
        backupsAt: failWith(code),
      });
      assert.equal(cluster.ledger.streams[0]?.restoringAt !== null, late.includes(code), code);
    }
  });

  it("must reach the repository before an irreversible step", async () => {
    using cluster = new ScriptedCluster(lost);
    assert.equal(await perform(cluster, removal, sharedBy(failWith("TIMEOUT"))), "failed TIMEOUT");
    assert.deepEqual([cluster.writes, intentIn(cluster.ledger)], [[], noIntent]);
  });

  it("is shared again when a running step adds to it", async () => {
    using cluster = new ScriptedCluster(lost);
    const merge = streamStep("restore", "ONE", { arguments: { backup: "backups/APP/ONE", newer: "follow" } });
    const share = async () => (cluster.ledger.streams[0]?.owed ? failWith("LOCKED")() : undefined);
    assert.equal(
      await perform(cluster, merge, { ...sharedBy(share), backupsAt: async () => ({ backups: [{}] }) as never }),
      "failed LOCKED",
    );
  });

  it("need not reach it before another step, unless another host has taken over", async () => {
    using cluster = new ScriptedCluster(lost);
    assert.equal(await perform(cluster, streamStep("step-down"), sharedBy(failWith("LOCKED"))), "failed LOCKED");
    assert.deepEqual(cluster.writes, []);
    assert.equal(await perform(cluster, streamStep("step-down"), sharedBy(failWith("STORE_FAILED"))), "done");
  });
});

describe("the verification of a step", () => {
  it("comes before the loss of a released stream is accepted", async () => {
    for (const isEffective of [false, true]) {
      using cluster = new ScriptedCluster(lost, isEffective ? healed : lost);
      await perform(cluster, { ...removal, givesUp: [{ ...givenUpOne, backup: null }] });
      assert.equal(cluster.ledger.streams[0]?.counters === null, isEffective);
    }
  });

  it("needs three consecutive good probes", async () => {
    using cluster = new ScriptedCluster(lost);
    cluster.onProbe = () => {
      cluster.situation = cluster.probes === 4 ? lost : healed;
    };
    assert.deepEqual([await perform(cluster, removal), cluster.probes], ["done", 7]);
  });

  it("gives up sooner if another server fails, or the removed one rejoins", async () => {
    for (const [servers, seconds] of [
      [withSpare, 61],
      [["n1", "n2", "!n3", "!n4", "n5"], 21],
      [["n1", "n2", "n3", "n4"], 6],
    ] as const) {
      using cluster = new ScriptedCluster(lost, { ...lost, servers });
      await perform(cluster, removal);
      assert.equal(cluster.clock.time - Date.parse(now), seconds * 1000);
    }
  });

  it("of a step-down tolerates a failed election", async () => {
    using cluster = new ScriptedCluster(lost);
    assert.equal(
      await perform(cluster, streamStep("step-down", "ONE", { verify: verifications.leaderStable })),
      "done",
    );
  });
});
