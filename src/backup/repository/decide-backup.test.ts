import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  differed,
  diverged,
  hour,
  placeIn,
  round,
  segmentIn,
  sequences,
  sketchEntry,
  sketchInfo,
  sketchLook,
  sketchRecord,
  sketchRestore,
} from "../../../test/support/sketch-backup.ts";
import type { ConsumerInfo, StreamInfo } from "../../jetstream/api-types.ts";
import { setAside } from "../../jetstream/set-aside-config.ts";
import type { EarlierStream, KeyLevel, StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { formerConsumers } from "../loss/former-consumers.ts";
import { collectStreamFindings, consumerStates, decideBackup, type Reading } from "./decide-backup.ts";
import type { StreamInspection } from "./decide-reading.ts";
import type { StoredMessages } from "./store-messages.ts";

type Changes = Partial<Omit<Reading, "stored">> & { readonly stored?: Partial<StoredMessages> };

/** The run has added the messages 101 to 120, and 1 to 10 are gone. */
const readingOf = ({ stored, ...more }: Changes = {}): Reading => ({
  stored: {
    info: sketchInfo(11, 120),
    takenAt: hour(13),
    live: sequences(11, 120),
    through: 120,
    segments: [segmentIn("small")],
    marks: [{ sequence: 120, mark: "mark" }],
    isAllRead: false,
    added: { messages: 20, bytes: 200 },
    ...stored,
  },
  checked: { kind: "unread", compared: round },
  keys: {},
  history: { notes: [], beforeLosses: [] },
  merged: { segments: [segmentIn("merged")], differs: false },
  ...more,
});

const run = { account: "APP", stream: "S", started: hour(12), serverVersion: "2.15.0", serverId: "N1" };
function backupOf(look: Partial<StreamInspection> = {}, changes: Changes = {}) {
  const [inspection, reading] = [sketchLook(look), readingOf(changes)];
  const former = formerConsumers(...consumerStates(inspection, reading));
  return decideBackup(run, inspection, { ...reading, positions: former.length > 0 ? { former } : undefined });
}
const known = (more: Partial<StreamRecord>, isWhole = true) => ({ intact: { record: sketchRecord(more), isWhole } });
const firstBackup = [
  { lastEntry: undefined, intact: undefined },
  { checked: undefined, history: undefined },
] as const;
const asStored = (value: unknown): unknown => JSON.parse(JSON.stringify(value));

function consumer(name: string, position = 50): ConsumerInfo {
  const delivered = { stream_seq: position, consumer_seq: position };
  const counts = { num_pending: 0, num_ack_pending: 0 };
  return {
    name,
    created: hour(0),
    config: { durable_name: name },
    delivered,
    ack_floor: delivered,
    ...counts,
  } as ConsumerInfo;
}

describe("the new backup of a stream", () => {
  it("has the state that was read, under the stream's own subjects", () => {
    const { config, state, created } = sketchInfo(11, 120, { subjects: ["s.>"] });
    const answer = { created, config: setAside(config, "blocked"), state: { ...state, deleted: [15] } };
    const info = { ...answer, ts: hour(14), cluster: { name: "east" } } as StreamInfo;
    const pages = [{ copies: [placeIn("page")], segments: [] }];
    const level = { keys: 7 } as KeyLevel;
    const { record, entry } = backupOf(known({ pages }), { stored: { info }, keys: { level } });
    const { live, ...rest } = record;
    const named = { account: "APP", stream: "S", takenAt: hour(13) };
    assert.ok(live.equals(sequences(11, 120)));
    assert.deepEqual(asStored(rest), {
      ...named,
      created,
      config,
      state,
      pages,
      serverVersion: "2.15.0",
      serverTime: hour(14),
      cluster: "east",
      consumers: [],
      through: 120,
      previous: { created: "2026-01-01T00:00:00.000Z", through: 100 },
      marks: [{ sequence: 120, mark: "mark" }],
      segments: [segmentIn("merged")],
      before: [],
      keyLevel: level,
    });
    assert.deepEqual(asStored(entry), {
      ...named,
      vanishedAt: null,
      messages: 110,
      lastSequence: 120,
      compared: round,
    });
  });

  it("is a safety backup only if this run makes one", () => {
    assert.equal(decideBackup({ ...run, isSafety: true }, sketchLook(), readingOf()).entry.isSafety, true);
    assert.equal(backupOf({ lastEntry: sketchEntry({ isSafety: true }) }).entry.isSafety, undefined);
  });

  it("names the server process of a stream in memory", () => {
    assert.equal(backupOf({}, { stored: { info: sketchInfo(11, 120, { storage: "memory" }) } }).record.serverId, "N1");
  });

  it("does not count the values that were replaced while a bucket was read", () => {
    const counted = (max_msgs_per_subject: number, exactThrough?: number) => {
      const stored = { info: sketchInfo(21, 110, { max_msgs_per_subject }), exactThrough };
      const { entry, record } = backupOf({}, { stored });
      return [entry.messages, entry.lastSequence, record.through, record.exactThrough];
    };
    assert.deepEqual(counted(1, 105), [90, 120, 120, 105]);
    assert.deepEqual(counted(1), [110, 120, 120, undefined]);
    assert.deepEqual(counted(-1, 105), [110, 120, 120, 105]);
  });

  it("RP-49: counts as compared only as far as it was, and is due at once if a merge has found a difference", () => {
    const compared = (changes: Changes) => backupOf({}, changes).entry.compared;
    const inFull = { at: hour(12), since: hour(12), next: 0 };
    assert.deepEqual(compared({ checked: { kind: "confirmed", compared: round, record: sketchRecord() } }), round);
    assert.deepEqual(compared({ stored: { isAllRead: true } }), inFull);
    assert.deepEqual(compared({ checked: diverged }), inFull);
    assert.deepEqual(backupOf(...firstBackup).entry.compared, inFull);
    const due = { at: round.at, since: new Date(0).toISOString(), next: 0 };
    assert.deepEqual(compared({ merged: { segments: [], differs: true } }), due);
  });

  it("RP-87: remembers a lowered limit, unless it is another stream", () => {
    const stored = { info: sketchInfo(11, 120, { max_msgs: 110 }) };
    const lowered = { backup: hour(10), from: { max_msgs: -1 }, to: { max_msgs: 110 } };
    assert.deepEqual(backupOf({}, { stored }).record.lowered, lowered);
    assert.deepEqual(backupOf({}, { stored, checked: differed(true) }).record.lowered, lowered);
    assert.equal(backupOf({}, { stored, checked: diverged }).record.lowered, undefined);
  });
});

describe("the consumers of a new backup", () => {
  const consumers = [consumer("one")];

  it("are stored as they were read, with their exact states", () => {
    const exact = [{ ...consumer("one"), exactState: "AA==" }, consumer("two")];
    assert.deepEqual(backupOf({ consumers: exact }).record.consumers, exact);
  });

  it("keep a carried state only while the stream continues its history", () => {
    const look = { consumers: [{ ...consumer("one"), carriedState: "AA==" }] };
    assert.deepEqual(backupOf(look).record.consumers, look.consumers);
    assert.deepEqual(backupOf(look, { checked: diverged }).record.consumers, consumers);
    assert.deepEqual(backupOf({ ...look, restores: [sketchRestore()] }).record.consumers, consumers);
  });

  it("are dated by the lower sequence, if all have answered and the stream is still the same", () => {
    const after = (look: Partial<StreamInspection>) => backupOf({ consumers, ...look }).record.consumersAfter;
    assert.equal(after({}), 100);
    assert.equal(after({ beforeConsumers: sketchInfo(1, 130) }), 120);
    assert.equal(after({ consumers: [] }), undefined);
    assert.equal(after({ missing: ["two"] }), undefined);
    assert.equal(after({ beforeConsumers: { ...sketchInfo(), created: hour(5) } }), undefined);
  });

  it("leave their positions behind when they are deleted, but not with a stream that was replaced", () => {
    const former = (look: Partial<StreamInspection>, changes?: Changes) =>
      backupOf({ ...known({ consumers }), ...look }, changes).record.former?.map(
        ({ name, cause, position, backup, foundAt }) => [name, cause, position, backup, foundAt],
      );
    assert.deepEqual(former({}), [["one", "deleted", 50, hour(10), hour(13)]]);
    assert.deepEqual(former({ consumers: [consumer("one", 200)], ahead: ["one"] }), [
      ["one", "ahead", 50, hour(10), hour(13)],
    ]);
    assert.equal(former({ consumers }), undefined);
    assert.equal(former({}, { checked: diverged }), undefined);
    assert.equal(former({ restores: [sketchRestore()] }), undefined);
  });
});

describe("RP-54: the backups that a new record keeps", () => {
  const earlier = (hours: number, more: Partial<EarlierStream> = {}): EarlierStream => ({
    record: placeIn(`record-${hours}`),
    packs: [`pack-${hours}`],
    takenAt: hour(hours),
    isContinued: true,
    reason: "earlier",
    ...more,
  });
  const before = [earlier(6), earlier(4)];
  const pinned = { isContinued: false, reason: "now" };
  const history = { notes: [], pinned, beforeLosses: [hour(10), hour(6), hour(4)] };
  const kept = (look: Partial<StreamInspection>, changes: Changes = {}) =>
    asStored(backupOf(look, changes).record.before);
  const last = { record: placeIn("record"), packs: ["messages"], takenAt: hour(8), ...pinned, pinnedAt: hour(12) };

  it("are the same as before if nothing was lost, also once their losses are over", () => {
    assert.deepEqual(kept(known({ before })), before);
    assert.deepEqual(kept(...firstBackup), []);
  });

  it("begin with the last one after a loss, which names only its own packs", () => {
    assert.deepEqual(kept(known({ before }), { history }), [last, ...before]);
  });

  it("have all packs of a last backup that is partly damaged", () => {
    assert.deepEqual(kept(known({}, false), { history }), [{ ...last, packs: ["of-entry"] }]);
  });

  it("lose those with missing packs, unless a loss is open", () => {
    const look = { ...known({ before: [earlier(6, { packs: ["gone"] }), earlier(4)] }), missingPacks: ["gone"] };
    assert.deepEqual(kept(look), [earlier(4)]);
    assert.deepEqual(kept(look, { history }), [last, ...look.intact.record.before]);
    const restart = { notes: [], beforeLosses: [], pinned: { ...pinned, isRestart: true } } as const;
    assert.deepEqual(kept({ ...known({}), missingPacks: ["messages"] }, { history: restart }), []);
  });

  it("name the followed state that has found the loss", () => {
    const followed = { chain: "chain", number: 3 };
    assert.deepEqual(kept({ loss: { followed } }, { history }), [{ ...last, followed }]);
  });

  it("begin with the backup before a deletion that went on over several runs", () => {
    const start = { record: placeIn("start"), packs: ["keys"], takenAt: hour(7), lastSeenAt: hour(7) };
    assert.deepEqual(kept(known({ before }), { history: { ...history, start } }), [{ ...last, ...start }, ...before]);
  });

  it("lose the backup before a restart only to a newer restart", () => {
    const both = [earlier(6, { isRestart: true }), earlier(4)];
    const restart = { ...history, pinned: { ...pinned, isRestart: true } } as const;
    assert.deepEqual(kept(known({ before: both }), { history: restart }), [{ ...last, isRestart: true }, earlier(4)]);
    assert.deepEqual(kept(known({ before: both }), { history }), [last, ...both]);
  });

  it("count a deletion that goes on at the newest of them, if that is kept for one", () => {
    const deletion = { keys: 10, upTo: 90, moments: [hour(5)] };
    const both = [earlier(6, { deletion }), earlier(4, { deletion })];
    const keys = { deletion: { keys: 30, upTo: 120 }, reason: "more" };
    const grown = earlier(6, { deletion: { ...deletion, ...keys.deletion }, reason: "more" });
    assert.deepEqual(kept(known({ before: both }), { keys }), [grown, both[1]]);
    assert.deepEqual(kept(known({ before: both }), { keys: { deletion } }), both);
    assert.deepEqual(kept(known({ before: both })), both);
    assert.deepEqual(kept(known({ before }), { keys }), before);
    assert.deepEqual(kept({}, { keys }), []);
  });

  it("RT-18: lose the spent ones although this run adds a pin and opens a loss", () => {
    const old = known({ before: [earlier(-24 * 29), earlier(-24 * 31)] });
    const changes = { history: { ...history, beforeLosses: [hour(10)] } };
    assert.deepEqual(kept({ ...old, hasSpentPins: true }, changes), [last, earlier(-24 * 29)]);
    assert.deepEqual(kept(old, changes), [last, ...old.intact.record.before]);
  });

  it("TL-4: lose only the one whose loss has expired, and so does the entry", () => {
    const expiring = (...hours: number[]) => {
      const { record, entry } = backupOf({ ...known({ before }), expired: new Set(hours.map(hour)) }, { history });
      return [record.before.map(({ takenAt }) => takenAt), entry.beforeLosses];
    };
    assert.deepEqual(expiring(), [[8, 6, 4].map(hour), [10, 6, 4].map(hour)]);
    assert.deepEqual(expiring(6), [[8, 4].map(hour), [10, 4].map(hour)]);
    assert.deepEqual(expiring(10, 6, 4), [[], undefined]);
  });

  it("stay open losses if the last record cannot be read, and end where a restore has ended them", () => {
    const entry = sketchEntry({ beforeLosses: [hour(6)] });
    assert.deepEqual(backupOf({ lastEntry: entry, intact: undefined }, firstBackup[1]).entry.beforeLosses, [hour(6)]);
    assert.equal(backupOf({ lastEntry: entry }).entry.beforeLosses, undefined);
    assert.equal(backupOf(...firstBackup).entry.beforeLosses, undefined);
  });
});

describe("what a run reports of a stream", () => {
  const codes = (look: Partial<StreamInspection>, changes?: Changes, record = sketchRecord()) =>
    collectStreamFindings(sketchLook(look), record, changes && readingOf(changes)).map(({ code }) => code);
  const troubled = { missing: ["one"], ahead: ["two"] };

  it("is nothing if all is well", () => {
    assert.deepEqual([codes({}), codes({}, {}), codes(...firstBackup)], [[], [], []]);
  });

  it("is every finding", () => {
    const history = { notes: [{ code: "went-back", text: "" }], beforeLosses: [] } as const;
    const all = codes(troubled, { history, stored: { incomplete: "a key" } });
    assert.deepEqual(all, ["consumers-missing", "went-back", "incomplete", "consumer-ahead"]);
  });

  it("is the trouble of its consumers even if it is unchanged, and after publishers have passed them", () => {
    assert.deepEqual(codes(troubled), ["consumers-missing", "consumer-ahead"]);
    const { record } = backupOf({ consumers: [consumer("two", 200)], ahead: ["two"] });
    assert.deepEqual(codes({}, undefined, record), ["consumer-ahead"]);
  });
});
