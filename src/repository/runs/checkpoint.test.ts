import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { StreamEntry } from "../snapshots/snapshot.ts";
import type { StreamRecord } from "../snapshots/stream-record.ts";
import { checkpointOf, replacementOf, type StoredCheckpoint } from "./checkpoint.ts";
import { newestProgress, noProgress } from "./run-progress.ts";

const hour = (hours: number): string => new Date(Date.UTC(2027, 0, 1, hours)).toISOString();
const entry = (stream: string, at: number) => ({ account: "A", stream, takenAt: hour(at) }) as StreamEntry;
const part = (stream: string, at: number, through: number) =>
  ({ account: "A", stream, takenAt: hour(at), through }) as StreamRecord;

describe("RP-56: the progress that the next run continues", () => {
  const left = (parts: readonly StreamRecord[], committed: readonly StreamEntry[] = []) =>
    newestProgress(
      parts.map((one) => ({ entries: [], parts: [one] })),
      committed,
    ).parts;

  it("is the newest part of a stream, and the longest among those of one time", () => {
    assert.deepEqual(left([part("S", 1, 900), part("S", 2, 100)]), [part("S", 2, 100)]);
    assert.deepEqual(left([part("S", 1, 100), part("S", 1, 900)]), [part("S", 1, 900)]);
  });

  it("outlasts a snapshot that has other streams, or an older backup of its own", () => {
    assert.deepEqual(left([part("S", 2, 100)], [entry("T", 3), entry("S", 1)]), [part("S", 2, 100)]);
    assert.deepEqual(left([part("S", 2, 100)], [entry("S", 2)]), []);
  });

  it("has a finished stream until it is committed, and only those parts that came after it", () => {
    const progress = { entries: [entry("S", 2), entry("T", 2)], parts: [part("S", 3, 100), part("T", 1, 100)] };
    assert.deepEqual(newestProgress([progress], []), { ...progress, parts: [part("S", 3, 100)] });
    assert.deepEqual(newestProgress([progress], [entry("S", 2)]).entries, [entry("T", 2)]);
  });
});

describe("RP-68: the note of another run", () => {
  const entries = [entry("S", 0), entry("T", 0)];
  const after = (hours: number, stored: StoredCheckpoint, needed: readonly string[], writtenAt = 0) => {
    const note = { name: "snapshots/pending-0123456789abcdef", modified: new Date(hour(writtenAt)) };
    return replacementOf(checkpointOf(note, stored, new Date(hour(hours))), ({ stream }) => needed.includes(stream));
  };

  it("is left alone while its run may be active", () => {
    assert.equal(after(23, { since: hour(0), entries }, []), undefined);
    assert.equal(after(29 * 24, {}, []), undefined);
    assert.deepEqual(after(31 * 24, {}, []), noProgress);
  });

  it("is replaced a day after a kill, so that it protects only its own packs", () => {
    assert.deepEqual(after(25, { since: hour(0), entries }, ["S", "T"]), { entries, parts: [] });
  });

  it("loses what is no longer needed, once its run has ended", () => {
    const ended = { ended: hour(0), entries };
    assert.equal(after(1, ended, ["S", "T"]), undefined);
    assert.deepEqual(after(1, ended, ["T"]), { entries: [entry("T", 0)], parts: [] });
    assert.deepEqual(after(1, ended, []), noProgress);
  });

  it("expires a week after its run, even if it was written again since", () => {
    assert.equal(after(167, { ended: hour(0), entries }, ["S", "T"], 160), undefined);
    assert.deepEqual(after(169, { ended: hour(0), entries }, ["S", "T"], 160), noProgress);
  });
});
