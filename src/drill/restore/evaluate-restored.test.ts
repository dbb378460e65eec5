import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { sketchConsumer } from "../../../test/support/sketch-consumer.ts";
import { sketchStream } from "../../../test/support/sketch-server.ts";
import type { Outline } from "../../formats/compare-outlines.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { ConsumerInfo, StreamConfig } from "../../jetstream/api-types.ts";
import type { RestoredStream } from "./drilled-backup.ts";
import { comparedUpTo, evaluateRestored } from "./evaluate-restored.ts";
import type { PlannedStream } from "./planned-stream.ts";

function outlineOf(sequences: readonly number[], changed?: number): Outline {
  const runs = sequences.map((one) => ({ first: one, last: one, name: one === changed ? "changed" : `${one}` }));
  return { sequences: SequenceRanges.from(sequences.map((one) => [one, one])), runs };
}

interface Backup extends Partial<RestoredStream>, Pick<PlannedStream, "firstSequence"> {
  readonly config?: Partial<StreamConfig>;
  readonly consumers?: readonly ConsumerInfo[];
}

/** The backup has the messages 5 to 8 of a stream that had got to 9. */
function restoredOf({ config, consumers = [], firstSequence, ...fields }: Backup): RestoredStream {
  const outline = outlineOf([5, 6, 7, 8]);
  const record = {
    stream: "S",
    config: { name: "S", ...config },
    consumers,
    through: 9,
    state: { last_seq: 9 },
    live: outline.sequences,
  };
  const planned = { record, firstSequence } as unknown as PlannedStream;
  return { planned, outline, seconds: 1, mayDrop: 0, route: undefined, notes: [], ...fields };
}

interface Found {
  readonly sequences?: readonly number[];
  readonly changed?: number;
  readonly last?: number;
  readonly consumers?: readonly ConsumerInfo[];
  readonly silentConsumers?: readonly string[];
}

function judge(backup: Backup, found: Found = {}) {
  const { sequences = [5, 6, 7, 8], changed, last = 9, consumers = [], silentConsumers = [] } = found;
  const info = sketchStream({ first_seq: 1, last_seq: last });
  const outline = outlineOf(sequences, changed);
  return evaluateRestored(restoredOf(backup), { name: "S", info, outline, consumers, silentConsumers });
}

/** A number: it passes with so many notes. */
function assertVerdicts(cases: Record<string, readonly [Backup, Found, number | "fails"]>): void {
  for (const [name, [backup, found, verdict]] of Object.entries(cases)) {
    const { differences, notes } = judge(backup, found);
    assert.equal(differences.length > 0 ? "fails" : notes.length, verdict, name);
  }
}

const mirror = { mirror: { name: "O" } };

describe("the messages of a drilled stream", () => {
  it("have to be those of the backup", () => {
    assertVerdicts({
      equal: [{}, {}, 0],
      missing: [{}, { sequences: [5, 6, 7] }, "fails"],
      unexpected: [{}, { sequences: [5, 6, 7, 8, 9] }, "fails"],
      "as many, but others": [{}, { sequences: [5, 6, 7, 9] }, "fails"],
      changed: [{}, { changed: 6 }, "fails"],
    });
  });

  it("may lack as many as every consumer had acknowledged", () => {
    const queue = { mayDrop: 2 };
    assertVerdicts({
      none: [queue, {}, 0],
      "none, and one is changed": [queue, { changed: 6 }, "fails"],
      two: [queue, { sequences: [7, 8] }, 1],
      three: [queue, { sequences: [8] }, "fails"],
      "one, beside an unexpected one": [queue, { sequences: [6, 7, 8, 9] }, "fails"],
    });
  });

  it("may have made room only in a stream with limits that has got newer ones", () => {
    const rolled = { sequences: [7, 8], last: 10 };
    for (const limit of [{ max_msgs: 1 }, { max_bytes: 1 }, { max_msgs_per_subject: 1 }, { allow_rollup_hdrs: true }]) {
      const copy = { config: { ...mirror, ...limit } };
      assertVerdicts({
        "it went on": [copy, rolled, 2],
        "it went on, and lost none": [copy, { last: 10 }, 1],
        "it went on, and one is changed": [copy, { last: 10, changed: 6 }, "fails"],
        "it went on, and one is unexpected": [copy, { ...rolled, sequences: [4, 7, 8] }, "fails"],
        "it ends where the original did": [copy, { ...rolled, last: 9 }, "fails"],
        "nothing can reach it in a drill": [{ config: limit }, rolled, "fails"],
      });
    }
    assertVerdicts({
      "no limits": [{ config: mirror }, rolled, "fails"],
      "limits that are off": [{ config: { ...mirror, max_msgs: -1, max_bytes: 0 } }, rolled, "fails"],
    });
  });

  it("are read only to the backup's last one, if the drill itself may add more", () => {
    const upTo = (config: Partial<StreamConfig>): number | undefined => comparedUpTo(restoredOf({ config }));
    const growing = [
      mirror,
      { sources: [{ name: "O" }] },
      { subjects: ["a", "$JS.EVENT.*"] },
      { subjects: ["$SYS.a"] },
    ];
    assert.deepEqual(growing.map(upTo), [8, 8, 8, 8]);
    assert.deepEqual([{}, { subjects: ["a.>"] }].map(upTo), [undefined, undefined]);
  });
});

describe("the consumers of a drilled stream", () => {
  const at = (position: number, name = "ship"): ConsumerInfo => sketchConsumer({ name, position });
  const waiting = { ...at(6), delivered: { consumer_seq: 8, stream_seq: 8 }, num_ack_pending: 2 };

  it("have to be where they were", () => {
    const backup = { consumers: [at(6)] };
    assertVerdicts({
      equal: [backup, { consumers: [at(6)] }, 0],
      behind: [backup, { consumers: [at(5)] }, "fails"],
      ahead: [backup, { consumers: [at(7)] }, "fails"],
      missing: [backup, {}, "fails"],
      silent: [backup, { silentConsumers: ["ship"] }, "fails"],
      added: [backup, { consumers: [at(6), at(6, "new")] }, "fails"],
      "at its floor": [{ consumers: [waiting] }, { consumers: [at(6)] }, 1],
      "moved back to the end of the stream": [{ consumers: [at(12)] }, { consumers: [at(9)] }, 0],
      "missing, although the messages are explained": [{ ...backup, mayDrop: 1 }, { sequences: [6, 7, 8] }, "fails"],
    });
  });

  it("are not compared if they end with their client or the server", () => {
    for (const config of [{ durable_name: undefined }, { mem_storage: true }]) {
      const consumers = [sketchConsumer({ name: "passing", position: 6, config })];
      assertVerdicts({ gone: [{ consumers }, {}, 1], added: [{}, { consumers }, 0] });
    }
  });

  it("only have to exist if they are before the restored part", () => {
    const part = (...consumers: ConsumerInfo[]): Backup => ({ firstSequence: 5, consumers });
    assertVerdicts({
      before: [part(at(3)), { consumers: [at(7)] }, 1],
      "before, and missing": [part(at(3)), {}, "fails"],
      "at its start": [part(at(4)), { consumers: [at(7)] }, "fails"],
      "beside one that is before": [part(at(3), at(6, "b")), { consumers: [at(4), at(7, "b")] }, "fails"],
      "a whole restore": [{ consumers: [at(0)] }, { consumers: [at(7)] }, "fails"],
    });
    assert.match(judge(part(at(3)), { consumers: [at(7)] }).notes.join(), /ship/);
  });

  it("only have to exist if they were created again", () => {
    const backup: Backup = { route: "by-message", consumers: [at(6)] };
    assertVerdicts({
      elsewhere: [backup, { consumers: [at(2), at(0, "new")] }, 0],
      missing: [backup, {}, "fails"],
      "with unacknowledged messages": [{ ...backup, consumers: [waiting] }, { consumers: [at(2)] }, 1],
    });
  });
});

it("the result of a drilled stream counts what was compared, and keeps what the restore has found", () => {
  const consumers = [sketchConsumer({ position: 6 }), sketchConsumer({ position: 6, config: { mem_storage: true } })];
  const backup = { consumers, mayDrop: 1, differences: ["damaged"], notes: ["lifted"] };
  const { notes, ...result } = judge(backup, { sequences: [6, 7, 8], consumers });
  assert.deepEqual(result, { stream: "S", messages: 3, consumers: 1, differences: ["damaged"] });
  assert.deepEqual([notes[0], notes.length], ["lifted", 3]);
});
