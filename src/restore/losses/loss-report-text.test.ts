import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { DataGap, PlainDataInBackup, PlainLossReport } from "../plan/loss-report.ts";
import { lossReportLines } from "./loss-report-text.ts";

const backup = "2026-12-18T03:05:00.000Z";
const until = "2026-12-18T03:10:00.000Z";
const window = "between 2026-12-18 03:05:00 UTC and 2026-12-18 03:10:00 UTC";

const linesOf = (report: Partial<PlainLossReport>): readonly string[] =>
  lossReportLines({ back: [], onlyInBackup: [], inNoBackup: [], ...report });

const inBackup = (changes: Partial<PlainDataInBackup>): PlainDataInBackup => ({
  stream: "ORDERS",
  reason: "missing",
  count: 1_800,
  unit: "message",
  backup,
  isOpen: false,
  command: "relight undo ORDERS",
  ...changes,
});

const gap = (changes: Partial<DataGap>): DataGap => ({
  stream: "ORDERS",
  from: backup,
  until,
  messages: null,
  ...changes,
});
const streams = (count: number): string[] => Array.from({ length: count }, (_, at) => `S${at}`);
const gapLines = (...gaps: readonly DataGap[]): readonly string[] => linesOf({ inNoBackup: gaps }).slice(3);

describe("the summary of a restore", () => {
  it("has all three parts, also if they are empty", () => {
    const lines = linesOf({ back: [{ stream: "ORDERS", count: 0, unit: "message" }] });
    assert.deepEqual(lines, ["Restored: none", "Not restored (still in a backup): none", "Unrecoverable: none"]);
  });

  it("says what is back, what is open with its command, and what is gone", () => {
    const back = [{ account: "SHOP", stream: "ORDERS", count: 200, unit: "message" }] as const;
    assert.deepEqual(
      linesOf({ back, onlyInBackup: [inBackup({ isOpen: true })], inNoBackup: [gap({ messages: 1 })] }),
      [
        "Restored:",
        "  SHOP/ORDERS: 200 messages.",
        "Not restored (still in a backup):",
        "  ORDERS: 1,800 messages are only in the backup from 2026-12-18 03:05:00 UTC. Relight will report data loss until you restore the data or accept the loss with relight release. To restore the messages:",
        "    relight undo ORDERS",
        "Unrecoverable:",
        `  ORDERS: lost 1 message written ${window}.`,
      ],
    );
  });

  it("names all known keys that were written again, without their control characters", () => {
    const names = ["a\x1b", "b", "c", "d", "e", "f"];
    const [, , line = ""] = linesOf({
      onlyInBackup: [inBackup({ reason: "rewritten", unit: "key", count: 20, names })],
    });
    assert.match(
      line,
      /current values of 20 keys \(a\\x1b, b, c, d, e, f and 14 more\)\. To restore the values in the backup from/,
    );
  });

  it("never cuts off a bucket with keys that kept another value", () => {
    const buckets = streams(7).map((stream) => inBackup({ stream, reason: "rewritten", count: 1, names: ["mode"] }));
    assert.equal(linesOf({ onlyInBackup: buckets }).filter((line) => line.includes("(mode)")).length, 7);
  });

  it("gives the streams of one outage one window, and a stream with an older backup its own", () => {
    const outage = [gap({}), gap({ stream: "JOBS", from: "2026-12-18T03:04:30Z" })];
    assert.match(gapLines(...outage).join("\n"), /^ {2}ORDERS, JOBS: .*03:04:30 UTC to .*03:10:00 UTC\)\.$/);
    assert.equal(gapLines(gap({}), gap({ stream: "JOBS", from: "2026-12-18T01:00:00Z" })).length, 2);
  });

  it("never cuts off an open loss or a failed stream", () => {
    const others = streams(7).map((stream) => inBackup({ stream, reason: "later" }));
    const last = [inBackup({ isOpen: true }), inBackup({ stream: "BAD", reason: "failed", command: null })];
    const text = linesOf({ onlyInBackup: [...others, ...last] }).join("\n");
    assert.match(
      text,
      /backup\):\n {2}BAD: not restored \(see above for the reason\)\.\n {2}ORDERS: 1,800 .*Also affected: S4, S5 and S6/s,
    );
  });

  it("gives a number only where it is known", () => {
    assert.deepEqual(gapLines(gap({}), gap({ atLeast: 30 }), gap({ from: null, atLeast: 5, hasNoBackup: true })), [
      "  ORDERS: no backup was found, so no messages can be restored (at least 5 lost).",
      `  ORDERS: lost at least 30 messages written ${window}.`,
      `  ORDERS: messages written between the backup and the loss, if any, cannot be restored (2026-12-18 03:05:00 UTC to 2026-12-18 03:10:00 UTC).`,
    ]);
  });

  it("sums many streams up, with a window that covers them all", () => {
    const back = streams(6).map((stream, at) => ({ stream, count: 2, unit: at === 0 ? "key" : "message" }) as const);
    assert.equal(linesOf({ back })[1], "  6 streams: 2 keys and 10 messages.");
    const inner = { from: "2026-12-18T03:06:00Z", until: "2026-12-18T03:07:00Z", messages: 2 };
    const counted = streams(5).map((stream) => gap({ stream, ...inner }));
    assert.deepEqual(gapLines(...counted, gap({ messages: 1 })), [`  6 streams: lost 11 messages written ${window}.`]);
    assert.deepEqual(gapLines(...counted, gap({ atLeast: 1 })), [
      `  6 streams: lost at least 11 messages written ${window}.`,
    ]);
  });

  it("names a stream that is known to have lost messages beside many that only may have", () => {
    const lines = gapLines(...streams(6).map((stream) => gap({ stream })), gap({ atLeast: 15 }));
    assert.deepEqual(
      lines.map((line) => line.split(":")[0]?.trim()),
      ["ORDERS", "6 streams"],
    );
  });
});
