import assert from "node:assert/strict";
import { describe, it } from "node:test";
import * as fc from "fast-check";
import { historyOf, type Modelled, messagesIn, outlineOf, parseHistory } from "../../../test/support/model-history.ts";
import { countMessages } from "../compare/count-messages.ts";
import { type FollowOptions, followOrigin } from "./follow-origin.ts";
import type { History } from "./history.ts";
import { applyMerge, findMerge } from "./merge-histories.ts";

describe("MG-17: a mirror whose origin was renumbered", () => {
  // The origin had messages 11 to 15, was recreated, and got 21 to 23. Its merge has moved those to sequences 6 to 8.
  const merged = "1:11 2:12 3:13 4:14 5:15 6:21 7:22 8:23";
  const backup = parseHistory(1, "1:11 2:12 3:13 4:14 5:15");
  const follow = async (mirror: string, origin: string, options: Partial<FollowOptions> = {}): Promise<string> => {
    const given = parseHistory(20, mirror);
    const followed = await followOrigin(given, { origin: parseHistory(20, origin), earlier: [backup], ...options });
    if (!followed) return "refused";
    return followed.history === given ? "unchanged" : await outlineOf(followed.history);
  };

  it("gets the origin's sequences and each message once, however far it has copied since", async () => {
    assert.equal(await follow("1:21 2:22 3:23", merged), "6:21 7:22 8:23");
    assert.equal(await follow("1:21 2:22 3:23 4:14", merged), "4:14 6:21 7:22 8:23");
    assert.equal(await follow("1:21 2:22 3:23 4:14 5:15 6:21 7:22", merged), "4:14 5:15 6:21 7:22 8:23");
  });

  it("loses the second copy if the origin and an earlier history both have the message", async () => {
    const earlier = [backup, parseHistory(20, "6:21 7:22")];
    assert.equal(await follow("1:21 2:22 6:21 7:22", merged, { earlier }), "6:21 7:22");
  });

  it("keeps the messages that the origin no longer has", async () => {
    assert.equal(await follow("1:21 2:22 3:23", "8:23"), "6:21 7:22 8:23");
    assert.equal(await follow("1:21 2:22 3:23", "9:24"), "6:21 7:22 8:23");
    assert.equal(await follow("1:21 2:22 3:23 4:14 6:21 7:22 8:23", "9:24"), "4:14 6:21 7:22 8:23");
    assert.equal(await follow("1:21 2:22 3:23 6:31 7:32", "11:31 12:32"), "6:21 7:22 8:23 11:31 12:32");
    assert.equal(
      await follow("1:21 2:22 3:23 6:31 7:32", "6:21 7:22 8:23 9:40 12:41"),
      "6:21 7:22 8:23 9:40 10:31 11:32",
    );
  });

  it("gets the origin's messages that its new end skips, within its filter", async () => {
    assert.equal(await follow("1:11 2:12 3:23", merged), "1:11 2:12 6:21 7:22 8:23");
    assert.equal(await follow("1:11 3:23", merged, { subjects: ["s.1"] }), "1:11 6:21 8:23");
  });

  it("follows an origin that has gone on since it was read", async () => {
    assert.equal(await follow("1:21 2:22 3:23 4:24", merged, { originEnd: 9 }), "6:21 7:22 8:23 9:24");
  });

  it("is compared without subjects if it changes them, and refused if it would skip a message", async () => {
    assert.equal(await follow("1:21 2:22 3:23", merged, { changesSubjects: true }), "6:21 7:22 8:23");
    assert.equal(await follow("1:11 2:12 3:23", merged, { changesSubjects: true }), "refused");
  });

  it("stays as it is if it is intact, or has outlived an origin that has no room for it", async () => {
    assert.equal(await follow(merged, merged), "unchanged");
    assert.equal(await follow(merged, "8:23"), "unchanged");
    assert.equal(await follow("3:13 4:14 5:15 6:16", "1:21 2:22 3:23"), "unchanged");
  });

  it("is refused if two of its messages need one sequence", async () => {
    assert.equal(await follow("1:21 2:22 3:23 6:31 7:32", merged), "refused");
  });

  it("passes the comparison only if the plan names the second copies, and one copy stays", async () => {
    const live = parseHistory(20, "1:21 2:22 6:21 7:22");
    const dropped = async (result: string, secondCopies: number): Promise<number> => {
      const options = { live: [live], backups: [], config: { name: "S" }, now: 0, secondCopies };
      return (await countMessages(parseHistory(20, result), options)).dropped;
    };
    assert.deepEqual(
      [await dropped("6:21 7:22", 2), await dropped("6:21 7:22", 1), await dropped("6:21", 4)],
      [0, 1, 2],
    );
  });

  it("loses no message, and its consumer skips none and repeats at most what the plan says", async () => {
    const cases = fc.record({
      old: fc.integer({ min: 1, max: 5 }),
      fresh: fc.integer({ min: 2, max: 7 }),
      hasOutlived: fc.boolean(),
      copiedSince: fc.nat(9),
      expired: fc.nat(12),
      floor: fc.nat(14),
      config: fc.constantFrom({}, { max_deliver: 1 }),
    });
    const numbered = (count: number, id: number, after = 0): Modelled[] =>
      Array.from({ length: count }, (_, at) => ({ sequence: after + at + 1, id: id + at }));
    const property = fc.property(cases, async ({ old, fresh, hasOutlived, copiedSince, expired, floor, config }) => {
      const streamOf = (created: number, messages: Modelled[], acked: number, last?: number): History =>
        historyOf({ created, messages, last: last ?? messages.at(-1)?.sequence ?? 0, floor: acked, config });
      const all = [...numbered(old, 11), ...numbered(fresh, 21, Math.max(old, fresh))];
      const stale = hasOutlived ? [...numbered(old, 11), ...numbered(fresh, 21).slice(old)] : numbered(fresh, 21);
      const messages = [...stale, ...all.filter(({ sequence }) => sequence > stale.length).slice(0, copiedSince)];
      const acked = Math.min(floor, messages.at(-1)?.sequence ?? 0);
      const originMessages = all.slice(expired);
      const origin = streamOf(20, originMessages, 0, all.at(-1)?.sequence);
      const older = streamOf(1, numbered(old, 11), 0);
      const followed = await followOrigin(streamOf(hasOutlived ? 1 : 20, messages, acked), {
        origin,
        earlier: [older],
      });
      const { history } = followed ?? assert.fail("refused");
      const merge = await findMerge(older, history);
      assert.equal(merge.alignment.newer.last + merge.alignment.older.last, 0);
      const result = applyMerge(merge, history);

      const stored = await messagesIn(result);
      const final = [...stored, ...originMessages.filter(({ sequence }) => sequence > result.lastSequence)];
      const ids = new Set([...numbered(old, 11), ...messages, ...originMessages].map(({ id }) => id));
      assert.deepEqual(new Set(final.map(({ id }) => id)), ids);
      const changed = history.past ? originMessages : [];
      for (const { id } of changed) assert.equal(final.filter((one) => one.id === id).length, 1);
      assert.ok(result.lastSequence <= origin.lastSequence);

      const { delivered, pending } = result.consumers[0]?.state ?? assert.fail();
      const upcoming = final.filter(({ sequence }) => sequence > delivered.stream || pending.stream.includes(sequence));
      const finished = new Set(messages.filter(({ sequence }) => sequence <= acked).map(({ id }) => id));
      assert.deepEqual(finished.union(new Set(upcoming.map(({ id }) => id))), ids);
      const repeats = upcoming.filter(({ id }) => finished.has(id)).length;
      assert.ok(history.past === undefined || repeats <= (result.outcomes[0]?.twice ?? 0));
    });
    await fc.assert(property, { seed: 17, numRuns: process.env.RELIGHT_LONG ? 3_000 : 150 });
  });
});
