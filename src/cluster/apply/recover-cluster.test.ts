import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, describe, it, mock } from "node:test";
import { archiveFixture } from "../../../test/support/fixtures.ts";
import { degraded, healed, ScriptedCluster } from "../../../test/support/scripted-cluster.ts";
import { failWith, pendingOne, ScriptedConnection, streamStep } from "../../../test/support/scripted-steps.ts";
import {
  backup,
  before,
  now,
  remembered,
  rememberingServer,
  replicated,
  type Situation,
  sketchRequest,
  three,
  unanswered,
  whole,
} from "../../../test/support/sketch-situation.ts";
import { writeBackup } from "../../../test/support/write-backup.ts";
import { archiveName } from "../../formats/directory/backup-json.ts";
import { uncheckedReport } from "../../restore/plan/loss-report.ts";
import { FileLock } from "../../system/files/file-lock.ts";
import { recoveryPlaces } from "../ledger/find-ledger-path.ts";
import { emptyLedger } from "../state/ledger.ts";
import { sessionOf } from "./cluster-session.ts";
import { Consent } from "./consent.ts";
import { recoverCluster } from "./recover-cluster.ts";
import { RecoveryBackups } from "./recovery-backups.ts";
import type { RecoveryRequest } from "./recovery-request.ts";
import { SettleTimer } from "./settle-timer.ts";

const recover = (cluster: ScriptedCluster, changes: Partial<RecoveryRequest> = {}) =>
  recoverCluster({ ...cluster.request, ...changes }, cluster.options);

describe("the recovery loop", () => {
  it("asks once, and removes a dead server once", async () => {
    using cluster = new ScriptedCluster(degraded);
    const questions: string[] = [];
    const { status } = await recover(cluster, { confirm: async ({ id }) => questions.push(id) > 0 });
    assert.deepEqual([status, questions, cluster.subjects], ["recovered", ["peer-remove:n3"], ["SERVER.REMOVE"]]);
  });

  const restrictions: Record<string, Partial<RecoveryRequest>> = {
    declined: { confirm: async () => false },
    "not in the plan file": { only: new Set(["peer-remove:n30"]) },
    "not in an empty plan file": { only: new Set() },
    forbidden: { forbid: async () => ({ step: null, text: "no", hint: "" }) },
  };
  for (const [name, restriction] of Object.entries(restrictions)) {
    it(`skips a step that is ${name}`, async () => {
      using cluster = new ScriptedCluster(degraded);
      assert.deepEqual([(await recover(cluster, restriction)).status, cluster.writes], ["left", []]);
    });
  }

  const changes: Record<string, Situation> = {
    "the server returns": { servers: [...three, "n4"], streams: [whole()] },
    "the meta group loses its quorum": { ...degraded, servers: ["n1", "!n2", "!n3", "n4"] },
    "an unprotected stream turns up": { ...degraded, streams: [...(degraded.streams ?? []), unanswered("ONE")] },
  };
  for (const [name, situation] of Object.entries(changes)) {
    it(`does nothing if ${name} while the operator decides`, async () => {
      using cluster = new ScriptedCluster(degraded);
      await recover(cluster, { maxWaitMs: 2_000, confirm: async () => Boolean(Object.assign(cluster, { situation })) });
      assert.deepEqual([cluster.situation, cluster.writes], [situation, []]);
    });
  }

  it("stops after a refused or cancelled removal", async () => {
    for (const [code, status] of [
      ["API_ERROR", "failed"],
      ["CANCELLED", "cancelled"],
    ] as const) {
      using cluster = new ScriptedCluster(degraded);
      cluster.handlers["SERVER.REMOVE"] = failWith(code);
      assert.deepEqual([(await recover(cluster)).status, cluster.writes.length], [status, 1]);
    }
  });

  it("CA-09: retries a removal once if the meta leader changed during it", async () => {
    using cluster = new ScriptedCluster(degraded);
    cluster.handlers["SERVER.REMOVE"] = () => {
      cluster.situation = { ...degraded, servers: cluster.situation.servers.toReversed() };
      return failWith("API_ERROR")();
    };
    const { steps } = await recover(cluster, { maxWaitMs: 60_000 });
    assert.deepEqual(
      steps.map(({ state }) => state),
      ["unknown", "failed"],
    );
  });

  it("does not repeat a removal whose effect was reverted", async () => {
    using cluster = new ScriptedCluster(degraded);
    const onEvent = ({ kind }: { readonly kind: string }): void => {
      if (kind === "step-ended") cluster.situation = degraded;
    };
    await recoverCluster({ ...cluster.request, maxWaitMs: 30_000 }, { ...cluster.options, onEvent });
    assert.equal(cluster.writes.length, 1);
  });

  it("is fenced by another recovery, on this host or another", async () => {
    using cluster = new ScriptedCluster(degraded);
    cluster.handlers["SERVER.REMOVE"] = failWith("LOCKED");
    await assert.rejects(recover(cluster), { code: "LOCKED" });
    await using _ = await FileLock.take(recoveryPlaces(cluster.request.ledger).lock, { waitMs: 0, what: "test" });
    await assert.rejects(recover(cluster), { code: "LOCKED" });
    assert.equal(cluster.writes.length, 1);
  });

  it("asks for each deletion, although deletions can run concurrently", async () => {
    const names = ["ONE", "TWO"];
    using cluster = new ScriptedCluster({
      servers: healed.servers,
      streams: names.map((name) => unanswered(name)),
      memory: names.map((name) => remembered(name, ["n3"])),
      ledger: rememberingServer("n3", 900_000, 600_000),
      words: { gone: ["n3"], released: ["APP/*"] },
    });
    cluster.handlers["STREAM.INFO"] = failWith("TIMEOUT");
    cluster.handlers["STREAM.DELETE"] = () => {
      cluster.situation = { ...cluster.situation, streams: [unanswered("TWO")] };
    };
    await recover(cluster, { confirm: async ({ target }) => target.stream === "ONE" });
    assert.deepEqual(cluster.subjects, ["STREAM.DELETE.ONE"]);
  });

  it("applies --accept only to the state at its start", async () => {
    using cluster = new ScriptedCluster(degraded);
    const streams = [replicated("ORDERS", ["+n1", "+n2", "xn3"], "n1", { lastSeq: 0 })];
    const confirm = async () => {
      cluster.situation = { ...degraded, streams };
      return false;
    };
    await recover(cluster, { accept: ["APP/ORDERS"], confirm });
    assert.equal(cluster.ledger.streams[0]?.counters?.lastSeq, 500);
  });

  for (const damage of ["never", "before the run", "after planning"]) {
    it(`gives up the last replica only for an intact backup (damaged: ${damage})`, async () => {
      using cluster = new ScriptedCluster({
        ...degraded,
        streams: [unanswered("MIXED")],
        memory: [remembered("MIXED", ["n3"], { created: null, lastSeq: 1 })],
      });
      const { archive, facts } = archiveFixture("2.10.26", "MIXED");
      const path = writeBackup(join(cluster.directory, "MIXED"), archive, { format: "v1", config: facts.config });
      const truncate = () => writeFileSync(join(path, archiveName("v1")), archive.subarray(0, 200));
      if (damage === "before the run") truncate();
      const forbid = async () => {
        if (damage === "after planning") truncate();
        return null;
      };
      await recover(cluster, { backups: [path], forbid, only: new Set(["peer-remove:n3"]) });
      assert.deepEqual(cluster.subjects, damage === "never" ? ["SERVER.REMOVE"] : []);
    });
  }
});

describe("the order of a recovery's steps", () => {
  afterEach(() => mock.reset());

  /** Returns the steps that begin if ONE and TWO have verified backups. Every step for a stream then fails. */
  async function stepsBegun(situation: Situation, changes: Partial<RecoveryRequest> = {}) {
    using cluster = new ScriptedCluster(situation);
    cluster.handlers.STREAM = failWith("API_ERROR");
    mock.method(RecoveryBackups.prototype, "backups", async () => [backup("ONE"), backup("TWO")]);
    mock.method(RecoveryBackups.prototype, "verifyBefore", async () => ({ damaged: [], refused: [], changed: false }));
    return (await recover(cluster, changes)).steps.map(({ id }) => id);
  }

  it("begins with two probes that are a full interval apart", async () => {
    using cluster = new ScriptedCluster(degraded);
    await recover(cluster, { only: new Set() });
    assert.deepEqual([cluster.probes, cluster.clock.time - Date.parse(now)], [2, 12_000]);
  });

  for (const stability of ["wait", "over"]) {
    it(`has none while the cluster is unstable, even when time runs out (${stability})`, async () => {
      mock.method(SettleTimer.prototype, "judge", () => stability);
      assert.deepEqual(await stepsBegun(degraded, { maxWaitMs: 14_000 }), []);
    });
  }

  it("puts the restore of a deleted stream first", async () => {
    const memory = [...(degraded.memory ?? []), remembered("ONE", ["n9"], { deletedAt: before(5_000) })];
    assert.deepEqual(await stepsBegun({ ...degraded, memory }), ["restore:APP/ONE", "peer-remove:n3"]);
  });

  it("does not batch an unconfirmed deletion with one that was confirmed earlier", async () => {
    const streams = ["ONE", "TWO"].map((name) => replicated(name, ["+n1"], "n1", { lastSeq: 0 }));
    const memory = [remembered("ONE", ["n1"], { owed: pendingOne }), remembered("TWO", ["n1"])];
    assert.deepEqual(await stepsBegun({ servers: three, streams, memory }, { confirm: async () => false }), [
      "delete-stub:APP/ONE",
    ]);
  });
});

describe("the end of a recovery", () => {
  const checks = [{ step: "ask:flow:APP/COPY", text: "check it", hint: "" }];
  const unreported = { "APP/ONE": uncheckedReport("ONE"), "APP/ON": uncheckedReport("ON") };
  const withReports: Situation = {
    ...healed,
    memory: [remembered("ONE", ["n3"], { owed: pendingOne })],
    ledger: (ledger) => ({ ...ledger, checks, unreported }),
  };

  it("clears what it reports from the ledger, except the losses of missing streams", async () => {
    using cluster = new ScriptedCluster(withReports);
    const { status, left, lossReport } = await recover(cluster);
    assert.deepEqual([status, left[0], lossReport.onlyInBackup.length], ["left", checks[0], 2]);
    assert.deepEqual([cluster.ledger.checks, Object.keys(cluster.ledger.unreported ?? {})], [undefined, ["APP/ONE"]]);
  });

  it("clears nothing if it was cancelled", async () => {
    using cluster = new ScriptedCluster(withReports);
    cluster.abort.abort();
    assert.equal((await recover(cluster)).status, "cancelled");
    assert.deepEqual([cluster.probes, cluster.ledger.checks, cluster.ledger.unreported], [0, checks, unreported]);
  });
});

describe("a step's authorization", () => {
  it("is implied by a pending restore only for the deletion and merge of that same stream", () => {
    const ledger = {
      ...emptyLedger,
      streams: [remembered("ONE", three, { owed: pendingOne }), remembered("TWO", three)],
    };
    const isNeeded = (...step: Parameters<typeof streamStep>) =>
      new Consent(async () => true).isNeeded(streamStep(...step), { ledger });
    const merge = { arguments: { newer: "follow" } } as const;
    assert.deepEqual(
      [isNeeded("delete-stub"), isNeeded("restore", "ONE", merge), isNeeded("scale-up")],
      [false, false, false],
    );
    assert.deepEqual(
      [isNeeded("delete-stub", "TWO"), isNeeded("restore", "TWO", merge), isNeeded("scale-down")],
      [true, true, true],
    );
    assert.equal(isNeeded("delete-stub", "ONE", { target: { account: "OTHER" } }), true);
  });

  it("uses only the session of the step's own account", () => {
    const { later } = sketchRequest(healed).clusterState;
    const probe = { ...later, sight: { ...later.sight, others: ["OTHER"] } };
    const sessions = { account: new ScriptedConnection().session, others: [new ScriptedConnection().session] };
    const sessionFor = (account: string) =>
      sessionOf(streamStep("delete-stub", "ONE", { target: { account } }), probe, sessions);
    assert.equal(sessionFor("APP"), sessions.account);
    assert.equal(sessionFor("OTHER"), sessions.others[0]);
    assert.equal(sessionFor("THIRD"), undefined);
  });
});
