import assert from "node:assert/strict";
import { it } from "node:test";
import { commandText } from "../../hints/shell-command.ts";
import { emptyReport, failedReport, type LossReport } from "../plan/loss-report.ts";
import { siteLossReport } from "./site-loss-report.ts";

const asOf = "2026-12-18T03:05:00.000Z";
const begun = "2026-12-18T04:00:00.000Z";

it("the report of a site has every stream, also those whose backups were not sent", () => {
  const statuses = { SENT: "restored", BACK: "back", PURGED: "back", OTHER: "skipped", BAD: "failed" } as const;
  const streams = Object.entries(statuses).map(([stream, status]) => ({ key: `A/${stream}`, stream, status }));
  const { back, onlyInBackup, inNoBackup } = siteLossReport({
    planned: streams.map((one) => ({ ...one, account: "A", messages: 7, asOf })),
    results: new Map(streams.map((one) => [one.key, one])),
    reports: new Map([["A/SENT", { ...emptyReport, back: [{ stream: "SENT", count: 5, unit: "key" }] }]]),
    incomplete: new Set(["A/PURGED"]),
    open: new Map([["B/GONE", failedReport("GONE")]]),
    neverBackedUp: ["B/NEW"],
    begun,
  });
  assert.deepEqual(
    back.map(({ account, stream, count }) => `${account}/${stream} ${count}`),
    ["A/SENT 5", "A/BACK 7"],
  );
  assert.deepEqual(
    onlyInBackup.map(
      ({ account, stream, reason, command }) => `${account}/${stream} ${command ? commandText(command) : reason}`,
    ),
    [
      `A/PURGED relight restore ${asOf} A/PURGED --if-exists merge`,
      `A/OTHER relight restore ${asOf} A/OTHER --if-exists merge`,
      "A/BAD failed",
      "B/GONE failed",
    ],
  );
  assert.deepEqual(
    inNoBackup.map(({ stream, from, hasNoBackup }) => `${stream} ${hasNoBackup ? "all" : from}`),
    [`BACK ${asOf}`, `PURGED ${asOf}`, `OTHER ${asOf}`, "NEW all"],
  );
});

it("a stream is not reported as restored if it has no result, or lacked messages in the last comparison", () => {
  const reasonsOf = (sent: LossReport | undefined): unknown => {
    const { back, onlyInBackup } = siteLossReport({
      planned: [{ key: "A/S", account: "A", stream: "S", messages: 7, asOf }],
      results: new Map(),
      reports: new Map(sent && [["A/S", sent]]),
      incomplete: new Set(sent && ["A/S"]),
      open: new Map(),
      neverBackedUp: [],
      begun,
    });
    return [...back, ...onlyInBackup.map(({ reason }) => reason)];
  };
  assert.deepEqual(reasonsOf(undefined), ["failed"]);
  assert.deepEqual(reasonsOf({ ...emptyReport, back: [{ stream: "S", count: 7, unit: "message" }] }), ["missing"]);
  assert.deepEqual(reasonsOf(failedReport("S")), ["failed"]);
});
