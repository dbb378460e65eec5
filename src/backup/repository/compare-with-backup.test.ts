import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ReadableServer } from "../../../test/support/readable-server.ts";
import { hour, sequences, sketchInfo, sketchRecord } from "../../../test/support/sketch-backup.ts";
import { sketchConsumer } from "../../../test/support/sketch-consumer.ts";
import type { StreamInfo, StreamState } from "../../jetstream/api-types.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { compareWithBackup } from "./compare-with-backup.ts";
import { sizeDisagrees } from "./disagreement.ts";
import type { StoredMessages } from "./store-messages.ts";

// The sequences 11 to 100, without 50.
const state = { ...sketchInfo(11, 100).state, messages: 89, bytes: 890, num_subjects: 5, deleted: [50] };
const record = sketchRecord({ state, live: sequences(11, 49).union(sequences(51, 100)), cluster: "east" });
const infoWith = (changes: Partial<StreamState>): StreamInfo => ({
  ...sketchInfo(),
  cluster: { name: "east", leader: "n1" },
  state: { ...state, ...changes },
});

async function compare(changes: Partial<StreamState>, stored: Partial<StreamRecord> = {}): Promise<string> {
  const server = new ReadableServer();
  const info = infoWith(changes);
  server.onRequest = () => info;
  const current = { listed: { info, takenAt: hour(12) }, consumers: [] };
  const result = await compareWithBackup({ session: server.session, now: () => hour(12) }, current, {
    ...record,
    ...stored,
  });
  if (result.disagrees) return result.isUnchanged ? "unconfirmed" : "suspicious";
  return result.isUnchanged ? "unchanged" : "changed";
}

describe("compared with its last record, a stream is", () => {
  const large = { bytes: 4 * 1024 * 1024 + 1, deleted: [] };
  const cases: readonly (readonly [string, string, ...Parameters<typeof compare>])[] = [
    ["unchanged", "the same state", {}],
    ["unchanged", "no recorded cluster", {}, { cluster: undefined }],
    ["unchanged", "unlisted gaps, if it is large", large, { state: { ...state, ...large } }],
    ["unconfirmed", "unlisted gaps, if it is small", { deleted: [] }],
    [
      "changed",
      "unlisted gaps and an incomplete record",
      large,
      { state: { ...state, ...large }, live: sequences(11, 20) },
    ],
    ["changed", "another cluster", {}, { cluster: "west" }],
    ["changed", "another configuration", {}, { config: { ...record.config, max_msgs: 500 } }],
    ["changed", "other consumers", {}, { consumers: [sketchConsumer({ position: 1 })] }],
    ["changed", "a new consumer", { consumer_count: 1 }],
    ["changed", "a new message", { messages: 90, last_seq: 101, last_ts: hour(11), bytes: 900, num_subjects: 6 }],
    ["changed", "an expired message", { messages: 88, first_seq: 12, first_ts: hour(2), bytes: 880, num_subjects: 4 }],
    ["changed", "no messages left", { messages: 0, first_seq: 0, last_ts: hour(0), bytes: 0 }],
    ["suspicious", "another creation time", {}, { created: hour(1) }],
    ["suspicious", "another last message", { last_ts: hour(9) }],
    ["unconfirmed", "another first message", { first_ts: hour(2) }],
    ["suspicious", "another gap", { deleted: [51] }],
    ["suspicious", "an earlier start", { ...large, first_seq: 10 }, { state: { ...state, ...large } }],
    [
      "suspicious",
      "more messages than were published",
      { ...large, messages: 89 },
      { state: { ...state, ...large, messages: 88 } },
    ],
    ["suspicious", "more bytes", { bytes: 891 }],
    ["suspicious", "fewer bytes", { bytes: 889 }],
    ["unconfirmed", "more subjects", { num_subjects: 6 }],
    ["unconfirmed", "fewer subjects", { num_subjects: 4 }],
  ];
  for (const [expected, name, ...inputs] of cases) {
    it(`${expected} with ${name}`, async () => assert.equal(await compare(...inputs), expected));
  }
});

it("the size of a stream must add up from its last record and the new messages", () => {
  const disagrees = (bytes: number, expired: number, fields = {}, last = record): boolean => {
    const info = infoWith({ bytes, last_seq: 101, messages: 90 - expired });
    const live = record.live.union(sequences(101, 101)).above(10 + expired);
    return sizeDisagrees(last, {
      info,
      live,
      through: 101,
      added: { messages: 1, bytes: 10 },
      ...fields,
    } as StoredMessages);
  };
  assert.deepEqual(
    [899, 900, 901].map((bytes) => disagrees(bytes, 0)),
    [true, false, true],
  );
  assert.deepEqual(
    [899, 900].map((bytes) => disagrees(bytes, 1)),
    [false, true],
  );
  for (const inexact of [{ through: 102 }, { live: record.live }, { added: { messages: 0, bytes: 0 } }])
    assert.equal(disagrees(901, 0, inexact), false);
  assert.equal(disagrees(901, 0, {}, { ...record, through: 101 }), false);
});

it("fetches the current state of a new or changed stream, but not of an unchanged one", async () => {
  const server = new ReadableServer();
  const info = { ...sketchInfo(), state };
  server.onRequest = () => info;
  const current = { listed: { info, takenAt: hour(11) }, consumers: [] };
  const compareWith = (last?: StreamRecord) =>
    compareWithBackup({ session: server.session, now: () => hour(12) }, current, last);
  assert.deepEqual(await compareWith(), {
    observed: { info, takenAt: hour(12) },
    isUnchanged: false,
    disagrees: false,
  });
  assert.equal((await compareWith({ ...record, created: hour(1) })).observed.takenAt, hour(12));
  assert.equal((await compareWith(record)).observed.takenAt, hour(11));
});
