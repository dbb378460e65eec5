import assert from "node:assert/strict";
import { it } from "node:test";
import {
  hour,
  placeIn,
  sequences,
  sketchEntry,
  sketchInfo,
  sketchRecord,
} from "../../../test/support/sketch-backup.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { ConsumerInfo } from "../../jetstream/api-types.ts";
import type { Segment } from "../../repository/snapshots/stream-record.ts";
import { type ConcurrentBackup, joinBackups } from "./join-backups.ts";

/** The first backup of a bucket of 100 keys, after clients have deleted some. */
function firstBackup(hours: number, deleted: number): ConcurrentBackup {
  const [first, through, keys, takenAt] = [deleted + 1, 100 + deleted, 100 - deleted, hour(hours)];
  const { config, state } = sketchInfo(first, through, { name: "KV_S", max_msgs_per_subject: 1 });
  const outline = { first, last: through, firstTime: 0, messages: 100, bytes: 1, largest: 1, deletions: deleted };
  const record = sketchRecord({
    stream: "KV_S",
    config,
    state: { ...state, num_subjects: 100 },
    takenAt,
    through,
    live: sequences(first, through),
    segments: [{ ...placeIn("messages"), ...outline } as Segment],
    before: [],
    keyLevel: { keys, markers: deleted, error: 0, through, usual: { keys, since: takenAt } },
  });
  return { entry: sketchEntry({ stream: "KV_S", takenAt, record: placeIn(`run ${hours}`) }), record, pinned: [] };
}

async function pinsAfter(deleted: number, expectsPurges = false) {
  const [before, after] = [firstBackup(1, 0), firstBackup(2, deleted)];
  const facts = { known: after.entry, restores: [], releases: [], hasDiverged: async () => false, now: hour(3) };
  const joined = await joinBackups([before, after], { ...facts, expectsPurges });
  return joined?.addedPins.map(({ takenAt, deletion }) => ({ takenAt, deletion })) ?? [];
}

it("finds a mass deletion of keys that only one of two overlapping runs has stored", async () => {
  assert.deepEqual(await pinsAfter(60), [{ takenAt: hour(1), deletion: { keys: 60, upTo: 160 } }]);
  assert.deepEqual(await pinsAfter(5), []);
  assert.deepEqual(await pinsAfter(60, true), []);
});

it("takes older messages in a stream that was empty for a restore, even before its record is written", async () => {
  const backupOf = (hours: number, messages: number, firstTime: string): ConcurrentBackup => {
    const { config, state } = sketchInfo(1, messages);
    const record = sketchRecord({
      config,
      created: hour(hours - 1),
      takenAt: hour(hours),
      state: { ...state, messages, first_ts: firstTime, last_ts: firstTime },
      through: messages,
      live: messages > 0 ? sequences(1, messages) : new SequenceRanges(),
      consumers: [{ name: "worker" } as ConsumerInfo],
      before: [],
    });
    return { entry: sketchEntry({ takenAt: hour(hours), record: placeIn(`run ${hours}`) }), record, pinned: [] };
  };
  const lossesWith = async (firstTime: string) => {
    const [empty, later] = [backupOf(2, 0, "0001-01-01T00:00:00Z"), backupOf(4, 20, firstTime)];
    const facts = { known: later.entry, restores: [], releases: [], hasDiverged: async () => false, now: hour(5) };
    const joined = await joinBackups([empty, later], { ...facts, expectsPurges: false });
    return joined?.losses.map(({ code }) => code) ?? [];
  };
  assert.deepEqual(await lossesWith(hour(3)), ["created-anew"]);
  assert.deepEqual(await lossesWith(hour(1)), []);
});
