import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { parseHistory } from "../../../test/support/model-history.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import type { History } from "../../source/merge/history.ts";
import { applyMerge, findMerge, type Merge } from "../../source/merge/merge-histories.ts";
import { Shifts } from "../../source/merge/shifts.ts";
import { MergeCheck } from "./merge-check.ts";

// A rollback to message 2 has lost 3 and 4, and given their sequences to 11 and 12.
const backup = parseHistory(1, "1:1 2:2 3:3 4:4");
const live = parseHistory(1, "1:1 2:2 3:11 4:12");

const checkOf = (config: StreamConfig = { name: "S" }, backups = [backup]): MergeCheck =>
  new MergeCheck({ backups, config, planned: live, skewMs: 0 });
const run = (check: MergeCheck, merge: Merge, stream: History, merged = stream) =>
  check.require({}, { merged: applyMerge(merge, merged), live: [stream] });

describe("MG-64: the comparison stops a matcher", () => {
  it("that leaves out a live message", async () => {
    const merged = { ...live, sequences: live.sequences.upTo(3) };
    await assert.rejects(run(checkOf(), await findMerge(backup, live), live, merged), /would drop 1 live message$/);
  });

  it("that overlooks a twin", async () => {
    const merge = await findMerge(backup, live);
    const alignment = { ...merge.alignment, newer: new Shifts().with(2, 3) };
    const planted = { ...merge, alignment, returning: SequenceRanges.from([[2, 4]]) };
    await assert.rejects(run(checkOf(), planted, live), /would store 1 message twice$/);
  });

  it("that takes a sequence for a message, also in a queue or a full stream", async () => {
    const merge = await findMerge(backup, live);
    const planted = {
      ...merge,
      alignment: { ...merge.alignment, newer: new Shifts() },
      returning: new SequenceRanges(),
    };
    for (const settings of [{}, { retention: "workqueue" }, { max_msgs: 4 }] as const)
      await assert.rejects(
        run(checkOf({ name: "S", ...settings }), planted, live),
        /would leave out 2 backed-up messages$/,
      );
  });
});

describe("a second comparison", () => {
  async function compareTwice(
    later: string,
    config?: StreamConfig,
  ): Promise<{ messages: number; backupReads: number }> {
    let backupReads = 0;
    const read: History["source"]["read"] = (take, options) => {
      backupReads++;
      return backup.source.read(take, options);
    };
    const check = checkOf(config, [{ ...backup, source: { ...backup.source, read } }]);
    const merge = await findMerge(backup, live);
    await run(check, merge, live);
    backupReads = 0;
    return { messages: (await run(check, merge, parseHistory(1, later))).messages, backupReads };
  }

  it("reads only the messages that have arrived since the first", async () => {
    assert.deepEqual(await compareTwice("1:1 2:2 3:11 4:12 5:1000"), { messages: 7, backupReads: 0 });
    const queue = { name: "S", retention: "workqueue" } as const;
    assert.deepEqual(await compareTwice("2:2 4:12 5:1000", queue), { messages: 5, backupReads: 0 });
  });

  it("notices a lost message that has arrived meanwhile, and a second purge", async () => {
    await assert.rejects(compareTwice("1:1 2:2 3:11 4:12 5:3"), /store 1 message twice/);
    await assert.rejects(compareTwice("3:11 4:12"), /leave out 2 backed-up messages/);
  });
});
