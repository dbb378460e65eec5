import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { sketchConsumer as consumer, sketchTime as time } from "../../../test/support/sketch-consumer.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { ConsumerInfo, StreamInfo } from "../../jetstream/api-types.ts";
import { openFindings, streamNotices } from "../../repository/losses/open-findings.ts";
import type { RestoreRecord } from "../../repository/restores/restore-records.ts";
import type { Removal } from "../../repository/snapshots/finding.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { addRemoval } from "./add-removal.ts";
import type { QueueInterval, QueueState } from "./counter-rule.ts";
import { type ComparedStates, detectRemovals, findNeeds } from "./detect-removals.ts";

type Runs = readonly (readonly [number, number])[];

interface Sketch extends Pick<ComparedStates, "lowered"> {
  readonly stream?: string;
  readonly config?: object;
  readonly live: Runs;
  readonly lastSequence?: number;
  readonly expired?: Runs;
}

/** The backup has the messages 1 to 100. */
function removalsOf({ stream = "S", config = {}, live: runs, lastSequence, expired, lowered }: Sketch): string[] {
  const live = SequenceRanges.from(runs);
  const known = {
    stream,
    config: { name: stream, ...config, ...(lowered?.isNew && lowered.from) },
    state: { first_ts: time(0), last_ts: time(9), last_seq: 100 },
    live: SequenceRanges.from([[1, 100]]),
    through: 100,
    segments: [],
  } as unknown as StreamRecord;
  const state = { messages: live.count, last_seq: lastSequence ?? Math.max(100, live.last) };
  const info = { config: { name: stream, ...config }, state } as StreamInfo;
  const current = { info, live, expired: expired && SequenceRanges.from(expired) };
  return detectRemovals({ known, stream: current, clock: { now: () => time(20) }, lowered }).map(
    ({ count, among, lowered }) => `${count} of ${among.first}-${among.last}${lowered ? " lowered" : ""}`,
  );
}

describe("the removals between two states", () => {
  it("RP-123: counts what the limits do not explain", () => {
    assert.deepEqual(removalsOf({ live: [[1, 100]] }), []);
    assert.deepEqual(
      removalsOf({
        live: [
          [1, 49],
          [51, 100],
        ],
      }),
      ["1 of 50-50"],
    );
    assert.deepEqual(removalsOf({ config: { max_msgs: 100 }, live: [[11, 110]] }), []);
    assert.deepEqual(
      removalsOf({
        config: { max_msgs: 100 },
        live: [
          [11, 49],
          [53, 110],
        ],
      }),
      ["3 of 50-52"],
    );
  });

  it("RP-123: takes a gap in a bucket for the marker of a compacted key", () => {
    const bucket = { stream: "KV_conf", config: { max_msgs_per_subject: 1 }, live: [[2, 100]] } as const;
    assert.deepEqual(removalsOf({ ...bucket, lastSequence: 101 }), []);
    assert.deepEqual(removalsOf(bucket), ["1 of 1-1"]);
  });

  it("RP-124: blames a lowered limit only for what the old one would have kept", () => {
    const lowered = { backup: time(10), from: { max_msgs: 100 }, to: { max_msgs: 10 }, isNew: true };
    assert.deepEqual(removalsOf({ config: lowered.to, live: [[111, 120]], lowered }), ["80 of 21-100 lowered"]);
    assert.deepEqual(
      removalsOf({ config: lowered.from, live: [[21, 120]], lowered: { ...lowered, isNew: false } }),
      [],
    );
  });

  it("RP-125: lets only expired TTLs explain a removal, if they are known", () => {
    const stream = { config: { allow_msg_ttl: true }, live: [[1, 90]] } as const;
    assert.deepEqual(removalsOf(stream), []);
    assert.deepEqual(removalsOf({ ...stream, expired: [[91, 100]] }), []);
    assert.deepEqual(removalsOf({ ...stream, expired: [[91, 97]] }), ["3 of 98-100"]);
    // An unseen message may have rolled up its subject, and expired.
    const config = { ...stream.config, allow_rollup_hdrs: true };
    assert.deepEqual(removalsOf({ ...stream, config, expired: [], lastSequence: 101 }), []);
  });
});

describe("who needed the messages 41 to 50", () => {
  const among = SequenceRanges.from([[41, 50]]);
  function needsOf(before: readonly ConsumerInfo[], after: readonly ConsumerInfo[], matches?: Runs) {
    const all = SequenceRanges.from([[1, 100]]);
    const state = (sequences: SequenceRanges, consumers: readonly ConsumerInfo[]) =>
      ({ config: { name: "S", subjects: ["S.>"] }, sequences, consumers }) as unknown as QueueState;
    const interval: QueueInterval = {
      before: state(all, before),
      after: state(all.difference(among), after),
      laterReadings: [{ consumers: after, isAfterMessages: true }],
      matches: matches && new Map([["ship", SequenceRanges.from(matches)]]),
      maxPayload: 1,
    };
    return findNeeds({ count: 10, among }, before, interval);
  }
  const waiting = consumer({ position: 20, waiting: 80 });

  it("RP-123: is a consumer that has not reached them, or has had too few deliveries", () => {
    assert.deepEqual(needsOf([waiting], [waiting]), { unreceivedBy: ["ship"] });
    assert.deepEqual(needsOf([waiting], [consumer({ position: 100, deliveries: 90 })]), { unreceivedBy: ["ship"] });
    assert.deepEqual(needsOf([waiting], []), { unreceivedBy: ["ship"] });
    assert.deepEqual(needsOf([waiting], [consumer({ position: 100 })]), {});
  });

  it("RP-123: is a consumer that may skip messages on purpose, unless it has had enough deliveries", () => {
    const config = { deliver_policy: "last_per_subject" };
    const before = [consumer({ config, position: 20, waiting: 80 })];
    assert.deepEqual(needsOf(before, [consumer({ config, position: 30 })]), { unreceivedBy: ["ship"] });
    assert.deepEqual(needsOf(before, [consumer({ config, position: 100 })]), {});
  });

  it("RP-123: is unknown if no consumer reads them", () => {
    const filtered = consumer({ position: 20, waiting: 5, config: { filter_subject: "S.eu" } });
    assert.deepEqual(needsOf([], []), { isUnread: true });
    assert.deepEqual(needsOf([filtered], [filtered], []), { isUnread: true });
    assert.deepEqual(needsOf([], [consumer({ position: 100 })]), {});
  });
});

describe("the recorded removals of a stream", () => {
  const removal = (minute: number, count = 5): Removal => ({
    kind: "removal",
    count,
    sequences: [[minute, minute]],
    backupAt: time(minute),
    recordAt: time(minute),
    seenAt: time(minute + 1),
    isUnread: true,
  });
  const entry = { account: "APP", stream: "S", takenAt: time(50) };

  it("keeps the largest ones, and counts all in one warning", () => {
    const all = [removal(1, 900), ...Array.from({ length: 40 }, (_, index) => removal(index + 2))];
    const kept = all.reduce(addRemoval, []);
    assert.deepEqual([kept.length, kept[0]], [16, all[0]]);
    assert.deepEqual(
      streamNotices(entry, kept).map(({ severity, messages, since }) => [severity, messages, since]),
      [["warning", 1_100, time(2)]],
    );
    assert.deepEqual(addRemoval([], { ...removal(1), isUnread: undefined }), []);
  });

  it("ends only with a restore of its own backup on these servers", () => {
    const isOpenAfter = (restore: Partial<RestoreRecord>): boolean =>
      openFindings({ ...entry, findings: [removal(10)] }, [
        { action: "merge", backups: [], ...restore } as RestoreRecord,
      ]).length > 0;
    assert.equal(isOpenAfter({ removals: [time(10)] }), false);
    assert.equal(isOpenAfter({ backups: [time(10)] }), false);
    assert.equal(isOpenAfter({ action: "replace" }), false);
    assert.equal(isOpenAfter({ backups: [time(9), time(11)] }), true);
    assert.equal(isOpenAfter({ action: "create", backups: [time(40)] }), true);
    assert.equal(isOpenAfter({ backups: [time(10)], isElsewhere: true }), true);
  });
});
