import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  backup,
  before,
  remembered,
  replicated,
  type Situation,
  sketchRequest,
  three,
  unanswered,
} from "../../../test/support/sketch-situation.ts";
import type { LedgerConsumer, LedgerStream } from "../state/ledger.ts";
import {
  blockersOf,
  type Coverage,
  coverageOf,
  coverageOfLoss,
  givenUp,
  lossBlocker,
  placedStream,
} from "./coverage.ts";
import type { LostStream } from "./find-lost-streams.ts";
import { defaultThresholds, type UsableBackup } from "./plan-request.ts";
import { type View, viewOf } from "./view.ts";

const created = "2026-01-01T00:00:00Z";
const newer = "2026-01-01T11:00:00Z";
const foreign = "2025-06-01T00:00:00Z";
const { freshBackupMs, stuckMs } = defaultThresholds;
/** How long the silent servers have been silent. */
const silentMs = 25_000;
const counters = (lastSeq: number) => ({ messages: lastSeq, bytes: lastSeq, firstSeq: 1, lastSeq, deleted: 0 });
const loss = { foundAt: before(20_000), isCertain: true, firstSeq: 401, lastSeq: 500, until: before(20_000) };
const saved = (lastSeq = 500, changes: Partial<UsableBackup> = {}): UsableBackup =>
  backup("ONE", lastSeq, { created, ...changes });
const owed = {
  since: before(0),
  because: "n3 was removed",
  backup: saved().path,
  created,
  takenAt: saved().takenAt,
  lastSeq: 400,
  messages: 400,
};
const anew = { created: newer, counters: counters(20), countersAt: before(26_000) };

interface Sketch extends Partial<Situation> {
  /** What the ledger has of the stream; null: no entry. */
  readonly known?: Partial<LedgerStream> | null;
}

/** Unless the sketch says otherwise, ONE had 500 messages on n3, which is gone, and a recent backup has them all. */
function viewWith({ known = {}, ...situation }: Sketch): View {
  const memory = known ? [remembered("ONE", ["n3"], known)] : [];
  const gone = { servers: ["n1", "n2", "!n3"], offline: ["n3"], words: { gone: ["n3"] }, silentMs };
  return viewOf(sketchRequest({ ...gone, streams: [unanswered("ONE")], memory, backups: [saved()], ...situation }));
}

/** All servers answer, and ONE is on n3 with so many messages. */
const answering = (lastSeq: number): Sketch => ({
  servers: three,
  words: {},
  streams: [replicated("ONE", ["+n3"], "n3", { lastSeq })],
});

const verdictOf = (coverage: Coverage): string =>
  (["isOwn", "covered", "unsure", "fresh", "released"] as const).filter((flag) => coverage[flag]).join(" ");
const fresh = "isOwn covered fresh";
const covered = "isOwn covered";
const unsure = "isOwn unsure";
const short = "isOwn";
const none = "";

describe("what a backup covers", () => {
  const seenBeforeDeath = (ms: number): Partial<LedgerStream> => ({ countersAt: before(silentMs + ms) });
  /** n3 fell silent an hour before n4, just after the baseline. */
  const twoDeaths = (servers: readonly string[]): Sketch => ({
    servers: ["n1", "n2", "n5", "!n3", "!n4"],
    silentMs: 3_600_000,
    server: { n4: { lastSeen: before(silentMs) } },
    known: { servers, countersAt: before(3_601_000) },
  });
  const rules: readonly (readonly [string, Sketch, string])[] = [
    ["everything, if it reaches the baseline", {}, fresh],
    ["everything, if it reaches further", { backups: [saved(501)] }, fresh],
    ["not everything, if it lacks one sequence", { backups: [saved(499)] }, short],
    ["everything, with fewer messages up to the same sequence", { backups: [saved(500, { messages: 1 })] }, fresh],
    ["not everything, with as many messages", { known: { counters: { ...counters(600), messages: 500 } } }, short],
    ["nothing, if there is none", { backups: [] }, none],
    ["nothing of another stream", { backups: [saved(900, { created: foreign })] }, none],
    ["nothing of another account", { backups: [saved(500, { account: "OTHER" })] }, none],
    ["the stream that was restored from it", { known: { created: newer, restoredFrom: [created] } }, fresh],
    ["a stream by any of its creation times", { known: { created: newer, createdToo: [created] } }, fresh],
    ["a stream without a creation time", { known: { created: null, restoredFrom: [foreign] } }, fresh],
    ["a stream that has vanished", { streams: [] }, fresh],
    ["perhaps everything, without a ledger", { known: null }, unsure],
    ["perhaps everything, without a baseline", { known: { counters: null } }, unsure],
    ["perhaps everything, after a move", { known: { servers: ["n1"] } }, unsure],
    ["not everything after a move, if it is short", { known: { servers: ["n1"] }, backups: [saved(499)] }, short],

    ["not everything of a silent stream with an open loss", { known: { loss } }, short],
    ["not everything of a vanished stream with an open loss", { known: { loss }, streams: [] }, short],
    ["everything, if that loss is not certain", { known: { loss: { ...loss, isCertain: false } } }, fresh],
    ["everything, if that stream answers", { ...answering(400), known: { loss } }, fresh],
    [
      "a pending restore, despite a higher baseline and a loss",
      { known: { owed, loss }, backups: [saved(400)] },
      fresh,
    ],
    [
      "a pending restore without a baseline",
      { known: { owed, counters: null, countersAt: null }, backups: [saved(400)] },
      covered,
    ],
    ["no pending restore of a longer backup", { known: { owed, counters: counters(1) }, backups: [saved(399)] }, short],

    ["the newer of two streams", { known: { anew, loss }, backups: [saved(20, { created: newer })] }, fresh],
    ["not all of the newer stream", { known: { anew }, backups: [saved(19, { created: newer })] }, short],
    ["nothing of the newer stream, if it is of the older", { known: { anew, restoredFrom: [created] } }, none],

    ["without a question up to a day", { backups: [saved(500, { takenAt: before(freshBackupMs) })] }, fresh],
    ["only with a question after that", { backups: [saved(500, { takenAt: before(freshBackupMs + 1) })] }, covered],
    ["without a question if the server died soon after the baseline", { known: seenBeforeDeath(stuckMs) }, fresh],
    ["only with a question if it lived longer", { known: seenBeforeDeath(stuckMs + 1) }, covered],
    ["without a question if the server answers", { ...answering(0), known: seenBeforeDeath(2 * stuckMs) }, fresh],
    ["without a question if another server died later", twoDeaths(["n3"]), fresh],
    ["only with a question if one of its servers died later", twoDeaths(["n3", "n4"]), covered],
    ["the same in any order of its servers", twoDeaths(["n4", "n3", "n9"]), covered],
    ["only with a question if nobody knows where the stream was", { known: { servers: [] } }, covered],
  ];
  for (const [rule, sketch, verdict] of rules) {
    it(rule, () => {
      const view = viewWith(sketch);
      assert.equal(verdictOf(coverageOf(view, "APP", "ONE")), verdict);
      const isBlocked = verdict === short || verdict === none;
      assert.equal(lossBlocker(view, "APP", "ONE")?.code, isBlocked ? "r1-uncovered" : undefined);
    });
  }

  it("the older of two streams, if that one is meant", () => {
    const coverage = coverageOf(viewWith({ known: { anew } }), "APP", "ONE", "lost");
    assert.deepEqual([verdictOf(coverage), coverage.baseline?.lastSeq], [fresh, 500]);
  });

  it("does not matter for a stream that is released, by its key or with its account", () => {
    const isBlocked = (key: string): boolean =>
      lossBlocker(viewWith({ backups: [], words: { released: [key] } }), "APP", "ONE") !== null;
    assert.deepEqual(["APP/ONE", "APP/*", "APP/TWO", "B/ONE", "B/*"].map(isBlocked), [false, false, true, true, true]);
  });

  it("is told with the unwatched time of any server that is gone, if nobody knows where the stream was", () => {
    const { text } = coverageOf(viewWith({ known: { servers: [], ...seenBeforeDeath(3_600_000) } }), "APP", "ONE");
    assert.ok(text.includes(before(silentMs + 3_600_000)), text);
  });

  it("is noted when the last replica is given up, with what it may lack", () => {
    const noted = (sketch: Sketch) => {
      const { backup, lacks } = givenUp("APP", "ONE", coverageOf(viewWith(sketch), "APP", "ONE"));
      return [backup?.lastSeq, lacks === null ? "whole" : typeof lacks];
    };
    assert.deepEqual([{}, { backups: [saved(499)] }, { known: null }, { backups: [] }].map(noted), [
      [500, "whole"],
      [499, "string"],
      [500, "string"],
      [undefined, "string"],
    ]);
  });
});

describe("the consumers in a backup", () => {
  const consumer = (name: string, ackFloor: number | null, durable = true): LedgerConsumer => ({
    name,
    durable,
    replicas: 1,
    servers: ["n3"],
    delivered: 90,
    ackFloor,
  });
  const judged = (consumers: readonly LedgerConsumer[], inBackup: Record<string, number> | null) => {
    const listed = inBackup && Object.entries(inBackup).map(([name, ackFloor]) => ({ name, ackFloor }));
    const view = viewWith({ known: { consumers }, backups: [saved(500, { consumers: listed })] });
    const coverage = coverageOf(view, "APP", "ONE");
    return [verdictOf(coverage), ...coverage.consumersBehind];
  };

  it("may be behind, but a durable one that is missing needs a question", () => {
    const a = consumer("a", 80);
    const b = consumer("b", null);
    const aBehind = { name: "a", ackFloor: 80, inBackup: 79 };
    assert.deepEqual(judged([a, b], { a: 80, b: 0 }), [fresh]);
    assert.deepEqual(judged([a, b], { a: 79, b: 0 }), [fresh, aBehind]);
    assert.deepEqual(judged([a, b], { a: 79 }), [covered, aBehind, { name: "b", ackFloor: null, inBackup: null }]);
    assert.deepEqual(judged([consumer("a", 80, false)], {}), [fresh]);
    assert.deepEqual(judged([a], null), [fresh]);
  });

  it("are not compared with those of an older stream of the name", () => {
    const known = { anew, consumers: [consumer("a", 80)] };
    const view = viewWith({ known, backups: [saved(20, { created: newer, consumers: [] })] });
    assert.deepEqual(coverageOf(view, "APP", "ONE").consumersBehind, []);
  });
});

describe("the restore of a lost stream", () => {
  const lostIn = (view: View, changes: Partial<LostStream> = {}): LostStream => ({
    account: "APP",
    name: "ONE",
    key: "APP/ONE",
    why: "",
    blockers: [],
    stub: true,
    health: view.streamsByKey.get("APP/ONE") ?? null,
    ...changes,
  });
  const tooShort = { backups: [saved(499)] };
  const emptied = { ...answering(0), ...tooShort };
  const vanished = { ...emptied, streams: [] };
  const ofOther = { backups: [saved(500, { created: foreign })] };
  const cutOff = { cutOff: { wait: null } };
  const noBaseline = { backups: [], known: { counters: null } };
  const rules: readonly (readonly [string, Sketch, Partial<LostStream>, "goes on" | "is blocked"])[] = [
    ["with a backup that covers it", {}, {}, "goes on"],
    ["with a backup that may cover it", { known: null }, {}, "goes on"],
    ["with a short backup while its disk may come back", tooShort, {}, "is blocked"],
    ["with a short backup if it is released", { ...tooShort, words: { released: ["APP/ONE"] } }, {}, "goes on"],
    ["with a short backup if its server has it empty", emptied, {}, "goes on"],
    ["with a short backup if its server does not have it", vanished, {}, "goes on"],
    ["with the backup of another stream", { ...emptied, ...ofOther }, {}, "is blocked"],
    [
      "if one of its servers is silent",
      { ...vanished, servers: ["n1", "!n2", "n3"], known: { servers: three } },
      {},
      "is blocked",
    ],
    ["if one of its servers is not known", { ...vanished, known: { servers: ["n3", "n9"] } }, {}, "is blocked"],
    ["if nobody knows its servers", { ...vanished, known: { servers: [] } }, {}, "is blocked"],
    ["if it has no leader", { ...emptied, streams: [replicated("ONE", ["+n3"], null)] }, {}, "is blocked"],
    ["if it answers, and nothing else knows it", { ...answering(0), known: null, backups: [] }, {}, "is blocked"],
    ["if only a backup knows it", { known: null, streams: [], backups: [] }, {}, "goes on"],
    ["if only the cluster knows it", { known: null, backups: [] }, {}, "is blocked"],
    ["if it has no baseline, after a cut-off restore", noBaseline, cutOff, "goes on"],
    ["if it has no baseline otherwise", noBaseline, {}, "is blocked"],
    ["if it has a baseline, after a cut-off restore", tooShort, cutOff, "is blocked"],
  ];
  for (const [rule, sketch, changes, outcome] of rules) {
    it(`${outcome} ${rule}`, () => {
      const view = viewWith(sketch);
      const lost = lostIn(view, changes);
      const codes = blockersOf(view, lost, coverageOfLoss(view, lost)).map(({ code }) => code);
      assert.deepEqual(codes, outcome === "goes on" ? [] : ["r1-uncovered"]);
    });
  }

  const chosen = (sketch: Sketch, changes: Partial<LostStream>) => {
    const view = viewWith(sketch);
    const coverage = coverageOfLoss(view, lostIn(view, changes));
    return [verdictOf(coverage), coverage.backup === null ? null : coverage.backup.lastSeq];
  };

  it("uses a backup only if that has one of the lost messages", () => {
    const wentBack = { wentBack: loss };
    assert.deepEqual(chosen({ backups: [saved(401)] }, wentBack), [short, 401]);
    assert.deepEqual(chosen({ backups: [saved(400)] }, wentBack), [none, null]);
    assert.deepEqual(chosen({ backups: [saved(500, { takenAt: before(0) })] }, wentBack), [none, null]);
    assert.deepEqual(chosen({ backups: [saved(400, { created: foreign })] }, wentBack), [none, 400]);
  });

  it("uses the backup of the older stream if that one is lost", () => {
    const both = { known: { anew }, backups: [saved(), saved(20, { created: newer })] };
    assert.deepEqual(chosen(both, { hasWrittenSuccessor: true }), [fresh, 500]);
    assert.deepEqual(chosen(both, {}), [fresh, 20]);
  });

  it("uses the backup that shows the loss, which the ledger can only judge if it is of the known stream", () => {
    const own = saved();
    const shorter = saved(499);
    const other = saved(900, { created: foreign, account: null });
    assert.deepEqual(chosen({ backups: [own] }, { shownBy: own }), [fresh, 500]);
    assert.deepEqual(chosen({ backups: [shorter] }, { shownBy: shorter }), [unsure, 499]);
    assert.deepEqual(chosen({ backups: [own, other] }, { shownBy: other }), [unsure, 900]);
  });

  it("takes the placement from the stream, or else from its backup", () => {
    const settingsOf = (sketch: Sketch) => {
      const view = viewWith(sketch);
      return placedStream(view, lostIn(view), coverageOf(view, "APP", "ONE"))?.settings?.replicas;
    };
    const { config } = replicated("ONE", ["+n1", "+n2"], "n1");
    const backups = [saved(500, { settings: "replicas" in config ? config : null })];
    const sketches = [{ ...answering(0), backups }, { backups }, { backups: [] }, { backups, streams: [] }];
    assert.deepEqual(sketches.map(settingsOf), [1, 2, undefined, undefined]);
  });
});
