import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { entryBatch } from "../../test/support/entry-batch.ts";
import { sketchStream } from "../../test/support/sketch-server.ts";
import { RelightError } from "../errors.ts";
import { SequenceRanges } from "../formats/sequence-ranges.ts";
import type { StreamInfo } from "../jetstream/api-types.ts";
import type { JetStreamApi } from "../jetstream/jetstream-api.ts";
import type { BackupDescription, BackupSource } from "./backup-source.ts";
import {
  askedOn,
  type ExpectedStream,
  evaluateStream,
  expectBackup,
  expectEnds,
  type JudgedStream,
  type RestoredBackup,
  type StreamEnds,
  type Verdict,
} from "./evaluate-stream.ts";

const at = (seconds: number): string => new Date(seconds * 1_000).toISOString();

/** When each message of a stream was stored, in seconds, by its sequence. */
type Times = Record<number, number>;

function liveStream(times: Times, lastSequence?: number): JudgedStream {
  const sequences = Object.keys(times).map(Number);
  const last = lastSequence ?? sequences.at(-1) ?? 0;
  const state = { messages: sequences.length, first_seq: sequences[0] ?? last + 1, last_seq: last };
  const timeOf = async (sequence: number): Promise<number | undefined> =>
    times[sequence] === undefined ? undefined : times[sequence] * 1_000;
  return { info: { created: at(500), state } as StreamInfo, timeOf };
}

const judge = (times: Times, ends: StreamEnds, lastSequence?: number): Promise<Verdict> =>
  evaluateStream(liveStream(times, lastSequence), expectEnds(ends));

describe("the judge of a restored stream", () => {
  const noted = { lastSequence: 3, first: { sequence: 1, time: at(10) }, last: { sequence: 3, time: at(30) } };

  it("goes by the last message, whatever came after it and whenever the stream was created", async () => {
    assert.equal(await judge({ 1: 10, 2: 20, 3: 30 }, noted), "back");
    assert.equal(await judge({ 3: 30, 4: 900 }, noted), "back");
    assert.equal(await judge({ 1: 901, 2: 902, 3: 903 }, { ...noted, created: [at(500)] }), "other");
  });

  it("RN-4: sees a transfer that broke off, also if publishers have made the stream long enough", async () => {
    assert.equal(await judge({ 1: 10, 2: 20 }, noted), "partial");
    assert.equal(await judge({ 1: 10, 2: 901, 3: 902, 4: 903 }, noted), "partial");
    assert.equal(await judge({}, noted), "other");
  });

  it("goes by the creation time only where no message can tell", async () => {
    assert.equal(await judge({ 4: 900 }, noted), "unproven");
    assert.equal(await judge({ 2: 20 }, noted, 3), "unproven");
    assert.equal(await judge({ 4: 900 }, { ...noted, created: [at(500)] }), "back");
    assert.equal(await judge({}, { ...noted, created: [at(500)] }, 2), "other");
    assert.equal(await judge({}, { lastSequence: 3, isEmpty: true }, 3), "back");
  });

  it("takes a message from before the restore for proof, if the times of the backup were not noted", async () => {
    const begun = { lastSequence: 3, last: { sequence: 3, time: null }, storedBy: at(100) };
    assert.equal(await judge({ 1: 10, 2: 20, 3: 30 }, begun), "back");
    assert.equal(await judge({ 1: 10, 2: 901, 3: 902 }, begun), "partial");
    assert.equal(await judge({ 1: 901, 2: 902, 3: 903 }, begun), "other");
    assert.equal(await judge({ 3: 100 }, begun), "back");
    assert.equal(await judge({ 3: 100.001 }, begun), "other");
  });

  it("goes by one end if the other is gone, and then lets no creation time overrule it", async () => {
    const sameCreation = { ...noted, created: [at(500)] };
    assert.equal(await judge({ 1: 10, 4: 900 }, noted), "back");
    assert.equal(await judge({ 1: 901, 4: 904 }, sameCreation), "other");
    assert.equal(await judge({ 2: 902, 3: 903 }, sameCreation), "other");
    assert.equal(await judge({ 3: 29 }, sameCreation), "other");
  });

  it("needs only one noted end", async () => {
    const { first, last } = noted;
    assert.equal(await judge({ 1: 10, 3: 30 }, { lastSequence: 3, first }), "back");
    assert.equal(await judge({ 1: 10, 3: 30 }, { lastSequence: 3, last }), "back");
    assert.equal(await judge({ 1: 10 }, { lastSequence: 1, first, last: { sequence: 1, time: null } }), "back");
  });

  it("asks the server for no message that cannot tell", async () => {
    const askedOf = async (times: Times, ends: StreamEnds, lastSequence?: number): Promise<number[]> => {
      const { info, timeOf } = liveStream(times, lastSequence);
      const asked: number[] = [];
      const ask: typeof timeOf = (sequence) => {
        asked.push(sequence);
        return timeOf(sequence);
      };
      await evaluateStream({ info, timeOf: ask }, expectEnds(ends));
      return asked;
    };
    const anyTells = { ...noted, storedBy: at(100) };
    assert.deepEqual(await askedOf({ 1: 10, 2: 20, 3: 30 }, anyTells), [3]);
    assert.deepEqual(await askedOf({ 1: 10, 2: 20 }, anyTells), [1]);
    assert.deepEqual(await askedOf({ 4: 900 }, anyTells), []);
    assert.deepEqual(await askedOf({}, anyTells, 2), []);
    assert.deepEqual(await askedOf({ 2: 20 }, noted), []);
  });
});

describe("a stream that is judged by its backup", () => {
  function expected(times: Times, given: Partial<RestoredBackup> = {}, created?: string): Promise<ExpectedStream> {
    const messages = Object.entries(times).map(([sequence, seconds]) => ({
      name: "s",
      sequence: Number(sequence),
      // Servers count nanoseconds, of which an answer keeps the milliseconds.
      time: BigInt(seconds) * 1_000_000_000n + 999_999n,
    }));
    const live = SequenceRanges.from(messages.map(({ sequence }) => [sequence, sequence]));
    const source = {
      describe: async () => ({ created, live, facts: { streamLastSequence: 6 } }) as BackupDescription,
      consumers: async () => [],
      async *read(take, { kernels }) {
        take(entryBatch(messages, kernels));
        yield;
        return {} as never;
      },
    } satisfies Partial<BackupSource>;
    const restored = { lastSequence: 6, created: [], mayHaveNewTimes: false, ...given };
    return expectBackup({}, source as unknown as BackupSource, restored);
  }
  const backup = { 1: 10, 2: 20, 5: 50 };

  it("is compared by the last message that both should have", async () => {
    for (const [live, verdict] of [
      [liveStream(backup, 6), "back"],
      [liveStream({ 2: 20 }, 6), "back"],
      [liveStream(backup), "partial"],
      [liveStream({ 1: 10, 2: 20, 5: 905, 6: 906 }), "partial"],
      [liveStream({ 1: 901, 5: 905, 6: 906 }), "other"],
      [liveStream({ 4: 50 }, 6), "other"],
      [liveStream({ 6: 906 }), "other"],
      [liveStream({ 7: 907 }), "unproven"],
    ] as const) {
      assert.equal(await evaluateStream(live, await expected(backup)), verdict, JSON.stringify(live.info.state));
    }
  });

  it("is not another one because of its times, if its messages were published again", async () => {
    const republished = await expected(backup, { mayHaveNewTimes: true });
    assert.equal(await evaluateStream(liveStream({ 1: 901, 5: 905 }, 6), republished), "unproven");
    assert.equal(await evaluateStream(liveStream(backup, 6), republished), "back");
  });

  it("is back without a message if the backup has none, or it has the backup's or a restore's creation time", async () => {
    for (const [one, verdict] of [
      [expected({}), "back"],
      [expected(backup, {}, at(500)), "back"],
      [expected(backup, { created: [at(500)] }), "back"],
      [expected(backup, { created: [at(500)] }, at(1)), "back"],
      [expected(backup, { created: [at(400)] }, at(1)), "unproven"],
    ] as const) {
      assert.equal(await evaluateStream(liveStream({}, 6), await one), verdict);
    }
  });
});

describe("the time of a message on the server", () => {
  const state = { messages: 3, first_seq: 1, first_ts: at(10), last_seq: 3, last_ts: at(30) };
  const answering = (request: (subject: string, query: { seq: number }) => Promise<unknown>): JetStreamApi =>
    ({ prefix: "$JS.API", connection: {}, request, isMetaOutage: () => false }) as unknown as JetStreamApi;

  it("is what the leader answers", async () => {
    const api = answering(async (_, { seq }) => (seq === 2 ? { message: { seq, time: at(20) } } : {}));
    const { timeOf } = askedOn(api, sketchStream(state));
    assert.deepEqual([await timeOf(2), await timeOf(3)], [20_000, undefined]);
  });

  it("is known only for the two ends if messages may be too large for the link", async () => {
    const large = sketchStream({ ...state, bytes: 1e9 }, { retention: "workqueue" });
    const { timeOf } = askedOn(
      answering(async () => assert.fail("a message was requested")),
      large,
    );
    assert.deepEqual([await timeOf(1), await timeOf(3)], [10_000, 30_000]);
    await assert.rejects(timeOf(2), { code: "SNAPSHOT_UNSUPPORTED" });
  });

  it("is not guessed if the server does not answer", async () => {
    const api = answering(() => Promise.reject(new RelightError("TIMEOUT", "no answer")));
    await assert.rejects(askedOn(api, sketchStream(state)).timeOf(1), { code: "TIMEOUT" });
  });
});
