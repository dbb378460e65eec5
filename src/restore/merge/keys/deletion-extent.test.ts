import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { hourMs } from "../../../time/duration.ts";
import { classifyMarkers } from "./deletion-extent.ts";

const minuteMs = 60_000;

interface Run {
  readonly count: number;
  /** The time between the previous marker and the first one of this run. */
  readonly pauseMs?: number;
  readonly everyMs?: number;
  readonly hadValue?: boolean;
}

/** Returns the causes of each run, in the order earlier, detected, later. */
function classify(runs: { earlier?: Run[]; detected: Run[]; later?: Run[] }): string[] {
  let sequence = 0;
  let timeMs = 0;
  const expand = (group: readonly Run[] = []) =>
    group.map(({ count, pauseMs = 0, everyMs = 10, hadValue = true }) => {
      timeMs += pauseMs;
      return Array.from({ length: count }, () => {
        timeMs += everyMs;
        return { name: `${++sequence}`, sequence, timeMs, hadValue };
      });
    });
  const earlier = expand(runs.earlier);
  const after = sequence;
  const detected = expand(runs.detected);
  const upTo = ++sequence;
  const all = [...earlier, ...detected, ...expand(runs.later)];
  const causes = classifyMarkers(all.flat(), { earliest: 0, after, upTo });
  return all.map((markers) => [...new Set(markers.map((marker) => causes.get(marker)))].join());
}

describe("KY-11: the extent of a mass deletion", () => {
  const detected = [{ count: 50 }];

  it("includes an uninterrupted start and end, however short", () => {
    const causes = classify({ earlier: [{ count: 2 }], detected, later: [{ count: 1 }] });
    assert.deepEqual(causes, ["accident", "accident", "accident"]);
  });

  it("includes further batches, and the rest of a slow deletion", () => {
    const batch = { count: 20, pauseMs: 4 * minuteMs };
    assert.deepEqual(classify({ detected, later: [batch, batch] }), ["accident", "accident", "accident"]);
    const slow = { count: 50, everyMs: 10 * minuteMs };
    assert.deepEqual(classify({ detected: [slow], later: [{ ...slow, count: 3 }] }), ["accident", "accident"]);
  });

  it("excludes single deletions much later, also if the same backup saw them", () => {
    const single = { count: 1, pauseMs: 3 * hourMs };
    assert.deepEqual(classify({ detected: [...detected, single], later: [single] }), [
      "accident",
      "unrelated",
      "unrelated",
    ]);
  });

  it("is not prolonged by routine deletions", () => {
    const logouts = [290, 10, 1_000].map((count) => ({ count, everyMs: 1_000 }));
    assert.deepEqual(classify({ detected, later: logouts }), ["accident", "uncertain", "uncertain", "unrelated"]);
    const locks = { count: 500, pauseMs: 6 * minuteMs, hadValue: false };
    assert.deepEqual(classify({ detected, later: [locks] }), ["accident", "unrelated"]);
  });

  it("leaves bulk after a long pause to the operator", () => {
    const cleanup = { count: 20, pauseMs: 20 * hourMs };
    assert.deepEqual(classify({ detected, later: [cleanup] }), ["accident", "uncertain"]);
    assert.deepEqual(classify({ detected: [...detected, cleanup] }), ["accident", "uncertain"]);
  });

  it("is uncertain without the markers that the backup saw", () => {
    assert.deepEqual(classify({ detected: [], later: [{ count: 1, pauseMs: hourMs }] }), ["uncertain"]);
  });
});
