import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { sketchRestore } from "../../../test/support/sketch-backup.ts";
import {
  ago,
  backedUp,
  byStream,
  minute,
  now,
  proven,
  sketchFacts,
  targets,
} from "../../../test/support/sketch-overview.ts";
import type { Targets } from "../../repository/reports/targets.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { Alarm, Failure } from "./alarm.ts";
import type { NewStream } from "./deleted-new-streams.ts";
import type { RepositoryFacts } from "./facts.ts";
import { overviewOf } from "./overview.ts";
import { accountAlarms, neverBackedUp } from "./target-alarms.ts";

type Finding = RepositoryFacts["unexpected"][number];

interface Given extends Partial<RepositoryFacts> {
  readonly own?: Partial<Targets>;
  readonly name?: string | null;
  readonly reason?: Finding;
  /** The stream that a follower has a cause for. */
  readonly stalled?: string;
}

const failure = (text: string): Failure => ({ text, hint: `hint of ${text}` });
const causes = (stalled: string | undefined) => (one: Pick<NewStream, "account" | "stream">) =>
  one.account === "APP" && one.stream === stalled ? failure("stalled") : undefined;
const finding = (text: string, more: Partial<Finding> = {}): Finding => ({
  account: "APP",
  stream: "A",
  code: "failed",
  text,
  at: ago(1),
  ...more,
});
const seen = (...streams: Partial<NewStream>[]): Given => {
  const content = { streams: streams.map((one) => ({ account: "APP", stream: "A", since: ago(30), ...one })) };
  return { newest: { "new-streams": { at: ago(1), content } } };
};

function alarmsOf(entries: readonly StreamEntry[], { own, name = "APP", reason, stalled, ...more }: Given = {}) {
  const facts = sketchFacts(entries, more, own);
  const { streams } = overviewOf(facts, now);
  return accountAlarms({ label: "app", name, streams, reason, facts, now: now.getTime(), causeOf: causes(stalled) });
}

/** Without the words. */
const outline = ({ text: _text, hint: _hint, cause: _cause, ...rest }: Alarm) => rest;
const ofAccount = { id: "no-backup app", kind: "no-backup", account: "APP", stream: null, until: null };
const ofStream = (stream: string, kind = "stream-not-backed-up") => ({
  id: `${kind} APP/${stream}`,
  kind,
  account: "APP",
  stream,
  until: null,
});

describe("the alarms for `rpo`", () => {
  const late = (since: string) => ({ ...ofAccount, since });
  const lateStream = (stream: string, since: string) => ({ ...ofStream(stream), since });
  const cases: readonly (readonly [name: string, backups: Record<string, string>, alarms: readonly object[]])[] = [
    ["are none at the limit", { A: ago(20) }, []],
    ["are one for the account just after it", { A: ago(20, 1) }, [late(ago(0, 1))]],
    ["are none within a stream's own longer limit", { LAX: ago(60) }, []],
    ["count from the account's newest backup", { A: ago(31), B: ago(30), C: ago(32) }, [late(ago(10))]],
    ["take the strictest limit for the account", { A: ago(6), VITAL: ago(6) }, [late(ago(1))]],
    ["are none for a stream at its limit", { A: ago(1), B: ago(20) }, []],
    [
      "name each stream past its own limit",
      { A: ago(1), B: ago(20, 1), LAX: ago(50), VITAL: ago(8) },
      [lateStream("B", ago(0, 1)), lateStream("VITAL", ago(3))],
    ],
    ["take streams within a tenth of the limit for one run", { A: ago(19), B: ago(21) }, [late(ago(-1))]],
    ["name a stream that is older than that", { A: ago(19), B: ago(21, 1) }, [lateStream("B", ago(1, 1))]],
    ["leave out a stream that became late with its account", { A: ago(30), B: ago(50) }, [late(ago(10))]],
    ["name one that was late before", { A: ago(30), B: ago(50, 1) }, [late(ago(10)), lateStream("B", ago(30, 1))]],
    ["are one if a backup is dated in the future", { A: ago(-2), B: ago(90) }, [ofAccount]],
    ["allow clocks to differ a little", { A: ago(-1) }, []],
    ["count from the targets without any backup", {}, [late(ago(80))]],
  ];
  for (const [name, backups, expected] of cases) {
    it(name, () => {
      const entries = Object.entries(backups).map(([stream, takenAt]) => backedUp(stream, takenAt));
      assert.deepEqual(alarmsOf(entries).map(outline), expected);
    });
  }

  it("count from the account's first stream, if all accounts are backed up and that is older than the targets", () => {
    const since = (given: Given) => alarmsOf([], given).map((one) => one.since);
    const older = seen({ since: ago(110) }, { since: ago(120) }, { account: "OTHER", since: ago(200) });
    const own = { allAccounts: true } as const;
    assert.deepEqual(since({ ...older, own }), [ago(100)]);
    assert.deepEqual(since(older), [ago(80)]);
    assert.deepEqual(since({ ...seen({}), own }), [ago(80)]);
    assert.deepEqual(since({ own }), [ago(80)]);
  });

  it("count from the first restore if all streams were gone", () => {
    const gone = ["A", "B"].map((stream) => backedUp(stream, ago(90), { vanishedAt: ago(80) }));
    const restores = [sketchRestore({ stream: "B", at: ago(25) }), sketchRestore({ stream: "A", at: ago(3) })];
    assert.deepEqual(alarmsOf(gone, { restores }).map(outline), [late(ago(5))]);
  });
});

describe("the cause of a late account", () => {
  const causeOf = (given: Given, entries = [backedUp("A", ago(30)), backedUp("B", ago(30))]) =>
    alarmsOf(entries, given)[0]?.cause;
  const reason = finding("refused", { stream: "*" });

  it("is the repository, else the agent's backup, else the last run, else a stalled stream", () => {
    const repository = failure("repository");
    const backup = failure("backup");
    assert.equal(causeOf({ stalled: "B", reason, failures: { backup, repository } }), "repository");
    assert.equal(causeOf({ stalled: "B", reason, failures: { backup } }), "backup");
    assert.equal(causeOf({ stalled: "B", reason }), "refused");
    assert.equal(causeOf({ stalled: "B" }), "stalled");
    assert.equal(causeOf({}), undefined);
  });

  it("is no failure that a backup has followed", () => {
    assert.equal(causeOf({ reason: { ...reason, at: ago(30) } }), undefined);
    assert.equal(causeOf({ reason: { ...reason, at: ago(200) } }, []), "refused");
  });

  it("is the choice of streams only if the account was reached, and has none that waits", () => {
    assert.notEqual(causeOf({}, []), undefined);
    assert.equal(causeOf(seen({ account: "OTHER" }), []), causeOf({}, []));
    const own = { accounts: ["APP", "OTHER"].map((name) => ({ label: name, name })) };
    assert.equal(causeOf({ ...seen({ account: "OTHER" }), own }, []), causeOf({}, []));
    assert.equal(causeOf({ ...seen({ account: "OTHER" }, {}), own }, []), undefined);
    assert.equal(causeOf({ name: null }, []), undefined);
  });
});

describe("the cause of a late stream", () => {
  const causeOf = (given: Given) => alarmsOf([backedUp("A", ago(30)), backedUp("B")], given)[0]?.cause;

  it("is its last failure or that of its account, since its backup", () => {
    const after = (...unexpected: Finding[]) => causeOf({ unexpected });
    assert.equal(after(finding("first"), finding("last")), "last");
    assert.equal(after(finding("account", { stream: "*" })), "account");
    assert.equal(after(finding("same run", { at: ago(30) })), "same run");
    for (const other of [{ at: ago(30, 1) }, { stream: "B" }, { account: "OTHER" }, { code: "went-back" } as const])
      assert.equal(after(finding("other", other)), undefined);
  });

  it("is otherwise the repository, or that it has stalled", () => {
    const failures = { repository: failure("repository") };
    assert.equal(causeOf({ stalled: "A", failures, unexpected: [finding("own")] }), "own");
    assert.equal(causeOf({ stalled: "A", failures }), "repository");
    assert.equal(causeOf({ stalled: "A" }), "stalled");
    assert.equal(causeOf({ stalled: "B" }), undefined);
  });
});

describe("the alarm for `rto`", () => {
  const drills = byStream({ A: proven(10 * minute), SLOW: proven(10 * minute + 1) });
  const entries = ["A", "SLOW", "UNDRILLED"].map((stream) => backedUp(stream));

  it("is raised for a stream whose drill took longer, if there is such a target", () => {
    assert.deepEqual(alarmsOf(entries, { drills }).map(outline), [ofStream("SLOW", "slow-restore")]);
    assert.deepEqual(alarmsOf(entries, { drills, own: { backWithinMs: null } }), []);
  });

  it("offers the restore of a tail only if there is one", () => {
    const hintOf = (given: Given) => alarmsOf(entries, { drills, ...given })[0]?.hint ?? "";
    assert.ok(hintOf({ tailShares: byStream({ SLOW: 0.1 }) }).includes("relight restore latest APP/SLOW --tail"));
    assert.ok(!hintOf({}).includes("--tail"));
  });
});

describe("the alarm for a stream without a backup", () => {
  const waiting = ({ own, stalled, ...more }: Given) =>
    neverBackedUp(sketchFacts([], more, own), { ...targets, ...own }, now.getTime(), causes(stalled));

  it("is raised after the stream's own limit, or if its time is in the future", () => {
    const streams = seen(
      { since: ago(20) },
      { stream: "B", since: ago(20, 1) },
      { stream: "LAX" },
      { stream: "VITAL", since: ago(6) },
    );
    assert.deepEqual(waiting(streams).map(outline), [
      { ...ofStream("B"), since: ago(0, 1) },
      { ...ofStream("VITAL"), since: ago(1) },
    ]);
    assert.equal(waiting(seen({ since: ago(-5) })).length, 1);
  });

  it("is raised at once for a backup that failed, if all accounts are backed up", () => {
    const fresh = seen({ since: ago(2) });
    const count = (...unexpected: Finding[]) => waiting({ ...fresh, own: { allAccounts: true }, unexpected }).length;
    assert.equal(count(finding("refused", { at: ago(2) })), 1);
    assert.equal(count(), 0);
    for (const other of [{ at: ago(2, 1) }, { stream: "B" }, { code: "incomplete" } as const])
      assert.equal(count(finding("other", other)), 0);
    assert.deepEqual(waiting({ ...fresh, unexpected: [finding("refused")] }), []);
  });

  it("has the stream's failure as its cause, else the account's, else the agent's, else that it has stalled", () => {
    const causeOf = (given: Given) => waiting({ ...seen({}), ...given })[0]?.cause;
    const others = { failures: { "first-backup": failure("agent") }, stalled: "A" };
    const ofAll = finding("account", { stream: "*" });
    assert.equal(causeOf({ ...others, unexpected: [finding("own"), ofAll] }), "own");
    assert.equal(causeOf({ ...others, unexpected: [ofAll] }), "account");
    assert.equal(causeOf(others), "agent");
    assert.equal(causeOf({ stalled: "A" }), "stalled");
    assert.ok(causeOf({}));
  });
});
