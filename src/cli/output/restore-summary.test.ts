import assert from "node:assert/strict";
import { describe, it, type TestContext } from "node:test";
import { RelightError } from "../../errors.ts";
import { leavingWarnings } from "../../restore/plan/plan-removed-messages.ts";
import { type Remark, remarkText, withRemarkCodes } from "../../restore/plan/remarks.ts";
import type { RestorePlan } from "../../restore/plan/restore-plan.ts";
import type { StreamRestoreResult } from "../../restore/restore-streams.ts";
import type { ExecutedRestore } from "../../restore/send/execute-restore.ts";
import { restorePlanJson } from "../../results/restore-plan-json.ts";
import { RestoreSummary } from "./restore-summary.ts";

const streams = Array.from({ length: 30 }, (_, index) => `S${String(index).padStart(2, "0")}`);

function planOf(stream: string, warnings: readonly Remark[] = []): RestorePlan {
  const expected = { messages: 5, atLeast: 5, firstSequence: 1, lastSequence: 5, consumers: ["ship"] };
  const plan = { stream, action: "create", changes: [], warnings: warnings.map(remarkText), refusals: [], expected };
  return withRemarkCodes(plan as unknown as RestorePlan, warnings);
}

function restored(stream: string, warnings: readonly Remark[], safety?: string): StreamRestoreResult {
  const outcome = { notes: [], consumers: [{ name: "ship", outcome: "exact" }] };
  const done = { seconds: 1, info: { state: { messages: 5 } }, outcome, safety } as unknown as ExecutedRestore;
  return { stream, status: "restored", plan: planOf(stream, warnings), done };
}

/** The lines of stdout and stderr together. */
function printedLines(context: TestContext, results: readonly StreamRestoreResult[]): string[] {
  let output = "";
  const capture = (text: string): boolean => {
    output += text;
    return true;
  };
  const mocks = [process.stdout, process.stderr].map((stream) => context.mock.method(stream, "write", capture));
  const summary = new RestoreSummary();
  for (const result of results) summary.printResult(result, { isOfMany: true });
  summary.finish(results);
  for (const { mock } of mocks) mock.restore();
  return output.trimEnd().split("\n");
}

describe("the text of a restore of many streams", () => {
  it("has one line for each stream, and a shared warning once", (context) => {
    const results = streams.map((stream) => restored(stream, ["shared"]));
    const lines = printedLines(context, results);
    assert.ok(streams.every((stream, index) => lines[index]?.includes(stream)));
    assert.deepEqual(lines.slice(30), [
      "Warnings:",
      "  shared",
      "    Applies to: all 30 streams",
      "Streams: 30 restored",
    ]);
  });

  it("names the stream of an error that does not", (context) => {
    const failed = (stream: string, error: RelightError): StreamRestoreResult => ({
      stream,
      status: "failed",
      plan: undefined,
      error,
    });
    const lines = printedLines(context, [
      failed("A", new RelightError("CONNECT_FAILED", "maximum connections exceeded")),
      failed("B", new RelightError("STREAM_EXISTS", 'stream "B" already exists', { context: { stream: "B" } })),
    ]);
    assert.deepEqual(
      lines.filter((line) => line.startsWith("relight:")),
      ["relight: A: maximum connections exceeded", 'relight: stream "B" already exists'],
    );
  });

  it("keeps each stream's loss and safety backup when it groups by code", (context) => {
    const results = streams.map((stream, index) => {
      const warnings = leavingWarnings({ messages: index + 2, notBackedUp: index + 1 }, stream);
      return restored(stream, warnings, `/safety/${stream}`);
    });
    const lines = printedLines(context, results);
    assert.equal(lines.length, 34);
    for (const [index, stream] of streams.entries()) {
      assert.ok(lines[index]?.endsWith(`/safety/${stream}`));
      assert.ok(lines[32]?.includes(`${stream} (${index + 2} messages, ${index + 1} not in the latest backup)`));
    }
  });

  it("says once that a dry run changed nothing", (context) => {
    const results = streams.map(
      (stream): StreamRestoreResult => ({ stream, status: "planned", plan: planOf(stream), isVerified: false }),
    );
    assert.deepEqual(printedLines(context, results).slice(30), [
      "Streams: 30 to create. Message data was not verified. Nothing was changed.",
    ]);
  });

  it("prints each hint once, with its streams if other streams need another hint", (context) => {
    const refused = (stream: string, hint: string): StreamRestoreResult => ({
      stream,
      status: "refused",
      error: new RelightError("RESTORE_REFUSED", stream, { hint }),
    });
    const results = [refused("A", "First."), refused("B", "First."), refused("C", "Second."), restored("D", [])];
    assert.deepEqual(printedLines(context, results).slice(4), [
      "   hint: A, B: First.",
      "   hint: C: Second.",
      "Streams: 1 restored, 3 failed",
    ]);
  });

  it("keeps the codes out of the JSON", () => {
    const coded = planOf("A", [{ code: "work-queue", text: "jobs", detail: "3" }]);
    assert.equal(JSON.stringify(restorePlanJson(coded)), JSON.stringify(restorePlanJson(planOf("A", ["jobs"]))));
  });
});
