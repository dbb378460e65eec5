import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type RecoveryOutcome, warningMark } from "../../cluster/apply/recovery-request.ts";
import type { ClusterState } from "../../cluster/state/cluster-state.ts";
import type { VerifiedStream } from "../../cluster/verify/verified-stream.ts";
import type { RestoreDrillReport } from "../../maintenance/overview/restore-drill-report.ts";
import { renderVerified } from "./cluster-verified.ts";
import { RecoveryProgress } from "./recovery-progress.ts";
import { renderRecovery } from "./recovery-report.ts";
import { RestoreDrillPrinter } from "./restore-drill-printer.ts";

const streams = ["ONE", "TWO", "THREE"];
const linesWith = (text: string, part: string): string[] => text.split("\n").filter((line) => line.includes(part));

describe("a note that several streams share", () => {
  it("is printed once in the result of a recovery, as is their target", () => {
    const steps = streams.map((stream) => ({
      kind: "restore",
      state: "done",
      target: { server: null, account: "APP", stream, consumer: null },
      arguments: { takenAt: "2027-01-01T00:00:00Z", lastSeq: 7 },
      evidence: ["Source: account APP, cluster west", "Target: account APP, cluster east", `${warningMark}shared`],
    }));
    const outcome = { status: "recovered", summary: "", steps, failed: [], left: [], plan: null };
    const text = renderRecovery(outcome as unknown as RecoveryOutcome, false);
    assert.equal(linesWith(text, "Restored").length, streams.length);
    assert.equal(linesWith(text, "Target:").length, 1);
    assert.deepEqual(linesWith(text, "shared"), ["Note: APP/ONE, APP/THREE, APP/TWO: shared"]);
    const announced = [{ stream: "APP/ONE", text: "shared" }];
    const rest = renderRecovery(outcome as unknown as RecoveryOutcome, false, announced);
    assert.deepEqual(linesWith(rest, "shared"), ["Note: APP/THREE, APP/TWO: shared"]);
  });

  it("is printed at once for the first stream of a running recovery, and for the rest at its end", () => {
    let text = "";
    const target = { write: (more: string) => (text += more) } as unknown as NodeJS.WriteStream;
    const progress = new RecoveryProgress(target, false);
    for (const stream of streams)
      progress.take({ kind: "warning", text: `${stream}: shared`, note: { stream, text: "shared" } });
    assert.match(text, /^.*WARNING: ONE: shared\n$/);
    progress[Symbol.dispose]();
    assert.match(text, /^.*\n.*WARNING: THREE, TWO: shared\n$/);
  });

  it("is printed once by a restore drill, which has one line for each stream", () => {
    let text = "";
    const printer = new RestoreDrillPrinter((more) => (text += more));
    const results = streams.map((stream) => ({
      stream,
      messages: 1,
      consumers: 0,
      differences: [],
      notes: ["shared"],
    }));
    printer.take({ kind: "started", version: "2.15.0" });
    for (const stream of streams) printer.take({ kind: "restored", stream, messages: 1, seconds: 0 });
    for (const comparison of results) printer.take({ kind: "compared", comparison });
    for (const stream of streams) assert.equal(linesWith(text, stream).length, 1);
    printer.end({ passed: true, streams: results, seconds: { restore: 1, total: 2 } } as unknown as RestoreDrillReport);
    assert.deepEqual(linesWith(text, "shared"), ["Note: ONE, THREE, TWO: shared"]);
  });

  it("is printed once as the reason why they were not verified", () => {
    const results = streams.map(
      (stream): VerifiedStream => ({
        account: "APP",
        stream,
        verdict: "unproven",
        reason: "shared",
        leader: null,
        content: null,
        replicas: [],
      }),
    );
    const clusterState = { later: { sight: {}, meta: {}, servers: [], accounts: [] } } as unknown as ClusterState;
    const text = renderVerified({ verdict: "unproven", deep: true, streams: results }, clusterState, {
      all: false,
      color: false,
    });
    assert.equal(linesWith(text, "shared").length, 1);
    assert.match(text, /APP > ONE, APP > TWO, APP > THREE\n.*shared/);
  });
});
