import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  differed,
  diverged,
  hour,
  placeIn,
  round,
  sequences,
  sketchEntry,
  sketchInfo,
  sketchRecord,
  sketchRestore,
} from "../../../test/support/sketch-backup.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { RestoreRecord } from "../../repository/restores/restore-records.ts";
import { tailText } from "../../repository/restores/restore-text.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import type { CheckedRestores } from "./check-restores.ts";
import { decideHistory, decideWithoutRecord, type History, type HistoryFacts, needsRefresh } from "./decide-history.ts";

interface Case extends Partial<HistoryFacts> {
  readonly entry?: Partial<StreamEntry>;
  readonly record?: Partial<StreamRecord>;
  readonly verdict?: CheckedRestores;
}

/** By default, the stream has gone on since its last backup, whose entry is of hour 10. */
const inputs = ({ entry, record, ...more }: Case) =>
  [
    { entry: sketchEntry(entry), record: sketchRecord(record) },
    {
      info: sketchInfo(1, 120),
      live: sequences(1, 120),
      isContinued: true,
      checked: { kind: "unread", compared: round },
      keys: {},
      lost: undefined,
      restores: [],
      tails: undefined,
      serverId: "N2",
      now: hour(12),
      ...more,
    } satisfies HistoryFacts,
  ] as const;

const historyOf = (given: Case): History => decideHistory(...inputs(given), given.verdict ?? { kind: "none" });

/** The codes that are reported, how the last backup is pinned, and the hours of the open losses. */
type Outcome = readonly [notes: string, pinned: "no" | "continued" | "branch" | "restart", open: readonly number[]];

function decides(cases: readonly (readonly [name: string, Case, Outcome])[]): void {
  for (const [name, given, [codes, how, open]] of cases) {
    it(name, () => {
      const { notes, pinned, beforeLosses } = historyOf(given);
      const kindOfBreak = pinned?.isRestart ? "restart" : "branch";
      const kind = pinned?.isContinued ? "continued" : kindOfBreak;
      const found = [notes.map(({ code }) => code), pinned ? kind : "no", beforeLosses];
      assert.deepEqual(found, [codes.split(" ").filter(Boolean), how, open.map(hour)]);
      assert.ok(!pinned || pinned.reason, "a pinned backup has a reason");
    });
  }
}

const lost = { code: "messages-lost", text: "purged" } as const;
const purged = { lost, live: sequences(101, 120) };
const wentBack = { checked: diverged, isContinued: false };
const createdAnew = { ...wentBack, info: { ...sketchInfo(), created: hour(11) } };
const twoOpen = { entry: { beforeLosses: [hour(6), hour(4)] } };
const vanished = { entry: { vanishedAt: hour(11) } };
const start = { record: placeIn("start"), packs: [], takenAt: hour(7), lastSeenAt: hour(9) };
const keys = { loss: { ...lost, text: "deleted" }, deletion: { keys: 50, upTo: 120 } };

describe("RP-45, RP-54: the history of a stream without restores", () => {
  decides([
    ["has nothing if it goes on", {}, ["", "no", []]],
    ["has nothing in a dry run either", { checked: undefined }, ["", "no", []]],
    ["keeps its losses open", twoOpen, ["", "no", [6, 4]]],
    ["has no loss if it was only read again", { checked: { kind: "unconfirmed" }, isContinued: false }, ["", "no", []]],
    ["has a purge before the older losses", { ...purged, ...twoOpen }, ["messages-lost", "continued", [10, 6, 4]]],
    ["has a loss that only the log shows", { followedLoss: lost }, ["messages-lost", "continued", [10]]],
    ["branches if it went back", { ...wentBack, followedLoss: lost }, ["went-back", "branch", [10]]],
    ["branches if it was created anew", createdAnew, ["created-anew", "branch", [10]]],
    ["has a mass deletion", { keys }, ["messages-lost", "continued", [10]]],
    ["has a slow deletion from its start", { keys: { ...keys, start } }, ["messages-lost", "continued", [9]]],
    ["has no second loss for a deletion that goes on", { keys: { deletion: keys.deletion } }, ["", "no", []]],
    ["keeps no backup that only lacks messages", { checked: differed(false) }, ["differed", "no", []]],
    ["keeps a backup with other messages", { checked: differed(true) }, ["differed", "branch", [10]]],
    [
      "has a purge beside a difference",
      { ...purged, checked: differed(false) },
      ["messages-lost differed", "continued", [10]],
    ],
  ]);

  it("keeps the last backup for a purge that comes with deleted keys, and tells an undo of both", () => {
    const both = historyOf({ ...purged, keys: { ...keys, start } });
    assert.deepEqual([both.notes, both.start, both.beforeLosses], [[lost], undefined, [hour(10)]]);
    assert.deepEqual(both.pinned, { isContinued: true, reason: lost.text, deletion: keys.deletion });
    assert.equal(historyOf({ keys: { ...keys, start } }).start, start);
  });

  it("RP-49: marks the backups that differ", () => {
    for (const checked of [differed(true), differed(false)])
      assert.equal(historyOf({ checked }).difference, checked.difference);
    assert.equal(historyOf(wentBack).difference, undefined);
  });
});

describe("the history of a stream in memory", () => {
  const record = { config: sketchInfo(1, 100, { storage: "memory" }).config, serverId: "N1" };
  const emptied = { ...createdAnew, record };
  const accident: Outcome = ["created-anew", "branch", [10]];
  decides([
    ["has no loss after a restart", emptied, ["restarted", "restart", []]],
    ["keeps its older losses then", { ...emptied, ...twoOpen }, ["restarted", "restart", [6, 4]]],
    ["reports a restart once", { ...emptied, entry: { ...vanished.entry, isRestart: true } }, ["", "restart", []]],
    ["has nothing if it survives", { record }, ["", "no", []]],
    ["has a loss on the same process", { ...emptied, serverId: "N1" }, accident],
    [
      "has a loss if damage has left its last backup without messages",
      {
        ...emptied,
        serverId: "N1",
        record: { ...record, live: sequences(1, 100).upTo(0) },
        untruncated: sketchRecord(record),
      },
      accident,
    ],
    ["has a loss if its process is unknown", { ...emptied, serverId: undefined }, accident],
    ["has a loss if it had vanished before the restart", { ...emptied, ...vanished }, accident],
    ["has a loss if it was restored since", { ...emptied, restores: [sketchRestore()] }, accident],
    [
      "has no loss if messages were only appended since",
      { ...emptied, restores: [sketchRestore({ action: "append" })] },
      ["restarted", "restart", []],
    ],
    ["has a loss after a purge", { ...purged, record }, ["messages-lost", "continued", [10]]],
  ]);
});

describe("RP-80, RP-81, RP-82: the history of a stream after a restore", () => {
  function after(...restores: Partial<RestoreRecord>[]): Case {
    const all = restores.map(sketchRestore);
    return { restores: all, verdict: { kind: "confirmed", last: all.at(-1) as RestoreRecord, all } };
  }
  const undoing = (...hours: number[]) => ({ undoes: hours.map(hour) });
  const endingAt = (lastSequence: number) => ({ after: { ...sketchRestore().after, lastSequence } });
  const lacking = { compared: [{ backups: [hour(10)], missing: 5 }] };
  const goneAgain = { verdict: { kind: "lost", loss: lost } } as const;
  const merge = { action: "merge" } as const;
  const append = { action: "append" } as const;
  const ofOlder = { isOfLatest: true, backups: [hour(7), hour(8)] } as const;
  const stillLost: Outcome = ["messages-lost", "continued", [10]];

  decides([
    ["has nothing if the stream goes on", after({}), ["", "no", []]],
    ["has nothing if a vanished stream is back", { ...vanished, ...after({}) }, ["", "no", []]],
    ["ends only the loss that it undid", { ...twoOpen, ...after(undoing(4)) }, ["", "no", [6]]],
    ["keeps a loss of what it left out", after(lacking), ["", "continued", [10]]],
    [
      "keeps the loss of a vanished stream that lacks messages",
      { ...vanished, ...purged, ...after({}) },
      ["", "branch", [10]],
    ],
    ["ends that loss if it was undone", { ...vanished, ...purged, ...after(undoing(10)) }, ["", "branch", []]],
    ["reports what is gone again", { ...twoOpen, ...goneAgain }, ["messages-lost", "no", [6, 4]]],
    ["reports a graver loss in its place", { ...createdAnew, ...goneAgain }, ["created-anew", "branch", [10]]],

    ["keeps the backup before a replacement", { ...createdAnew, ...after({ action: "replace" }) }, ["", "branch", []]],
    ["keeps the backup of a stream that was read again", { isContinued: false, ...after({}) }, ["", "continued", []]],
    ["keeps the backup before a merge", after(merge), ["", "continued", []]],
    ["does the same in a dry run", { checked: undefined, ...after(merge) }, ["", "continued", []]],
    ["branches if a merge has other sequences", after({ ...merge, ...endingAt(101) }), ["", "branch", []]],
    [
      "branches if a merge lacks a message, at equal counts",
      { live: sequences(2, 101), ...after(merge) },
      ["", "branch", []],
    ],
    ["branches if the server has other messages", { checked: differed(true), ...after({}) }, ["", "branch", []]],
    ["goes on if the backup only lacks messages", { checked: differed(false), ...after({}) }, ["", "continued", []]],

    ["has a purge that appended messages do not undo", { ...purged, ...after(append) }, stillLost],
    ["has a deletion that written keys do not undo", { keys, ...after({ action: "keys" }) }, stillLost],
    [
      "goes on after an append that undoes it",
      { ...purged, ...after({ ...append, ...undoing(10), ...endingAt(120) }) },
      ["", "continued", []],
    ],
    [
      "has it undone by any of the restores",
      { ...purged, ...after({ ...append, ...undoing(10) }, append) },
      ["", "continued", []],
    ],
    [
      "ends older losses beside a new one",
      { ...twoOpen, ...purged, ...after({ ...append, ...undoing(6) }, append) },
      ["messages-lost", "continued", [10, 4]],
    ],

    ["has a loss if the latest backup was a newer one", { ...purged, ...after(ofOlder) }, stillLost],
    ["has none if that one was undone", { ...purged, ...after({ ...ofOlder, ...undoing(10) }) }, ["", "branch", []]],
    [
      "has none if that is a safety backup",
      { ...purged, entry: { isSafety: true }, ...after(ofOlder) },
      ["", "branch", []],
    ],
    ["has none if an older backup was chosen", { ...purged, ...after({ backups: [hour(7)] }) }, ["", "branch", []]],
    ["has none if it restored the same record", { ...purged, ...after({ isOfLatest: true }) }, ["", "branch", []]],
  ]);

  it("marks no backup, and dates the pinned one by the last restore", () => {
    const { pinned, difference } = historyOf({ checked: differed(true), ...after({}, { ...merge, at: hour(12) }) });
    assert.deepEqual([pinned?.restoredAt, difference], [hour(12), undefined]);
  });

  it("TL-4: gives a tail as the reason while the history of that backup is missing", () => {
    const about = { account: "APP", stream: "S", at: hour(11), lastTime: hour(7), firstSequence: 90, missing: 89 };
    const tail = { ...about, backups: [hour(10)] };
    const tails = [{ ...about, firstSequence: 5, backups: [hour(4)] }, tail];
    assert.equal(historyOf({ tails, ...after(lacking) }).pinned?.reason, tailText(tail));
    assert.equal(historyOf({ tails, ...after(merge) }).pinned?.reason, historyOf(after(merge)).pinned?.reason);
  });
});

describe("RP-83: a run looks for new restores", () => {
  it("unless the stream just goes on, without an open loss", () => {
    assert.equal(needsRefresh(...inputs({})), false);
    for (const given of [purged, { keys }, { isContinued: false }, twoOpen, vanished])
      assert.equal(needsRefresh(...inputs(given)), true);
  });
});

it("RP-112: without a readable record, a deletion or reused sequences are still a loss", () => {
  const [before, takenAt, after] = ["01", "02", "03"].map((day) => `2027-01-${day}T00:00:00.000Z`) as [
    string,
    string,
    string,
  ];
  const lossesOf = (state: object, entry: Partial<StreamEntry> = {}, storage = "file"): unknown =>
    decideWithoutRecord(
      { takenAt, lastSequence: 20, vanishedAt: null, ...entry } as StreamEntry,
      {
        config: { storage },
        state: { messages: 25, first_seq: 1, last_seq: 25, first_ts: before, ...state },
      } as StreamInfo,
    )?.beforeLosses;
  assert.equal(lossesOf({}), undefined);
  assert.equal(lossesOf({ first_seq: 21, first_ts: after }), undefined, "limits may have removed the old messages");
  assert.equal(lossesOf({ last_seq: 19 }, {}, "memory"), undefined);
  assert.deepEqual(lossesOf({ last_seq: 19 }, { beforeLosses: [before] }), [takenAt, before]);
  assert.deepEqual(lossesOf({ first_ts: after }), [takenAt]);
  assert.deepEqual(lossesOf({}, { vanishedAt: after }), [takenAt]);
});
