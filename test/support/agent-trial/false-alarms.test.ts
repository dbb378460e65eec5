import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { AlarmKind, RaisedAlarm } from "../../../src/maintenance/overview/alarm.ts";
import { falseAlarms } from "./false-alarms.ts";

const raised = (kind: AlarmKind, second: number, stream: string | null = null): RaisedAlarm => ({
  id: `${kind} ${second}`,
  kind,
  account: "$G",
  stream,
  text: "",
  hint: "",
  until: null,
  since: new Date(second * 1_000).toISOString(),
});
const backup = (visible: number, times: Readonly<Record<string, number>>) => ({
  visibleAt: visible * 1_000,
  takenAt: new Map(Object.entries(times).map(([stream, second]) => [stream, second * 1_000])),
});
const truth = {
  backups: [
    backup(101, { ORDERS: 100, LOG: 100 }),
    backup(121, { ORDERS: 120, LOG: 100 }),
    backup(201, { ORDERS: 200 }),
  ],
  outages: [{ from: 203_000, to: 204_000 }],
  loseAtMostMs: 10_000,
  replaced: [{ stream: "LOG", at: 130_000 }],
};

describe("false alarms", () => {
  it("are those that no late backup and no replaced stream justifies", () => {
    const right = [
      raised("no-backup", 110),
      raised("no-backup", 131),
      // The last backup came just before the store failed.
      raised("no-backup", 208),
      raised("stream-not-backed-up", 127, "LOG"),
      raised("history", 131, "LOG"),
    ];
    const wrong = [
      raised("no-backup", 108),
      raised("no-backup", 128),
      raised("stream-not-backed-up", 128, "ORDERS"),
      raised("history", 129, "LOG"),
      raised("history", 131, "ORDERS"),
      raised("damaged", 140),
    ];
    assert.deepEqual(falseAlarms([...right, ...wrong], truth), wrong);
  });
});
