import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { DrillEvent, DrillReport } from "../../drill/cluster/drill-report.ts";
import { DrillPrinter } from "./drill-printer.ts";

const report: DrillReport = {
  version: "2.15.1",
  servers: ["n1", "n2", "n3", "n4"],
  spare: "n4",
  killed: "n2",
  lost: [],
  steps: [],
  whole: true,
  left: [],
  streams: [{ stream: "ORDERS", messages: 5_197, consumers: 2, differences: [], notes: [] }],
  passed: true,
  seconds: { start: 1, load: 3, backup: 0.5, missed: 10, recovery: 9.6, compare: 0.2, total: 42 },
  directory: null,
};

function printed(events: readonly DrillEvent[], end?: DrillReport): string {
  let text = "";
  const printer = new DrillPrinter((more) => {
    text += more;
  }, false);
  for (const event of events) printer.take(event);
  if (end) printer.end(end);
  return text;
}

describe("the output of a drill", () => {
  const loss: readonly DrillEvent[] = [
    {
      kind: "killed",
      server: "n2",
      lost: [
        { stream: "ORDERS", left: 2 },
        { stream: "AUDIT", left: 0 },
      ],
    },
    { kind: "written", stream: "ORDERS", messages: 200 },
    { kind: "missed", server: "n2", seconds: 10.2 },
  ];
  const after = (event: DrillEvent): string => printed([...loss, event]).slice(printed(loss).length);

  it("says what was lost, and which messages came after the backup", () => {
    assert.equal(
      printed(loss),
      "\nSimulating the failure of n2\n  Killed n2 and wiped its data\n  AUDIT lost its only replica\n" +
        "  ORDERS has 2 replicas left\n" +
        "  Published 200 more messages to ORDERS (not backed up)\n" +
        "  The cluster detected the failure of n2 after 10 s\n",
    );
  });

  it("says which streams need a backup when the server returns empty, and names the command", () => {
    assert.equal(
      after({ kind: "restarted", server: "n2", seconds: 2.5, waitMs: 12_000 }),
      "\nRestarting n2 with an empty store\n  n2 rejoined the cluster after 2.5 s\n" +
        "  ORDERS is recovering from its other replicas\n  AUDIT must be restored from its backup\n" +
        "\nRecovering with: relight cluster apply --if-exists merge\n  Probing the cluster twice, 12 s apart\n",
    );
  });

  it("names the other command when the server stays down", () => {
    assert.equal(
      after({ kind: "declared-gone", server: "n2", waitMs: 12_000 }),
      "\nRecovering with: relight cluster apply --gone n2\n  Probing the cluster twice, 12 s apart\n",
    );
  });

  it("ends with the time it took when everything came back", () => {
    const text = printed([], report);
    assert.match(text, /^\nDrill passed: verified 5,197 messages .*\nRecovery time: 9\.6 s .*42 s\)\n$/);
  });

  it("names a failed step with its reason, what is left, what differs, and where to look", () => {
    const failed = {
      stream: "AUDIT",
      messages: 0,
      consumers: 0,
      differences: ["missing: 1 message (sequence 3)"],
      notes: [],
    };
    const text = printed(
      [
        {
          kind: "step",
          step: { id: "restore:APP/AUDIT", kind: "restore", why: "no room", state: "failed", seconds: 1 },
        },
        { kind: "recovered", seconds: 12, whole: false, left: ["AUDIT is not back"] },
        { kind: "compared", comparison: failed },
      ],
      { ...report, whole: false, passed: false, streams: [failed] },
    );
    assert.match(text, /✗ restore APP\/AUDIT +1\.0 s {2}no room/);
    assert.match(text, /FAILED after 12 s\. Unresolved problems:\n {4}AUDIT is not back/);
    assert.match(text, /✗ AUDIT +FAILED\n {6}missing: 1 message \(sequence 3\)/);
    assert.match(text, /Drill failed after 42 s: .*\nRerun with --keep/);
  });
});
