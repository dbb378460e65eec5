import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setImmediate as settle } from "node:timers/promises";
import { systemClock } from "../../system/clock.ts";
import { WaitingSnapshots } from "./waiting-snapshots.ts";

/** `begin` takes the streams that wait, with their sizes in MiB, and returns the snapshots that it has begun. */
function scene() {
  const time = { ms: 0 };
  const ends = new Map<string, () => void>();
  const begun: string[] = [];
  const snapshots = new WaitingSnapshots({
    clock: { ...systemClock, monotonic: () => time.ms },
    snapshot: (streams) => {
      begun.push(streams.join("+"));
      return new Promise<void>((resolve) => ends.set(streams.join("+"), resolve));
    },
    onEnd: () => {},
  });
  const begin = (sizes: Record<string, number>): string[] => {
    const waiting = Object.entries(sizes).map(([key, mib]) => ({
      account: "",
      key,
      isGone: false,
      bytes: mib * 2 ** 20,
    }));
    snapshots.begin(waiting, () => false);
    return begun.splice(0);
  };
  const end = async (streams: string): Promise<void> => {
    ends.get(streams)?.();
    await settle();
  };
  return { time, begin, end };
}

describe("the snapshots that streams wait for", () => {
  it("FO-23: are made side by side for streams of different sizes, and never more than three", () => {
    const { begin, time } = scene();
    assert.deepEqual(begin({ HUGE: 9_000 }), ["HUGE"]);
    const all = { HUGE: 9_000, OTHER: 5_000, MIDDLE: 100, PURGED: 0, NEW: 1 };
    assert.deepEqual(begin(all), ["PURGED+NEW", "MIDDLE"]);
    time.ms = 60_000;
    assert.deepEqual(begin({ ...all, LATER: 0 }), []);
  });

  it("FO-23: pass one that was taken for small and is slow", () => {
    const { begin, time } = scene();
    assert.deepEqual([begin({ SLOW: 0 }), begin({ SLOW: 0, NEXT: 0 })], [["SLOW"], []]);
    time.ms = 3_000;
    assert.deepEqual(begin({ SLOW: 0, NEXT: 0 }), ["NEXT"]);
  });

  it("are tried again after growing pauses, and a fresh stream goes first and alone", async () => {
    const { begin, end, time } = scene();
    const times: number[] = [];
    for (; time.ms < 50_000; time.ms += 500) {
      if (begin({ BAD: 0 }).length > 0) times.push(time.ms / 1_000);
      await end("BAD");
    }
    assert.deepEqual(times, [0, 1, 3, 7, 15, 31, 47]);
    time.ms = 99_000;
    assert.deepEqual(begin({ BAD: 0, GOOD: 0 }), ["GOOD"]);
  });
});
