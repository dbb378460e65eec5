import assert from "node:assert/strict";
import { it } from "node:test";
import * as fc from "fast-check";
import { historyOf, type Modelled, type Moment, messagesIn } from "../../../test/support/model-history.ts";
import { countMessages } from "../compare/count-messages.ts";
import type { History } from "./history.ts";
import { findMerge, mergeHistories } from "./merge-histories.ts";

const isLong = Boolean(process.env.RELIGHT_LONG);
const ids = (messages: readonly Modelled[]): number[] => messages.map(({ id }) => id);

/** Merges, and checks the three rules against plain arrays. Returns the merged stream. */
async function mergeAndCheck(backups: readonly Moment[], live: Moment, chunkSize: number): Promise<Moment> {
  const inputs = [...backups, live];
  const histories = inputs.map(historyOf) as [History, ...History[]];
  const merged = await mergeHistories(histories, { chunkSize });
  const messages = await messagesIn(merged);
  const liveIds = ids(live.messages);
  assert.deepEqual(ids(messages).sort(), [...new Set(ids(inputs.flatMap((input) => input.messages)))].sort());
  assert.deepEqual(
    ids(messages).filter((id) => liveIds.includes(id)),
    liveIds,
  );
  assert.deepEqual(
    messages.map(({ sequence }) => sequence),
    [...merged.sequences].flatMap(([first, last]) => Array.from({ length: last - first + 1 }, (_, at) => first + at)),
  );
  assert.ok(merged.lastSequence >= Math.max(merged.sequences.last, live.last));

  const rules = { config: { name: "S" }, now: 0, backups: histories.slice(0, -1), live: histories.slice(-1) };
  const { dropped, doubled, absent } = await countMessages(merged, rules);
  assert.deepEqual([dropped, doubled, absent.missing.messages], [0, 0, 0]);
  for (const backup of histories) assert.equal((await findMerge(backup, merged, { chunkSize })).returning.count, 0);
  return { ...live, messages, last: merged.lastSequence };
}

const loss = fc.record({
  published: fc.tuple(fc.integer({ min: 1, max: 4 }), fc.integer({ min: 1, max: 4 }), fc.nat(3)),
  kind: fc.constantFrom("purge", "purge-subject", "recreate", "roll-back", "old-disk"),
  pick: fc.nat(11),
  /** Workers finish so many messages before the backup. A rollback revives them. */
  finished: fc.constantFrom(0, 0, 1, 3),
  recovery: fc.constantFrom("wait", "wait", "undo", "append"),
});

it("MG-01, MG-03: after any losses, undone in any order, a stream has each message once and keeps its order", async () => {
  const orders = fc.constantFrom("together", "newest-first", "oldest-first");
  const losses = fc.array(loss, { minLength: 1, maxLength: 5 });
  const property = fc.asyncProperty(losses, orders, fc.integer({ min: 1, max: 40 }), async (all, order, chunkSize) => {
    let clock = 0;
    let live: Moment = { created: 1, messages: [], last: 0, floor: 0 };
    let open: Moment[] = [];
    const disks: Moment[] = [];
    const store = (added: readonly Omit<Modelled, "sequence">[]): void => {
      const messages = added.map((message, at) => ({ ...message, sequence: live.last + at + 1 }));
      live = { ...live, messages: [...live.messages, ...messages], last: live.last + added.length };
    };
    const publish = (count: number): void => store(Array.from({ length: count }, () => ({ id: ++clock })));
    const undo = async (backups: readonly Moment[]): Promise<void> => {
      open = open.filter((backup) => !backups.includes(backup));
      live = await mergeAndCheck(backups, live, chunkSize);
    };
    for (const { published, kind, pick, finished, recovery } of all) {
      publish(published[0]);
      disks.push(live);
      publish(published[1]);
      live = { ...live, messages: live.messages.slice(finished) };
      open.push(live);
      if (kind === "purge") live = { ...live, messages: [] };
      if (kind === "purge-subject") live = { ...live, messages: live.messages.filter(({ id }) => id % 2) };
      if (kind === "recreate") live = { created: 1_000 + clock, messages: [], last: 0, floor: 0 };
      if (kind === "roll-back") live = disks.at(-1) as Moment;
      if (kind === "old-disk") live = disks[pick % disks.length] as Moment;
      publish(published[2]);
      const chosen = open[pick % open.length] as Moment;
      if (recovery === "undo") await undo([chosen]);
      const lacking = chosen.messages.filter(({ id }) => !ids(live.messages).includes(id));
      if (recovery === "append") store(lacking.map(({ id }) => ({ id, appendedAt: ++clock })));
    }
    while (open.length > 0)
      await undo(order === "together" ? open : [open.at(order === "newest-first" ? -1 : 0) as Moment]);
  });
  await fc.assert(property, { seed: 123, numRuns: isLong ? 3_000 : 120 });
});

it("MG-01, MG-03: histories with any order, gaps and times merge into their union", async () => {
  const numbers = Array.from({ length: 200 }, (_, at) => at + 1);
  const moment = fc.tuple(fc.constantFrom(8, 200), fc.boolean(), fc.nat(1)).chain(([size, isSorted, created]) =>
    fc
      .tuple(fc.shuffledSubarray(numbers.slice(0, size)), fc.subarray(numbers, { minLength: size }))
      .map(([picked, places]) => {
        const ordered = isSorted ? picked.toSorted((a, b) => a - b) : picked;
        const messages = ordered.map((id, at) => ({ id, sequence: places[at] as number }));
        return { created, messages, last: messages.at(-1)?.sequence ?? 0, floor: 0 };
      }),
  );
  const property = fc.asyncProperty(
    moment,
    moment,
    fc.integer({ min: 20, max: 300 }),
    async (backup, live, chunkSize) => {
      await mergeAndCheck([backup], live, chunkSize);
    },
  );
  await fc.assert(property, { seed: 123, numRuns: isLong ? 2_000 : 60 });
});
