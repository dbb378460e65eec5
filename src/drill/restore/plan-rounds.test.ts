import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { parseServerVersion, type ServerVersion } from "../../jetstream/server-version.ts";
import type { Segment } from "../../repository/snapshots/stream-record.ts";
import { planSiteDrill } from "../site/plan-site-drill.ts";
import type { DrillRoom } from "./drill-space.ts";
import { partialDrill } from "./partial-drill.ts";
import { planRounds } from "./plan-rounds.ts";
import type { PlannedStream } from "./planned-stream.ts";
import { spaceNeeded } from "./space-needed.ts";

const megabyte = 1_000_000;
const version = (text: string): ServerVersion => parseServerVersion(text) ?? assert.fail(text);
const staging = version("2.10.26");
const direct = version("2.15.3");

/** Each has 1,000 messages of 1,000 bytes, and begins a second after the one before. */
const segments = (count: number, after = 0): Segment[] =>
  Array.from({ length: count }, (_, index) => {
    const first = after + index * 1_000 + 1;
    return {
      first,
      last: first + 999,
      firstTime: (first - 1) / 1_000,
      messages: 1_000,
      bytes: 983_000,
      largest: 970,
    } as Segment;
  });

function stream(
  name: string,
  megabytes: number,
  config: Partial<StreamConfig> = {},
  live = SequenceRanges.from([[1, megabytes * 1_000]]),
): PlannedStream {
  const record = {
    account: "APP",
    stream: name,
    config: { name, storage: "file", ...config },
    state: { messages: live.count, bytes: live.count * 1_000, num_subjects: 1 },
    consumers: [],
    segments: segments(megabytes),
    through: megabytes * 1_000,
    live,
  };
  return { state: {}, record } as unknown as PlannedStream;
}

const room = (megabytes: number, more: Partial<DrillRoom> = {}): DrillRoom => {
  return { directory: "/tmp", free: Infinity, memory: Infinity, budget: megabytes * megabyte, ...more };
};

const rounds = (streams: readonly PlannedStream[], server: ServerVersion, within: DrillRoom): string[] =>
  planRounds(streams, server, within).map(({ batches }) =>
    batches
      .flat()
      .map(({ record, firstSequence }) => record.stream + (firstSequence ? ` from ${firstSequence}` : ""))
      .join(),
  );

const needed = (streams: readonly PlannedStream[], server = direct): number =>
  Math.round(spaceNeeded(streams, server) / megabyte);

describe("the space of a drill", () => {
  it("is what each server version needs for files and for memory, with a small margin", () => {
    const needs = ["2.9.25", "2.11.11", "2.12.5", "2.12.6", "2.14.6", "2.15.3"].map((text) =>
      (["file", "memory"] as const).map((storage) => needed([stream("S", 100, { storage })], version(text))).join(),
    );
    assert.deepEqual(needs, ["210,0", "210,0", "210,214", "105,107", "105,107", "105,0"]);
  });

  it("has room for one archive at a time", () => {
    assert.equal(needed([stream("A", 100), stream("B", 60)], staging), 273);
  });

  it("counts the records that fill small gaps, and none for a large gap", () => {
    const every = (step: number): SequenceRanges =>
      SequenceRanges.from(Array.from({ length: 1_000 }, (_, index) => [1 + index * step, 1 + index * step] as const));
    assert.equal(needed([stream("KV", 2_000, {}, every(1_001))]), 33);
    assert.equal(needed([stream("KV", 2_000, {}, every(2_000))]), 1);
  });

  it("counts what a mirror that was behind copies, and what came between two backups", () => {
    assert.equal(needed([stream("A", 100), stream("M", 10, { mirror: { name: "A" } })]), 211);
    assert.equal(needed([{ ...stream("A", 10), added: segments(90, 10_000) }]), 106);
  });
});

describe("the rounds of a drill", () => {
  const streams = [stream("A", 30), stream("HUGE", 500), stream("B", 30), stream("C", 30)];

  it("are one if everything fits", () => {
    assert.deepEqual(rounds(streams, direct, room(621)), ["A,HUGE,B,C"]);
  });

  it("restore every stream whole that fits on its own", () => {
    assert.deepEqual(rounds(streams, direct, room(560)), ["A,HUGE", "B,C"]);
  });

  it("restore the newest part of a larger one, in four fifths of the budget or of the free space", () => {
    assert.deepEqual(rounds(streams, direct, room(100)), ["A,B,C", "HUGE from 425001"]);
    assert.deepEqual(rounds(streams, direct, room(999, { free: 100 * megabyte })), ["A,B,C", "HUGE from 425001"]);
    assert.deepEqual(rounds(streams, staging, room(100)), ["A,B", "C", "HUGE from 463001"]);
  });

  it("count only the messages that still exist, and begin no part after the last of them", () => {
    const purged = stream("S", 500, {}, SequenceRanges.from([[1, 200_000]]));
    assert.deepEqual(rounds([purged], direct, room(100)), ["S from 125001"]);
  });

  it("end at the moment that is drilled", () => {
    const at = (seconds: number): PlannedStream => {
      const large = stream("S", 500);
      return { ...large, state: { ...large.state, until: new Date(seconds * 1_000) } };
    };
    assert.deepEqual(rounds([at(50)], direct, room(100)), ["S"]);
    assert.deepEqual(rounds([at(199.5)], direct, room(100)), ["S from 125001"]);
  });

  it("give a part of a stream in memory less than a quarter of the limit", () => {
    const cache = stream("CACHE", 500, { storage: "memory" });
    assert.deepEqual(rounds([cache], direct, room(1, { memory: 1_000 * megabyte })), ["CACHE"]);
    assert.deepEqual(rounds([cache], direct, room(1, { memory: 400 * megabyte })), ["CACHE from 421001"]);
  });

  it("do not begin if not even the newest segment fits", () => {
    assert.deepEqual(rounds([stream("S", 9)], direct, room(1.5)), ["S from 8001"]);
    assert.throws(() => rounds([stream("S", 9)], direct, room(1)), /newest messages of APP\/S requires up to 1.29 MiB/);
  });

  it("do not exist for a site, which needs room for all streams and two archives", () => {
    const site = [stream("A", 100), stream("B", 100)];
    assert.equal(Math.round(planSiteDrill(site, () => 1, staging, room(500)).bytes / megabyte), 420);
    assert.throws(() => planSiteDrill(site, () => 1, direct, room(200)), { hint: /Omit --all-accounts/ });
  });
});

it("estimates the time of a whole stream by its bytes or its messages, whichever gives more", () => {
  const part = (messages: number, bytes: number) => ({ firstSequence: 1, lastSequence: 1, messages, bytes });
  assert.equal(partialDrill(part(10, 100), part(10, 900), 2).estimatedSeconds, 20);
  assert.equal(partialDrill(part(10, 100), part(40, 100), 2).estimatedSeconds, 10);
});
