import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { manyMergesWarnings } from "../../restore/merge/report/many-merges.ts";
import { mergeResultLines } from "../../restore/merge/report/merge-report.ts";
import { block } from "../../restore/merge/report/plan-lines.ts";
import { joinFindings } from "../../restore/plan/fault.ts";
import type { KeysPlan, PlannedKey } from "../../restore/plan/keys-plan.ts";
import { withRemarkCodes } from "../../restore/plan/remarks.ts";
import type { MergePlan, RestorePlan } from "../../restore/plan/restore-plan.ts";
import type { ExecutedRestore } from "../../restore/send/execute-restore.ts";
import { classifyWorkers } from "../../restore/swap/classify-workers.ts";
import { renderPlans } from "./print-plans.ts";

const none = { messages: 0, firstSequence: 0, lastSequence: 0 };
const ship = { name: "ship", from: "both", gets: 5, twice: 2 } as const;
const purge: MergePlan = {
  found: "continued",
  way: "swap",
  mayAppend: true,
  returning: { messages: 5, firstSequence: 1, lastSequence: 5 },
  deletedSingly: none,
  leftOut: [],
  fromCopies: [],
  staying: 0,
  renumbered: null,
  inNoBackup: 0,
  consumed: 0,
  removedAgain: [],
  consumers: [ship],
  waiting: [],
  otherSettings: [],
  refusedSeconds: 1,
  roomBytes: 281 * 1024,
  isClustered: false,
};

const planOf = (stream: string, fields: Partial<RestorePlan>): RestorePlan =>
  ({ stream, action: "merge", config: {}, changes: [], warnings: [], expected: {}, ...fields }) as RestorePlan;
const streamPlan = (stream: string, merge: Partial<MergePlan> = {}): RestorePlan =>
  planOf(stream, { merge: { ...purge, ...merge } });
const bucketPlan = (keys: Partial<KeysPlan>): RestorePlan =>
  planOf("KV_conf", {
    keys: { stream: "KV_conf", kind: "key-value", to: null, keys: [], unchanged: 0, newer: 0, ...keys },
  });
const brief = (...plans: readonly RestorePlan[]): string => renderPlans(plans, "brief", { isOfMany: plans.length > 1 });

describe("a brief plan", () => {
  const names = Array.from({ length: 40 }, (_, index) => `key${index}`);
  const kept = bucketPlan({ newer: 40, rewritten: { count: 40, names } });

  it("names every key that keeps another value before any change, also among many streams", () => {
    const [first = ""] = brief(streamPlan("A"), kept).split("\n");
    assert.deepEqual(first.match(/key\d+/g), names);
    const many = block(["", ...manyMergesWarnings([streamPlan("A", { inNoBackup: 3 }), kept])], "brief");
    assert.deepEqual(many.split("\n")[1]?.match(/key\d+/g), names);
  });

  it("lists the keys that were changed after the accident, and sums up the others", () => {
    const changed = (key: string, time: string): PlannedKey => {
      return { key, action: "change-back", revision: 1, changedAt: `2027-01-01T${time}Z` };
    };
    const later = Array.from({ length: 7 }, (_, index) => changed(`good${index}`, `11:0${index}:00`));
    const text = brief(bucketPlan({ keys: [...names.map((key) => changed(key, "10:00:00")), ...later] }));
    assert.equal(text.match(/good\d/g)?.length, 7);
    assert.match(text, /and 40 more \(changed 2027-01-01 10:00:00 UTC\)/);
    assert.deepEqual(text.match(/key\d+/g), names);
  });

  it("names every key whose value a revert overwrites or deletes", () => {
    for (const action of ["change-back", "delete"] as const) {
      const keys = names.map((key) => ({ key, action, revision: 1, changedAt: "2027-01-01T10:00:00Z" }));
      assert.deepEqual(brief(bucketPlan({ keys })).match(/key\d+|--json/g), names);
    }
  });

  it("prints a shared warning once, with the streams that it applies to", () => {
    const text = brief(streamPlan("A", { found: "missing" }), streamPlan("B"), streamPlan("C", { found: "missing" }));
    assert.deepEqual(text.match(/^.*restart ordered/gm), ["warning: A, C: restart ordered"]);
  });

  it("asks for disk space only if the amount is notable", () => {
    assert.doesNotMatch(brief(streamPlan("A")), /disk space/);
    assert.match(renderPlans([streamPlan("A")], "full", { isOfMany: false }), /Make sure 281 KiB is available/);
    assert.match(brief(streamPlan("A", { roomBytes: 2 ** 30 })), /^warning: make sure 1(\.0+)? GiB of disk space/);
  });

  it("keeps every loss and every unknown warning", () => {
    const span = { messages: 2, firstSequence: 6, lastSequence: 7 };
    const losses = { inNoBackup: 3, consumed: 4, removedAgain: [{ ...span, limit: "max_msgs" }] } as Partial<MergePlan>;
    assert.match(
      brief({ ...streamPlan("A", losses), warnings: ["something new"] }),
      /^warning: something new\n.*skipping 2 messages.*Skipped 4 messages.*cannot restore 3.*raise max_msgs.*5 messages will be restored/s,
    );
  });
});

describe("a brief result", () => {
  it("repeats a consumer's duplicates only if the swap has raised their number", () => {
    const done = { plan: streamPlan("A"), seconds: 1, info: { state: {} }, outcome: { notes: [] } };
    const resultWith = (twice: number): string =>
      block(
        mergeResultLines(
          done as unknown as ExecutedRestore,
          { ...purge, consumers: [{ ...ship, twice }] },
          streamPlan("A"),
        ),
        "brief",
      );
    assert.doesNotMatch(resultWith(1) + resultWith(2), /ship/);
    assert.match(resultWith(9), /"ship": 5 restored messages, up to 9 duplicates/);
  });

  it("omits a note about workers only if they are back, or if the plan has warned of them", () => {
    const idle = { pullsBefore: 0, cutOff: 0, pullsAfter: 0, isActive: false, isPaused: false };
    const workers = [
      { ...idle, name: "back", isActive: true },
      { ...idle, name: "ship" },
      { ...idle, name: "slow", pullsBefore: 1 },
    ];
    const outcome = joinFindings([classifyWorkers(workers, { isTimeUp: false })]);
    const done = { plan: streamPlan("A"), seconds: 1, info: { state: {} }, outcome };
    const namedAfterWarning = (...consumers: string[]): readonly string[] | null => {
      const shownPlan = withRemarkCodes(streamPlan("A"), [
        { code: "stalled-workers", text: "", detail: "", consumers },
      ]);
      const result = block(mergeResultLines(done as unknown as ExecutedRestore, purge, shownPlan), "brief");
      return result.match(/(?<=consumer ")\w+/g);
    };
    assert.deepEqual(namedAfterWarning("ship", "slow"), ["slow"]);
    assert.deepEqual(namedAfterWarning("other"), ["ship", "slow"]);
  });
});
