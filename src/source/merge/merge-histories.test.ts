import assert from "node:assert/strict";
import { describe, it } from "node:test";
import * as fc from "fast-check";
import {
  historyOf,
  type Modelled,
  type Moment,
  messagesIn,
  outlineOf,
  parseHistory,
} from "../../../test/support/model-history.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { extendByMirrors } from "./extend-by-mirrors.ts";
import type { History } from "./history.ts";
import { applyMerge, findMerge, mergeHistories } from "./merge-histories.ts";

describe("a restored stream whose messages have new timestamps", () => {
  const streamOf = (created: number, ids: readonly number[]): History =>
    historyOf({ created, messages: ids.map((id, index) => ({ sequence: index + 1, id })), last: ids.length, floor: 0 });
  const backup = streamOf(1, [1, 2, 3, 4, 5]);
  const options = { isRestored: true, mayHaveNewTimes: true };

  it("gets the messages of an earlier loss, if it has none of them", async () => {
    const live = streamOf(2, [21, 22]);
    const merged = await messagesIn(applyMerge(await findMerge(backup, live, options), live));
    assert.deepEqual(
      merged.map(({ id }) => id),
      [1, 2, 3, 4, 5, 21, 22],
    );
  });

  it("is refused if it has one of them at another sequence", async () => {
    const live = streamOf(2, [21, 4, 22]);
    const republished: History = {
      ...live,
      source: {
        ...live.source,
        read: (take, readOptions) =>
          live.source.read((batch) => {
            for (let row = 0; row < batch.count; row++)
              batch.rows.timestamp[row] = 100n + BigInt(batch.rows.sequence[row] as number);
            take(batch);
          }, readOptions),
      },
    };
    await assert.rejects(findMerge(backup, republished, options), /changed their timestamps/);
    // After the undo of a later loss, the stream is no restore of this backup.
    const afterOtherMerge = { mayHaveNewTimes: true, hasOtherMerge: true };
    await assert.rejects(findMerge(backup, republished, afterOtherMerge), /changed their timestamps/);
  });
});

const steps = fc.array(
  fc.record({
    accident: fc.constantFrom("none", "purge", "purge-subject", "purge-old", "create-again", "go-back"),
    /** So many sequences are used and lost before the accident, without a backup. */
    unseen: fc.nat(2),
    published: fc.nat(9),
    acknowledged: fc.nat(9),
  }),
  { minLength: 2, maxLength: 4 },
);

const streamOf = (created: number, ids: readonly number[]): History =>
  historyOf({ created, messages: ids.map((id, at) => ({ sequence: at + 1, id })), last: ids.length, floor: 0 });

describe("merged histories", () => {
  for (const added of [[], [21], [21, 22, 23, 24, 25, 26]]) {
    it(`MG-01, MG-03: have each message once after an old disk has returned and got ${added.length} more`, async () => {
      const replacement = [11, 12, 13, 14, 15];
      for (const backedUp of [[], added.slice(0, 1), added]) {
        const backups = await mergeHistories([streamOf(1, replacement), streamOf(0, [1, 2, 3, ...backedUp])]);
        const live = streamOf(0, [1, 2, 3, ...added]);
        const expected = [...replacement, 1, 2, 3, ...added];
        const merged = await messagesIn(applyMerge(await findMerge(backups, live), live));
        assert.deepEqual(
          merged.map(({ id }) => id),
          expected,
        );
        assert.equal((await findMerge(backups, streamOf(0, expected))).returning.count, 0);
      }
    });
  }

  it("MG-11: take no message from a mirror that belongs to a later stream, which an undo has restored", async () => {
    const backup = streamOf(0, [1, 2]);
    // The second stream had 11 to 15, and the live one is the third.
    const live = streamOf(1, [11, 12, 13, 14, 15]);
    const mirror = { stream: "M", lastSequence: 5, open: async () => streamOf(0, [1, 2, 3, 14, 15]) };
    const { history } = await extendByMirrors(backup, live, [mirror], { staysWithin: false });
    const merged = await messagesIn(applyMerge(await findMerge(history, live), live));
    assert.deepEqual(
      merged.map(({ id }) => id),
      [1, 2, 3, 11, 12, 13, 14, 15],
    );
  });

  it("MG-11: take no message from a mirror that was written after a rollback, and after the next backup", async () => {
    const [backup, afterRollback] = [streamOf(0, [1, 2, 3, 4]), streamOf(0, [1, 2])];
    const takenFrom = async (mirrored: readonly number[]): Promise<number> => {
      const mirror = { stream: "M", lastSequence: mirrored.length, open: async () => streamOf(0, mirrored) };
      const options = { staysWithin: true, backedUpAt: 10n };
      return (await extendByMirrors(backup, afterRollback, [mirror], options)).history.sequences.count - 4;
    };
    assert.equal(await takenFrom([1, 2, 11, 12, 13, 14]), 0);
    assert.equal(await takenFrom([1, 2, 3, 4, 5, 14]), 1);
    assert.equal(await takenFrom([1, 2, 3, 4, 5, 6]), 2);
  });

  it("MG-11: take no message from a mirror that the backup has under an earlier sequence", async () => {
    const renumbered = streamOf(0, [0, 0, 0, 1, 2, 3, 4]);
    const mirror = { stream: "M", lastSequence: 7, open: async () => renumbered };
    const { history } = await extendByMirrors(streamOf(0, [1, 2, 3]), streamOf(9, []), [mirror], {
      staysWithin: false,
    });
    assert.deepEqual(
      (await messagesIn(history)).map(({ id }) => id),
      [1, 2, 3, 4],
    );
  });

  it("MG-11: take neither copy of a message that a mirror has twice", async () => {
    const live = parseHistory(0, "11:21 12:22");
    const mirror = { stream: "M", lastSequence: 8, open: async () => parseHistory(0, "3:3 4:21 5:22 7:21 8:22") };
    const { history } = await extendByMirrors(parseHistory(0, "1:1 2:2"), live, [mirror], { staysWithin: true });
    assert.deepEqual(
      (await messagesIn(history)).map(({ id }) => id),
      [1, 2, 3],
    );
  });

  it("MG-03, MG-04: have each message once and in its order, whatever happened between the backups", async () => {
    const property = fc.property(steps, fc.boolean(), async (all, keepOrder) => {
      let now: Moment = { created: 1, messages: [], last: 0, floor: 0 };
      let id = 0;
      const acknowledged = new Set<number>();
      const moments: Moment[] = [];
      for (const step of all) {
        now = { ...now, last: now.last + step.unseen };
        const half = Math.floor(now.last / 2);
        const keeping = (stays: (one: Modelled) => boolean): Modelled[] => now.messages.filter(stays);
        if (step.accident === "purge") now = { ...now, messages: [], floor: now.last };
        if (step.accident === "purge-subject") now = { ...now, messages: keeping((one) => one.id % 2 === 1) };
        if (step.accident === "purge-old") now = { ...now, messages: keeping((one) => one.sequence > half) };
        if (step.accident === "create-again") now = { created: now.created + 1, messages: [], last: 0, floor: 0 };
        if (step.accident === "go-back") {
          now = {
            ...now,
            messages: keeping((one) => one.sequence <= half),
            last: half,
            floor: Math.min(now.floor, half),
          };
        }
        const added = Array.from({ length: step.published }, (_, at) => ({ sequence: now.last + at + 1, id: ++id }));
        const last = now.last + step.published;
        now = {
          ...now,
          messages: [...now.messages, ...added],
          last,
          floor: Math.min(last, now.floor + step.acknowledged),
        };
        for (const one of now.messages) if (one.sequence <= now.floor) acknowledged.add(one.id);
        moments.push(now);
      }
      const [first = assert.fail(), ...later] = moments.map(historyOf);
      const merged = await mergeHistories([first, ...later], { keepOrder });
      const messages = await messagesIn(merged);
      assert.deepEqual(
        messages.map((one) => one.id),
        Array.from({ length: id }, (_, at) => at + 1),
      );
      assert.ok(SequenceRanges.from(messages.map(({ sequence }) => [sequence, sequence])).equals(merged.sequences));
      assert.ok(merged.lastSequence >= Math.max(...moments.map(({ last }) => last)));
      const { delivered, pending } = merged.consumers[0]?.state ?? assert.fail();
      const skipped = messages.filter(
        ({ sequence }) => sequence <= delivered.stream && !pending.stream.includes(sequence),
      );
      assert.deepEqual(
        skipped.filter((one) => one.id % 2 === 0 && !acknowledged.has(one.id)),
        [],
      );
      const repeated = messages.filter((one) => one.id % 2 === 0 && acknowledged.has(one.id) && !skipped.includes(one));
      assert.ok(repeated.length <= (merged.past?.get("C")?.twice ?? 0), `${repeated.length} arrive twice`);
      assert.ok(!keepOrder || pending.length === 0, "it gets messages out of order");
      assert.ok(messages.every((one) => one.id % 2 === 0 || !pending.stream.includes(one.sequence)));
      // A second undo may know only some of the backups that the first one has merged.
      const some = await Array.fromAsync(later, (one) => mergeHistories([first, one]));
      for (const older of [first, ...later, ...some, merged])
        assert.equal((await findMerge(older, merged)).returning.count, 0);
    });
    await fc.assert(property, { seed: 25, numRuns: process.env.RELIGHT_LONG ? 1_500 : 60 });
  });

  it("MG-51, MG-52, MG-53: let a consumer miss nothing, and repeat what its outcome says", async () => {
    const cases = fc.record({
      old: fc.integer({ min: 1, max: 8 }),
      doneAtBackup: fc.nat(8),
      isAnew: fc.boolean(),
      newer: fc.nat(8),
      doneSince: fc.nat(8),
      isBusy: fc.boolean(),
      keepOrder: fc.boolean(),
      config: fc.constantFrom<Record<string, unknown>>(
        {},
        {},
        { max_deliver: 1 },
        { max_deliver: 3 },
        { max_ack_pending: 1 },
        { ack_policy: "all" },
      ),
    });
    const seen = new Set<string>();
    const property = fc.property(cases, async ({ old, isAnew, newer, keepOrder, config, ...work }) => {
      const run = (count: number, after: number, id: number): Modelled[] =>
        Array.from({ length: count }, (_, at) => ({ sequence: after + at + 1, id: id + at + 1 }));
      const floor = Math.min(old, work.doneAtBackup);
      const done = Math.min(newer, work.doneSince);
      const base = isAnew ? 0 : old;
      const inFlight = work.isBusy && done < newer ? base + done + 1 : undefined;
      const backup = historyOf({ created: 1, messages: run(old, 0, 0), last: old, floor, config });
      const moment = { created: isAnew ? 2 : 1, messages: run(newer, base, old), last: base + newer, config };
      const live = historyOf({ ...moment, floor: inFlight ?? base + done, pending: inFlight });
      const merged = applyMerge(await findMerge(backup, live, { keepOrder }), live);
      const { delivered, pending } = merged.consumers[0]?.state ?? assert.fail();
      const { goesBack, redelivered: late = 0, twice } = merged.outcomes[0] ?? assert.fail();

      // The server drops a pending message without attempts, or one that an acknowledgement of another covers.
      const losesPending = config.max_deliver === 1 || config.ack_policy === "all";
      const lateAcks = isAnew ? run(newer - done, done, 0).map(({ sequence }) => sequence) : [];
      const arrives = ({ sequence, id }: Modelled): boolean =>
        sequence > delivered.stream ||
        (pending.stream.includes(sequence) && (id > old || !(losesPending || lateAcks.includes(sequence))));
      const messages = await messagesIn(merged);
      const isDone = ({ id }: Modelled): boolean => id <= floor || (id > old && id <= old + done);
      assert.deepEqual(
        messages.filter((one) => !isDone(one) && !arrives(one)),
        [],
      );
      const repeats = messages.filter((one) => isDone(one) && arrives(one)).length;
      assert.equal(repeats, goesBack?.repeats ?? 0);
      assert.ok(repeats <= twice);
      assert.equal(late, pending.stream.filter((sequence) => sequence <= old).length);
      if (keepOrder || config.max_ack_pending === 1 || done === 0) assert.equal(late, 0);
      else if (!losesPending && (!isAnew || done === newer)) assert.equal(repeats, 0);
      seen.add(goesBack?.because ?? (late > 0 ? "redelivered" : "free"));
    });
    await fc.assert(property, { seed: 81, numRuns: process.env.RELIGHT_LONG ? 3_000 : 300 });
    assert.equal(seen.size, 7, [...seen].join());
  });

  it("MG-59: bound the duplicates of a consumer that was rolled back with its stream", async () => {
    const cases = fc.record({
      shared: fc.integer({ min: 1, max: 6 }),
      lost: fc.integer({ min: 1, max: 6 }),
      added: fc.nat(4),
      backupFloor: fc.nat(12),
      liveFloor: fc.nat(10),
      hasLaterBackup: fc.boolean(),
      missingFrom: fc.constantFrom("neither", "neither", "backup", "live"),
      keepOrder: fc.boolean(),
    });
    const property = fc.property(cases, async ({ shared, lost, added, missingFrom, keepOrder, ...rest }) => {
      const historyWith = (side: string, last: number, floor: number, idShift: number): History => {
        const sequences = Array.from({ length: last }, (_, index) => index + 1);
        const messages = sequences.map((sequence) => ({ sequence, id: sequence + (sequence > shared ? idShift : 0) }));
        const history = historyOf({ created: 1, messages, last, floor: Math.min(floor, last), config: {} });
        return side === missingFrom ? { ...history, consumers: [] } : history;
      };
      const backup = historyWith("backup", shared + lost, rest.backupFloor, 0);
      const live = historyWith("live", shared + added, rest.liveFloor, lost);
      const older = rest.hasLaterBackup ? await mergeHistories([backup, live], { keepOrder }) : backup;
      const merged = applyMerge(await findMerge(older, live, { keepOrder }), live);
      const { delivered, pending } = merged.consumers[0]?.state ?? assert.fail();

      // The worst case: the worker finished every message before the rollback.
      const liveFloor = live.consumers[0]?.state?.ackFloor.stream ?? 0;
      const duplicates = (await messagesIn(merged))
        .filter(({ sequence }) => sequence > delivered.stream || pending.stream.includes(sequence))
        .filter(({ id }) => id <= shared + lost || id - lost <= liveFloor);
      assert.equal(merged.outcomes[0]?.twice, duplicates.length);
    });
    await fc.assert(property, { seed: 59, numRuns: process.env.RELIGHT_LONG ? 3_000 : 200 });
  });

  it("MG-59: count the duplicates of a moved consumer from where the merge puts it", async () => {
    const messages = Array.from({ length: 10 }, (_, index) => ({ sequence: index + 1, id: index + 1 }));
    const backup = historyOf({ created: 1, messages, last: 10, floor: 10, pending: 3, config: {} });
    const live = historyOf({ created: 1, messages: messages.slice(0, 1), last: 1, floor: 1, config: {} });
    const counts = { missed: 0, again: 0, unsure: 0, skipped: 0, gone: 0, mayBeFewerGone: false, isEstimate: false };
    const move = { ...counts, name: "C", cause: "ahead", backup: null, from: 12, position: 10 } as const;
    const { consumers, outcomes } = applyMerge({ ...(await findMerge(backup, live)), moves: [move] }, live);
    assert.deepEqual([consumers[0]?.state?.delivered.stream, outcomes[0]?.twice], [2, 8]);
  });

  it("MG-59: do not trust the delivery count of an in-memory consumer, which a restart resets", async () => {
    const messages = Array.from({ length: 10 }, (_, index) => ({ sequence: index + 1, id: index + 1 }));
    const boundOf = async (config: object): Promise<number | undefined> => {
      const backup = historyOf({ created: 1, messages, last: 10, floor: 0, config });
      const purged = historyOf({ created: 1, messages: [], last: 10, floor: 0, config });
      return applyMerge(await findMerge(backup, purged), purged).outcomes[0]?.twice;
    };
    assert.deepEqual([await boundOf({}), await boundOf({ mem_storage: true })], [0, 10]);
  });

  it("MG-59: do not cap the repeats of a rewind by a delivery count that omits finished messages", async () => {
    const tenFrom = (id: number) => Array.from({ length: 10 }, (_, index) => ({ sequence: index + 1, id: id + index }));
    const repeatsOf = async (settings: object, isRestoredSince: boolean): Promise<number | undefined> => {
      const config = { filter_subject: "s.*", ...settings };
      const backup = historyOf({ created: 1, messages: tenFrom(1), last: 10, floor: 0, config });
      const recreated = historyOf({ created: 2, messages: tenFrom(11), last: 10, floor: 10, deliveries: 1, config });
      const merge = await findMerge(backup, recreated, { keepOrder: true });
      return applyMerge({ ...merge, isRestoredSince }, recreated).outcomes[0]?.goesBack?.repeats;
    };
    assert.equal(await repeatsOf({}, false), 1);
    assert.equal(await repeatsOf({ mem_storage: true }, false), 10);
    assert.equal(await repeatsOf({}, true), 10);
  });

  it("MG-53: remember the jobs in flight when another stream takes the name during the swap", async () => {
    const streamOf = (created: number, last: number, floor: number): History => {
      const messages = Array.from({ length: last }, (_, at) => ({ sequence: at + 1, id: 10 * created + at }));
      return historyOf({ created, messages, last, floor, config: {} });
    };
    const reasonAfter = async (floor: number): Promise<unknown> =>
      (await mergeHistories([streamOf(1, 5, 0), streamOf(2, 2, floor), streamOf(3, 1, 1)])).past?.get("C")?.goesBack
        ?.because;
    assert.deepEqual([await reasonAfter(0), await reasonAfter(2)], ["late-acks", undefined]);
  });

  it("MG-04: count the repeats that the merge of earlier backups has caused", async () => {
    const messages = Array.from({ length: 20 }, (_, at) => ({ sequence: at + 1, id: at + 1 }));
    const before = historyOf({ created: 1, messages, last: 20, floor: 20, pending: 2 });
    const after = historyOf({ created: 2, messages: [{ sequence: 1, id: 21 }], last: 1, floor: 1 });
    const { past, consumers } = await mergeHistories([before, after, after], { keepOrder: true });
    assert.equal(consumers[0]?.state?.delivered.stream, 1);
    assert.ok((past?.get("C")?.twice ?? 0) >= 9, "it has had 4, 6 and so on up to 20");
  });

  it("MG-04: remember the deliveries from a lost stream, so that a later merge repeats none", async () => {
    const messages = Array.from({ length: 3_000 }, (_, at) => ({ sequence: at + 1, id: at + 1 }));
    const first = historyOf({ created: 1, messages, last: 3_000, floor: 3_000, pending: 2 });
    const anew = (created: number): History =>
      historyOf({ created, messages: [{ sequence: 1, id: 3_000 + created }], last: 1, floor: 1 });
    const { consumers } = await mergeHistories([first, anew(2), anew(3)]);
    const { delivered, pending } = consumers[0]?.state ?? assert.fail();
    assert.deepEqual([delivered.stream, [...pending.stream]], [3_002, [2]]);
    const published = await mergeHistories([first, anew(2)], { mayHaveNewTimes: true });
    assert.ok((published.past?.get("C")?.twice ?? 0) >= 1_499, "a consumer that is created by request goes back");
  });

  it("CU-12: do not rewind a filtered consumer whose count has restarted and reached its old value", async () => {
    const numbered = (count: number, firstId: number): Modelled[] =>
      Array.from({ length: count }, (_, index) => ({ sequence: index + 1, id: firstId + index }));
    const backup = historyOf({ created: 1, messages: numbered(8, 1), last: 8, floor: 4 });
    const live = historyOf({ created: 1, messages: numbered(4, 21), last: 4, floor: 4 });
    const { consumers, outcomes } = applyMerge(await findMerge(backup, live), live);
    assert.deepEqual([consumers[0]?.state?.delivered.stream, outcomes[0]?.redelivered], [12, 2]);
  });

  it("MG-03: see the same stream in a queue whose messages are taken while it is read", async () => {
    const queueOf = (ids: readonly number[], last: number): History =>
      historyOf({ created: 1, messages: ids.map((id) => ({ sequence: id, id })), last, floor: 0 });
    const backup = queueOf([1, 2, 3, 4, 5, 6, 7, 8], 8);
    const listed = [1, 3, 5, 7, 9, 10];
    for (const left of [[1, 3, 5, 7], [1, 3, 5], [1, 3, 10], [3], [10], []]) {
      const { alignment } = await findMerge(backup, { ...queueOf(listed, 10), source: queueOf(left, 10).source });
      assert.deepEqual([alignment.relation, alignment.newer.last], ["continued", 0], `with ${left}`);
    }
    const anew = historyOf({
      created: 2,
      messages: listed.map((at) => ({ sequence: at, id: 20 + at })),
      last: 10,
      floor: 0,
    });
    const left = historyOf({ created: 2, messages: [{ sequence: 10, id: 30 }], last: 10, floor: 0 });
    assert.equal((await findMerge(backup, { ...anew, source: left.source })).returning.count, 8);
  });
});

describe("MG-61: histories that have different messages at a sequence before the ones that they share", () => {
  const parse = parseHistory;
  const idsIn = async (history: History): Promise<string> => (await messagesIn(history)).map(({ id }) => id).join();

  // The second queue had finished 11 and 12 at its backup, and the rollback has revived them.
  const revived = [parse(1, "1:1 2:2"), parse(2, "3:13 4:14 5:15"), parse(2, "1:11 2:12 3:13 4:16")] as const;

  it("keep all of them, in the order of their times", async () => {
    assert.equal(await idsIn(await mergeHistories(revived)), "1,2,11,12,13,14,15,16");
    const rolledBackTwice = [parse(1, "1:1 2:2"), parse(1, "3:4 4:5"), parse(1, "1:1 2:3 3:4 4:5")] as const;
    assert.equal(await idsIn(await mergeHistories(rolledBackTwice)), "1,2,3,4,5");
  });

  it("keep the others if a worker takes one of the revived jobs while they are read", async () => {
    const [first, second, listed] = revived;
    const live = { ...listed, source: parse(2, "2:12 3:13 4:16").source };
    assert.equal(await idsIn(await mergeHistories([first, second, live])), "1,2,12,13,14,15,16");
  });

  it("are refused if a copy would have to follow", async () => {
    await assert.rejects(mergeHistories(revived, { hasCopies: true }), /mirrors and sources cannot follow/);
  });

  it("keep all of them if the merge of an earlier backup has put its own between them", async () => {
    const histories = [parse(1, "1:1 2:2 3:5 4:6 5:7"), parse(1, "1:1 2:2 3:3 4:4 5:7")] as const;
    assert.equal(await idsIn(await mergeHistories(histories)), "1,2,3,4,5,6,7");
  });

  it("have a message once that the live stream has in another order", async () => {
    const merged = await mergeHistories([parse(1, "1:1 2:2"), parse(1, "5:5 6:6 7:1 8:7")]);
    assert.equal(await outlineOf(merged), "5:5 6:6 7:1 8:2 9:7");
  });

  it("rewind a consumer of the backup to an unfinished message that is live in another order", async () => {
    const live = { ...parse(2, "1:4 2:1 3:2 4:3"), consumers: [] };
    const backup = historyOf({
      created: 1,
      messages: await messagesIn(parse(1, "1:1 2:2 3:3 4:4")),
      last: 9,
      floor: 3,
    });
    const { consumers } = await mergeHistories([backup, live]);
    assert.equal(consumers[0]?.state?.delivered.stream, 0);
  });
});

it("MG-01: a purge renumbers nothing if the clock has stepped back, or equal messages have the same time", async () => {
  assert.equal(
    await outlineOf(await mergeHistories([parseHistory(1, "1:5 2:6"), parseHistory(1, "3:4")])),
    "1:5 2:6 3:4",
  );
  const equal = await mergeHistories([parseHistory(1, "1:7 2:7 3:7"), parseHistory(1, "2:7 4:8")]);
  assert.equal(await outlineOf(equal), "1:7 2:7 3:7 4:8");
});

it("MG-06: a full stream's merge counts the newer messages that older ones displace, also if times step back", async () => {
  const displacedBy = async (backup: History, live: History) => {
    const { removed } = await findMerge(backup, live, { limits: { config: { name: "S", max_msgs: 4 }, now: 0 } });
    return removed.map(({ messages, displaced }) => [messages, displaced]);
  };
  assert.deepEqual(await displacedBy(streamOf(0, [1, 2, 3]), streamOf(1, [11, 12, 13])), [[2, undefined]]);
  assert.deepEqual(await displacedBy(streamOf(0, [1, 2, 3, 4, 5]), streamOf(0, [1, 2, 3])), [[1, 1]]);
  assert.deepEqual(await displacedBy(streamOf(1, [11, 12, 13]), streamOf(0, [1, 2, 3])), [[2, 2]]);
});
