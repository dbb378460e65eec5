import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { planLines, stepOf } from "../../../test/support/check-plan.ts";
import {
  backup,
  before,
  remembered,
  replicated,
  type Situation,
  unanswered,
} from "../../../test/support/sketch-situation.ts";
import type { Probe } from "../state/cluster-state.ts";
import type { LedgerStream } from "../state/ledger.ts";
import type { UsableBackup } from "./plan-request.ts";

const old = "2026-01-01T00:00:00Z";
const newer = "2026-01-01T11:00:00Z";
const counters = (lastSeq: number): NonNullable<LedgerStream["counters"]> => ({
  messages: lastSeq,
  bytes: lastSeq,
  firstSeq: 1,
  lastSeq,
  deleted: 0,
});
/** n3, which has the only replica of ONE, is gone. */
const gone = (memory: Partial<LedgerStream>, ...backups: readonly UsableBackup[]): Situation => ({
  servers: ["n1", "n2", "!n3", "n4"],
  offline: ["n3"],
  words: { gone: ["n3"] },
  streams: [unanswered("ONE")],
  memory: [remembered("ONE", ["n3"], { created: old, ...memory })],
  backups,
});
const removal = (situation: Situation): readonly string[] =>
  stepOf(situation, "peer-remove:n3").blockers.map(({ code }) => code);

describe("a backup that lacks the last messages that were seen", () => {
  const short = backup("ONE", 480, { created: old });
  const memory = [remembered("ONE", ["n3"], { created: old, counters: counters(500) })];
  const emptied = (lastSeq: number, one = short): Situation => ({
    servers: ["n1", "n2", "n3"],
    words: { ifExists: "merge" },
    streams: [replicated("ONE", ["+n3"], "n3", { lastSeq, created: old })],
    memory,
    backups: [one],
  });
  const blockers = (situation: Situation, id: string): readonly string[] =>
    stepOf(situation, id).blockers.map(({ code }) => code);

  it("is restored if the server has returned empty, also after new messages, but not without a question", () => {
    for (const situation of [emptied(0), emptied(5)]) {
      assert.deepEqual(blockers(situation, "restore:APP/ONE"), []);
      assert.equal(stepOf(situation, "restore:APP/ONE").safe, false);
    }
    assert.deepEqual(blockers(emptied(0), "delete-stub:APP/ONE"), []);
  });

  it("gives up no disk that may come back, and is not taken for another stream's", () => {
    assert.deepEqual(blockers(gone({ counters: counters(500) }, short), "delete-stub:APP/ONE"), ["r1-uncovered"]);
    const other = backup("ONE", 480, { created: "2025-06-01T00:00:00Z" });
    assert.deepEqual(blockers(emptied(0, other), "restore:APP/ONE"), ["r1-uncovered"]);
  });
});

describe("which backup counts", () => {
  it("CP-100: a backup of another stream with the same name does not count, however far it reaches", () => {
    const other = gone({}, backup("ONE", 9_000, { created: "2025-06-01T00:00:00Z" }));
    assert.deepEqual(removal(other), ["r1-uncovered"]);
    const [said] = stepOf(other, "peer-remove:n3").blockers;
    assert.match(
      said?.text ?? "",
      /sequence 9000 \(.*\)\. The backup belongs to a different stream with the same name \(created 2025-06-01/,
    );
    const both = gone(
      {},
      backup("ONE", 9_000, { created: newer }),
      backup("ONE", 500, { created: old, path: "right" }),
    );
    assert.deepEqual(removal(both), []);
    assert.equal(stepOf(both, "restore:APP/ONE").arguments.backup, "right");
  });

  it("CP-100: a backup of the stream that it was restored from counts", () => {
    const restored = { created: newer, restoredFrom: [old] };
    assert.deepEqual(removal(gone(restored, backup("ONE", 500, { created: old }))), []);
    assert.deepEqual(removal(gone(restored, backup("ONE", 500, { created: "2025-06-01T00:00:00Z" }))), [
      "r1-uncovered",
    ]);
  });

  it("CP-101: if a stream was created again and filled, the new one is what would be lost", () => {
    const anew = { created: newer, counters: counters(1_000), countersAt: before(26_000) };
    assert.deepEqual(removal(gone({ anew }, backup("ONE", 500, { created: old }))), ["r1-uncovered"]);
    assert.deepEqual(removal(gone({ anew }, backup("ONE", 999, { created: newer }))), ["r1-uncovered"]);
    const covered = gone({ anew }, backup("ONE", 1_000, { created: newer }));
    assert.deepEqual(removal(covered), []);
    assert.equal(stepOf(covered, "restore:APP/ONE").arguments.lastSeq, 1_000);
  });

  it("CP-101: a new stream that is now empty is restored as the new one; the old one only if it is named", () => {
    const anew = { created: newer, counters: counters(1_000), countersAt: before(26_000) };
    const backups = [backup("ONE", 1_000, { created: newer }), backup("ONE", 500, { created: old, path: "old" })];
    const seen = (lastSeq: number, words: Situation["words"] = {}): Situation => ({
      servers: ["n1", "n2", "n3"],
      streams: [replicated("ONE", ["+n1"], "n1", { created: newer, lastSeq })],
      memory: [remembered("ONE", ["n1"], { created: old, anew })],
      backups,
      words,
    });
    assert.deepEqual(planLines(seen(0)), ["delete-stub:APP/ONE ready safe", "restore:APP/ONE later safe"]);
    assert.equal(stepOf(seen(0), "restore:APP/ONE").arguments.lastSeq, 1_000);
    assert.deepEqual(planLines(seen(1_000)), ["restore:APP/ONE blocked"]);
    assert.equal(stepOf(seen(1_000, { restore: ["APP/ONE"] }), "restore:APP/ONE").arguments.backup, "old");
  });

  it("CP-102: a backup without an account counts for the stream with its creation time if two accounts have one", () => {
    const theirs = remembered("ONE", ["n1"], { account: "OTHER", created: newer });
    const stream = { ...replicated("ONE", ["+n1"], "n1", { created: newer }), account: "OTHER" };
    const withOther = (probe: Probe): Probe => ({
      ...probe,
      accounts: [...probe.accounts, { name: "OTHER", inventory: "complete", streams: [stream] }],
    });
    const two = (created: string | null): Situation => {
      const situation = gone({}, backup("ONE", 500, { account: null, created }));
      const memory = [...(situation.memory ?? []), theirs];
      return { ...situation, memory, earlier: withOther, later: withOther };
    };
    assert.deepEqual(removal(two(old)), []);
    for (const created of [newer, null]) {
      assert.deepEqual(removal(two(created)), ["r1-uncovered"]);
      assert.match(stepOf(two(created), "peer-remove:n3").blockers[0]?.text ?? "", /may belong to OTHER\/ONE/);
    }
  });

  it("CP-102: tells streams of two accounts that were created in the same second apart by their messages", () => {
    const trace = (lastSeq: number, second: number) => ({
      ...counters(lastSeq),
      firstTime: `2026-01-01T00:00:0${second}Z`,
      lastTime: `2026-01-01T00:00:0${second}Z`,
    });
    const situation = gone(
      { counters: trace(500, 1) },
      backup("ONE", 900, { account: null, created: "2026-01-01T00:00:00.400Z", trace: trace(900, 2), path: "theirs" }),
      backup("ONE", 500, { account: null, created: "2026-01-01T00:00:00.004Z", trace: trace(500, 1), path: "ours" }),
    );
    const theirs = remembered("ONE", ["n1"], { account: "OTHER", created: "2026-01-01T00:00:00.400Z" });
    const both = { ...situation, memory: [...(situation.memory ?? []), theirs] };
    assert.equal(stepOf(both, "restore:APP/ONE").arguments.backup, "ours");
  });

  it("CP-21: tells the placement of a dead stream, whose leftovers are not deleted if no server can take it", () => {
    const settings = {
      replicas: 1,
      storage: "file",
      retention: "limits",
      placement: { tags: ["ssd"] },
      maxBytes: -1,
      allowDirect: false,
      sealed: false,
      mirror: null,
      sources: [],
    } as const;
    const situation = gone({}, backup("ONE", 500, { settings }));
    const add = stepOf(situation, "add-node:with the tags ssd");
    assert.equal(add.by, "operator");
    for (const id of ["delete-stub:APP/ONE", "restore:APP/ONE"])
      assert.ok(stepOf(situation, id).after.includes(add.id));
  });

  it("says when Relight last looked, if that was long before the server died", () => {
    const stale = gone({ countersAt: before(3 * 86_400_000) }, backup("ONE", 500));
    const said = stepOf(stale, "peer-remove:n3").evidence.join();
    assert.match(said, /The stream was last seen at 2025-12-29T12:00:00.000Z, up to 3 days before its server failed/);
    assert.equal(stepOf(stale, "restore:APP/ONE").safe, false);
    assert.doesNotMatch(stepOf(gone({}, backup("ONE", 500)), "peer-remove:n3").evidence.join(), /unknown/);
  });

  it("says that messages come back that were acknowledged or purged since the backup", () => {
    const taken = gone({ counters: { ...counters(500), messages: 10 } }, backup("ONE", 500));
    assert.match(stepOf(taken, "restore:APP/ONE").risk, /will reappear \(backup: 500 messages, stream: 10\)/);
    assert.doesNotMatch(stepOf(gone({}, backup("ONE", 500)), "restore:APP/ONE").risk, /will reappear/);
    const newer = gone({ counters: counters(20) }, backup("ONE", 500));
    assert.doesNotMatch(stepOf(newer, "restore:APP/ONE").risk, /will reappear/);
  });
});
