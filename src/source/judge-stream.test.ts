import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { StreamInfo } from "../jetstream/api-types.ts";
import { expectEnds, judgeStream, type StreamEnds, type Verdict } from "./judge-stream.ts";

const at = (seconds: number): string => new Date(seconds * 1_000).toISOString();

/** `times`: when each message of the live stream was stored, in seconds, by its sequence. */
function judge(times: Record<number, number>, ends: StreamEnds, lastSequence?: number): Promise<Verdict> {
  const sequences = Object.keys(times).map(Number);
  const last = lastSequence ?? sequences.at(-1) ?? 0;
  const state = { messages: sequences.length, first_seq: sequences[0] ?? last + 1, last_seq: last };
  const timeOf = async (sequence: number): Promise<number | undefined> =>
    times[sequence] === undefined ? undefined : times[sequence] * 1_000;
  return judgeStream({ info: { created: at(500), state } as StreamInfo, timeOf }, expectEnds(ends));
}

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
  });
});
