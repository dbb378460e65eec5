import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { Segment, StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { evicted } from "./evicted.ts";
import { changeOf } from "./stream-change.ts";

type Runs = readonly (readonly [number, number])[];

interface Sketch {
  readonly config: object;
  /** What was different in the configuration of the backup. */
  readonly was?: object;
  readonly saved?: Runs;
  readonly live?: Runs;
  /** What the server's answer has in place of the true values. */
  readonly state?: object;
  readonly hasTime?: boolean;
  /** Of the new messages. */
  readonly largest?: number;
  /** The size of the first 30 messages. */
  readonly earlySize?: number;
}

const startSeconds = 1_800_000_000;
const at = (seconds: number): string => new Date((startSeconds + seconds) * 1_000).toISOString();
const age = (minutes: number, seconds = 0) => ({ max_age: (minutes * 60 + seconds) * 1e9 });
const segment = (first: number, largest = 66) =>
  ({
    first,
    last: first + 9,
    firstTime: startSeconds + (first - 1) * 60,
    messages: 10,
    bytes: 10 * largest,
    largest,
  }) as Segment;

/**
 * The backup has 100 messages in segments of 10. One came each minute, and each takes 100 bytes in a file. The stream is
 * seen again in minute 100, by a run that takes 10 s.
 */
function evictedOf({
  config,
  was,
  saved = [[1, 100]],
  live: runs = [],
  state,
  hasTime = true,
  largest,
  earlySize,
}: Sketch): number {
  const live = SequenceRanges.from(runs);
  const known = {
    config: { ...config, ...was },
    state: { first_ts: at(((saved[0]?.[0] ?? 1) - 1) * 60), last_ts: at(99 * 60), last_seq: 100 },
    live: SequenceRanges.from(saved),
    through: 100,
    segments: Array.from({ length: 10 }, (_, index) => segment(10 * index + 1, index < 3 ? earlySize : undefined)),
  } as unknown as StreamRecord;
  const info = {
    config,
    ts: hasTime ? at(6_000) : undefined,
    state: { messages: live.count, bytes: live.count * 100, last_seq: Math.max(100, live.last), ...state },
  } as StreamInfo;
  const change = changeOf(known, { info, live, ...(largest && { segments: [segment(101), segment(111, largest)] }) });
  return evicted(change, { started: at(5_990), now: () => at(6_000) });
}

function cases(limit: string, rows: Readonly<Record<string, readonly [Sketch, number]>>): void {
  describe(`the messages that ${limit} can have removed`, () => {
    for (const [title, [sketch, count]] of Object.entries(rows)) {
      it(`${title}: ${count}`, () => assert.equal(evictedOf(sketch), count));
    }
  });
}

/** Message 51 expires two seconds after the stream is seen. */
const nearly = age(50, 2);

cases("max_age", {
  "a purge without a limit": [{ config: {} }, 0],
  "a purge of young messages": [{ config: age(120) }, 0],
  "a purge, to the end of the last segment with an old message": [{ config: age(60) }, 50],
  "young messages in a segment that began with old ones": [{ config: age(68), saved: [[35, 100]] }, 0],
  "a purge of which only the last message is known to be young": [{ config: age(5) }, 99],
  "a stream whose messages are all old": [{ config: age(0, 30) }, 100],
  "old messages before the first one": [{ config: age(60), live: [[31, 100]] }, 30],
  "old messages after the first one": [
    {
      config: age(60),
      live: [
        [1, 9],
        [31, 100],
      ],
    },
    0,
  ],
  "a limit that was raised since": [{ config: age(120), was: age(60) }, 50],
  "a single server, whose time is exact": [{ config: { ...nearly, num_replicas: 1 }, live: [[91, 100]] }, 50],
  "a cluster, whose clocks differ": [{ config: { ...nearly, num_replicas: 3 } }, 60],
  "a server that does not tell its time": [{ config: nearly, hasTime: false }, 60],
  "a list with fewer messages than the state": [{ config: nearly, state: { messages: 5 } }, 60],
  "a list with later messages than the state": [{ config: nearly, live: [[101, 101]], state: { last_seq: 100 } }, 60],
});

const full = { max_msgs: 100 };
const refusing = { ...full, discard: "new" };
/** 50 messages are gone, and 20 are new. */
const grown: Runs = [[51, 120]];

cases("max_msgs", {
  "one for each new message": [{ config: full, live: grown }, 20],
  "a stream with room": [{ config: { max_msgs: 200 }, live: grown }, 0],
  "a stream that refuses new messages": [{ config: refusing, live: grown }, 0],
  "a stream that refuses them only now": [{ config: refusing, was: { discard: "old" }, live: grown }, 20],
  "a lower limit": [{ config: { ...refusing, max_msgs: 70 }, was: full, live: [[51, 100]] }, 30],
  "a merge that took room": [
    {
      config: { max_msgs: 80 },
      saved: [
        [1, 40],
        [51, 100],
      ],
      live: [[31, 100]],
    },
    20,
  ],
});

const tight = { max_bytes: 10_000 };
const withUnseen: Runs = [
  [51, 100],
  [106, 120],
];
const olderState = { last_seq: 110, bytes: 6_000, messages: 60 };

cases("max_bytes", {
  "those that do not fit": [{ config: tight, live: grown }, 20],
  "older messages that are larger": [{ config: { max_bytes: 11_000 }, live: grown, earlySize: 166 }, 20],
  "a part of a segment": [{ config: { max_bytes: 10_500 }, live: grown }, 15],
  "a stream with room": [{ config: { max_bytes: 20_000 }, live: grown }, 0],
  "a stream without new messages": [{ config: { max_bytes: 8_000 }, live: [[51, 100]] }, 0],
  "a lower limit": [{ config: { max_bytes: 8_000 }, was: tight, live: [[51, 100]] }, 20],
  "a stream in memory": [{ config: { max_bytes: 8_200, storage: "memory" }, live: grown, state: { bytes: 5_740 } }, 20],
  "messages that the state does not count yet": [{ config: tight, live: grown, state: olderState }, 20],
  "large ones that it does not count yet": [{ config: tight, live: grown, state: olderState, largest: 166 }, 30],
  "messages of unknown size that came and went": [{ config: tight, live: withUnseen }, 50],
  "small messages that came and went": [{ config: { ...tight, max_msg_size: 100 }, live: withUnseen }, 20],
});
