import assert from "node:assert/strict";
import { it } from "node:test";
import * as fc from "fast-check";
import { historyOf, type Modelled, parseHistory } from "../../../test/support/model-history.ts";
import type { History } from "../merge/history.ts";
import { type CountOptions, countMessages } from "./count-messages.ts";
import { diffMessages } from "./diff-messages.ts";

const streamOf = (messages: readonly Omit<Modelled, "sequence">[]): History =>
  historyOf({
    created: 1,
    messages: messages.map((one, at) => ({ ...one, sequence: at + 1 })),
    last: messages.length,
    floor: 0,
  });
const ofIds = (ids: readonly number[]): History => streamOf(ids.map((id) => ({ id })));

it("the difference of multisets equals that of plain arrays", async () => {
  const ids = fc.array(fc.integer({ min: 1, max: 12 }), { maxLength: 20 });
  const property = fc.asyncProperty(ids, fc.array(ids, { maxLength: 3 }), async (result, inputs) => {
    const diff = await diffMessages(ofIds(result), inputs.map(ofIds), { maxInMemory: 16 });
    let [absent, doubled] = [0, 0];
    for (let id = 1; id <= 12; id++) {
      const count = (list: readonly number[]): number => list.filter((one) => one === id).length;
      const most = Math.max(0, ...inputs.map(count));
      absent += Math.max(0, most - count(result));
      doubled += Math.max(0, count(result) - Math.max(1, most));
    }
    assert.deepEqual(
      [diff.inputs.reduce((sum, input) => sum + input.absent.count, 0), diff.doubled],
      [absent, doubled],
    );
  });
  await fc.assert(property, { seed: 123, numRuns: 100 });
});

it("identities that were spilled to disk give the same difference", async () => {
  const all = Array.from({ length: 30_000 }, (_, at) => 3 * at + 1);
  const result = [...all.toSpliced(20_000, 2).reverse(), 4];
  const { inputs, doubled } = await diffMessages(ofIds(result), [ofIds(all)], { maxInMemory: 50_000 });
  assert.deepEqual([[...(inputs[0]?.absent ?? [])], doubled], [[[20_001, 20_002]], 1]);
});

it("an appended copy is its original, and equal content at another time is not", async () => {
  const backup = ofIds([1, 2]);
  const { inputs, doubled } = await diffMessages(streamOf([{ id: 1 }, { id: 1, appendedAt: 9 }, { id: 2, time: 8 }]), [
    backup,
  ]);
  assert.deepEqual([[...(inputs[0]?.absent ?? [])], doubled], [[[2, 2]], 1]);
});

async function reasonsOf(options: Partial<CountOptions>): Promise<Record<string, string>> {
  // The consumer reads the even ids, and has finished up to sequence 2.
  const messages = [1, 2, 3, 4, 5, 6].map((id) => ({ id, sequence: id, time: id * 1e6 }));
  const backup = historyOf({ created: 1, messages, last: 6, floor: 2 });
  const earlier = historyOf({ created: 1, messages: messages.slice(0, 4), last: 4, floor: 0 });
  const { absent } = await countMessages(parseHistory(1, ""), {
    backups: [earlier, backup],
    config: { name: "S" },
    now: 6,
    ...options,
  });
  const found = Object.entries(absent).filter(([, { messages }]) => messages > 0);
  return Object.fromEntries(found.map(([reason, { messages, unprocessed }]) => [reason, `${messages}/${unprocessed}`]));
}

it("each absent message counts once, under a reason that the message or the settings show", async () => {
  assert.deepEqual(await reasonsOf({}), { missing: "6/2" });
  assert.deepEqual(await reasonsOf({ config: { name: "S", max_age: 2e6 } }), { expired: "4/1", missing: "2/1" });
  assert.deepEqual(await reasonsOf({ select: { subjects: ["s.0"] } }), { excluded: "3/0", missing: "3/2" });
  const claims = { limit: 2, finished: 3, superseded: 6, copied: 6 };
  assert.deepEqual(await reasonsOf({ claims }), { missing: "6/2" });
  const fullQueue = { name: "S", max_msgs: 1, retention: "workqueue" } as const;
  // In a work queue, the jobs that no consumer covers are waiting too.
  assert.deepEqual(await reasonsOf({ claims, config: fullQueue }), { limit: "2/1", finished: "3/3", missing: "1/1" });
});
