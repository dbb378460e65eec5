// The backups and states of a stream APP/S, for tests of the decisions of a backup run.
import type { StreamInspection } from "../../src/backup/repository/decide-reading.ts";
import { SequenceRanges } from "../../src/formats/sequence-ranges.ts";
import type { StreamConfig, StreamInfo } from "../../src/jetstream/api-types.ts";
import type { RestoreRecord } from "../../src/repository/restores/restore-records.ts";
import type { StreamEntry } from "../../src/repository/snapshots/snapshot.ts";
import type { Segment, StreamRecord } from "../../src/repository/snapshots/stream-record.ts";

export const hour = (hours: number): string => new Date(Date.UTC(2026, 0, 1, hours)).toISOString();
export const sequences = (first: number, last: number): SequenceRanges =>
  SequenceRanges.from(first <= last ? [[first, last]] : []);
export const placeIn = (pack: string): StreamEntry["record"] => ({ pack, offset: 0, length: 1 });
export const segmentIn = (pack: string): Segment => placeIn(pack) as Segment;

/** The stream with the messages from `first` to `last`. */
export function sketchInfo(first = 1, last = 100, config: Partial<StreamConfig> = {}): StreamInfo {
  const state = { messages: last - first + 1, first_seq: first, last_seq: last, first_ts: hour(1), last_ts: hour(7) };
  return { created: hour(0), config: { name: "S", storage: "file", ...config }, state } as StreamInfo;
}

/** It was stored at hour 8, with the messages 1 to 100. */
export const sketchRecord = (more: Partial<StreamRecord> = {}): StreamRecord => ({
  account: "APP",
  stream: "S",
  takenAt: hour(8),
  created: hour(0),
  serverVersion: "2.14.0",
  config: sketchInfo().config,
  state: sketchInfo().state,
  consumers: [],
  segments: [segmentIn("messages")],
  through: 100,
  live: sequences(1, 100),
  marks: [],
  before: [],
  ...more,
});

/** A run has found that record unchanged at hour 10. */
export const sketchEntry = (more: Partial<StreamEntry> = {}): StreamEntry => ({
  account: "APP",
  stream: "S",
  record: placeIn("record"),
  packs: ["of-entry"],
  messages: 100,
  lastSequence: 100,
  takenAt: hour(10),
  vanishedAt: null,
  ...more,
});

/** It has brought that backup back at hour 11. */
export const sketchRestore = (more: Partial<RestoreRecord> = {}): RestoreRecord => ({
  account: "APP",
  stream: "S",
  action: "create",
  backups: [hour(8)],
  undoes: [],
  returned: 100,
  after: { created: hour(0), messages: 100, lastSequence: 100, lastTime: hour(7) },
  at: hour(11),
  isElsewhere: false,
  ...more,
});

/** A round of comparisons that is under way. */
export const round = { at: hour(2), since: hour(3), next: 40 };

/** The run of hour 12 finds that nothing has changed. */
export const sketchLook = (more: Partial<StreamInspection> = {}): StreamInspection => ({
  lastEntry: sketchEntry(),
  intact: { record: sketchRecord(), isWhole: true },
  loss: undefined,
  observed: { info: sketchInfo(), takenAt: hour(12) },
  beforeConsumers: sketchInfo(),
  consumers: [],
  missing: [],
  ahead: [],
  isUnchanged: true,
  disagrees: false,
  isInDoubt: false,
  checked: { kind: "unread", compared: round },
  expired: new Set(),
  restores: [],
  ...more,
});

/** The verdict on a backup that has other messages than the server, or only lacks some. */
export const differed = (hasOtherMessages: boolean) =>
  ({
    kind: "differed",
    hasOtherMessages,
    difference: { account: "APP", stream: "S", from: hour(8), until: hour(10), first: 5, text: "5 differs" },
  }) as const;

export const diverged = { kind: "diverged", reason: "other messages" } as const;
