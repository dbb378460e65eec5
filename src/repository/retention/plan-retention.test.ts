import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { retentionFacts } from "../../../test/support/retention-facts.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { dayMs } from "../../time/duration.ts";
import { planRetention, type RetentionFacts, type StreamBackups } from "./plan-retention.ts";
import { checkPolicy, type ForgetPolicy, StreamPolicies } from "./policy.ts";

/** Snapshot 1 is of 29 December, and there is one at noon on each day until 3 January. Its id is its position. */
const snapshots = [1, 2, 3, 4, 5, 6].map((position) => ({
  id: String(position),
  name: `snapshots/${position}`,
  time: new Date(Date.parse("2025-12-28T12:00Z") + position * dayMs),
}));
const now = new Date("2026-01-03T13:00Z");

const positions = (...list: readonly number[]): SequenceRanges => SequenceRanges.from(list.map((at) => [at, at]));
const listOf = (set: SequenceRanges): readonly number[] => [1, 2, 3, 4, 5, 6].filter((at) => set.has(at));

function backupsOf(key: string, fields: Partial<StreamBackups> = {}): StreamBackups {
  const [stream = "", account = "APP"] = key.split("/").reverse();
  const stored = positions(1, 2, 3, 4, 5, 6);
  const none = { expired: positions(), uncounted: positions(), beforeLosses: [], beforeDeletions: [], fallbacks: [] };
  return { account, stream, stored, lastBackups: ["6"], ...none, ...fields };
}

/** The backups that each stream keeps, and last the snapshots that stay. */
function kept(streams: readonly StreamBackups[], policy: ForgetPolicy, facts: Partial<RetentionFacts> = {}) {
  const plan = planRetention(retentionFacts(snapshots, { now, streams, ...facts }), policy);
  const remaining = plan.snapshots.flatMap(({ snapshot, reasons }) => (reasons.length > 0 ? Number(snapshot.id) : []));
  for (const [index, { kept, removed }] of plan.streams.entries()) {
    assert.deepEqual(listOf(kept.union(removed)), listOf(streams[index]?.stored ?? assert.fail()));
    assert.ok(listOf(kept).every((position) => remaining.includes(position)));
  }
  return [...plan.streams.map((decision) => listOf(decision.kept)), remaining];
}

describe("the plan of retention", () => {
  const logs = backupsOf("LOGS_EU");
  const ledger = backupsOf("LEDGER");
  const other = backupsOf("OTHER");
  const perStream = [
    { match: "LOGS_*", last: 1 },
    { match: "LEDGER", daily: 4, yearly: 7 },
  ];

  it("RT-01: gives each stream the backups of its own rules, and says which rule keeps each", () => {
    const policy = { daily: 2, perStream };
    assert.deepEqual(kept([logs, ledger, other], policy), [[6], [3, 4, 5, 6], [5, 6], [3, 4, 5, 6]]);
    const { streams } = planRetention(retentionFacts(snapshots, { now, streams: [ledger] }), policy);
    assert.deepEqual(
      Object.fromEntries([...(streams[0]?.reasons ?? [])].map(([reason, set]) => [reason, listOf(set)])),
      {
        daily: [3, 4, 5, 6],
        yearly: [3, 6],
        "last backup of a stream": [6],
      },
    );
  });

  it("RT-01: takes the last matching pattern, and tells accounts apart", () => {
    const policy = {
      last: 1,
      perStream: [
        { match: "LEDGER", last: 3 },
        { match: "TEST/*", last: 2 },
      ],
    };
    assert.deepEqual(kept([ledger, backupsOf("TEST/LEDGER")], policy), [
      [4, 5, 6],
      [5, 6],
      [4, 5, 6],
    ]);
  });

  it("RT-02: keeps snapshots whole unless the policy has rules for single streams", () => {
    const streams = [logs, backupsOf("LEDGER", { beforeLosses: ["2"] })];
    const holds = [{ snapshot: "4", streams: ["APP/LEDGER"] }];
    assert.deepEqual(kept(streams, { last: 1 }, { holds }), [
      [2, 4, 6],
      [2, 4, 6],
      [2, 4, 6],
    ]);
    assert.deepEqual(kept(streams, { last: 1, perStream: perStream.slice(0, 1) }, { holds }), [
      [6],
      [2, 4, 6],
      [2, 4, 6],
    ]);
  });

  it("RT-03: removes no last backup, no backup before an open loss and nothing that is held, whatever is asked", () => {
    const gone = backupsOf("GONE", { stored: positions(1, 2, 3, 4), lastBackups: ["4"], beforeLosses: ["1"] });
    const holds = [{ snapshot: "2" }];
    for (const policy of [{ withinMs: 0 }, { only: ["1", "2", "3", "4", "5", "6"] }])
      assert.deepEqual(kept([gone, logs], { ...policy, streams: ["*"] }, { holds }), [
        [1, 2, 4],
        [2, 6],
        [1, 2, 4, 6],
      ]);
  });

  it("RT-04: leaves the streams and snapshots alone that are not named", () => {
    const all = [1, 2, 3, 4, 5, 6];
    assert.deepEqual(kept([logs, ledger], { last: 1, streams: ["LOGS_EU"] }), [[6], all, all]);
    assert.deepEqual(kept([logs, ledger], { only: ["2"], streams: ["LOGS_EU"] }), [[1, 3, 4, 5, 6], all, all]);
    assert.deepEqual(kept([logs], { last: 1, streams: [] }), [all, all]);
    const late = backupsOf("LOGS_EU", { stored: positions(3, 4, 5, 6) });
    assert.deepEqual(kept([late], { last: 1, streams: ["LOGS_EU"] }), [[6], [1, 2, 6]]);
  });

  it("RT-04: lets a minimum add to a stream's rules, and never shorten them", () => {
    assert.deepEqual(kept([logs, ledger], { last: 2, atLeast: perStream }), [
      [5, 6],
      [3, 4, 5, 6],
      [3, 4, 5, 6],
    ]);
  });

  it("RT-05: ages the backups of a released stream by the site's snapshots, also if no other stream is left", () => {
    const tenant = backupsOf("TENANT", { stored: positions(1, 2, 3, 4), lastBackups: [] });
    const policy = (daily: number) => ({ last: 1, perStream: [{ match: "TENANT", daily }] });
    assert.deepEqual(kept([tenant], policy(3)), [[4], [4, 5, 6]]);
    assert.deepEqual(kept([tenant], policy(2)), [[], [5, 6]]);
  });

  it("RT-05: lets the last backup before an expected deletion stand for its period, as long as that is kept", () => {
    const tenant = backupsOf("TENANT", { stored: positions(1, 2), lastBackups: [], beforeDeletions: ["2"] });
    const keptWith = (rules: object) => kept([tenant], { last: 1, perStream: [{ match: "TENANT", ...rules }] })[0];
    const rules = [{ monthly: 2 }, { monthly: 1 }, { daily: 4 }, { last: 4 }];
    assert.deepEqual(rules.map(keptWith), [[2], [], [], []]);
  });

  it("RT-05: keeps the end of each lifetime of a name for its period", () => {
    const tenant = backupsOf("TENANT", { stored: positions(1, 2, 4, 6), beforeDeletions: ["1", "2", "4"] });
    const keptWith = (rules: object) => kept([tenant], { last: 1, perStream: [{ match: "TENANT", ...rules }] })[0];
    assert.deepEqual([{ monthly: 2 }, { monthly: 1 }, { daily: 1 }].map(keptWith), [[1, 2, 4, 6], [4, 6], [6]]);
  });

  it("RT-23: counts only the runs that backed up a stream, with whole snapshots too", () => {
    const skipped = backupsOf("LEDGER", { uncounted: positions(4, 5, 6) });
    for (const rules of [{ last: 2 }, { daily: 2 }]) {
      assert.deepEqual(kept([skipped, other], { ...rules, streams: ["*"] }), [
        [2, 3, 6],
        [5, 6],
        [2, 3, 5, 6],
      ]);
      assert.deepEqual(kept([skipped, other], rules).at(-1), [2, 3, 5, 6]);
    }
    assert.deepEqual(kept([skipped], { last: 1, withinMs: 1.5 * dayMs, streams: ["*"] })[0], [3, 5, 6]);
  });

  it("RT-23: does not age a stream that is gone by runs that backed up nothing", () => {
    const failedRuns = positions(4, 5, 6);
    const tenant = backupsOf("TENANT", { stored: positions(1, 2), lastBackups: [] });
    const streams = [tenant, backupsOf("LEDGER", { uncounted: failedRuns })];
    assert.deepEqual(kept(streams, { last: 2, streams: ["*"] }, { failedRuns }), [[2], [2, 3, 6], [2, 3, 6]]);
  });

  it("RT-05: does not count a snapshot from which the stream has expired", () => {
    const thinned = backupsOf("LEDGER", { stored: positions(1, 2, 3, 4, 6), expired: positions(5) });
    assert.deepEqual(kept([thinned], { last: 2, streams: ["LEDGER"] })[0], [4, 6]);
  });

  it("RT-06: expires the MQTT streams of an account together", () => {
    const streams = [
      backupsOf("$MQTT_sess", { beforeLosses: ["1"] }),
      backupsOf("$MQTT_msgs"),
      backupsOf("EDGE/$MQTT_msgs"),
    ];
    const policy = { last: 2, perStream: [{ match: "APP/$MQTT_msgs", last: 3 }] };
    assert.deepEqual(kept(streams, policy).slice(0, 3), [
      [1, 4, 5, 6],
      [1, 4, 5, 6],
      [5, 6],
    ]);
    assert.deepEqual(kept(streams, { last: 1, streams: ["APP/$MQTT_msgs"] }).slice(0, 2), [
      [1, 6],
      [1, 6],
    ]);
  });

  it("keeps the backups that each stream's own log builds on", () => {
    const followed = new Map([
      [0, new Set(["6"])],
      [2 * dayMs, new Set(["4", "5", "6"])],
    ]);
    const policy = { last: 1, perStream: [{ match: "LOGS_*", last: 1, momentsMs: 0 }] };
    assert.deepEqual(kept([logs, ledger], policy, { followed }), [[6], [4, 5, 6], [4, 5, 6]]);
  });
});

describe("a policy with rules per stream", () => {
  it("keeps a stream's log no longer than its only rule allows", () => {
    const momentsMs = (rules: object): number =>
      new StreamPolicies({ last: 1, momentsMs: 30, perStream: [{ match: "S", ...rules }] }).momentsMsOf(backupsOf("S"));
    assert.deepEqual(
      [{ withinMs: 7 }, { withinMs: 7, daily: 1 }, { withinMs: 7, momentsMs: 9 }, { withinMs: 70 }].map(momentsMs),
      [7, 30, 9, 30],
    );
  });

  it("RT-04: is refused if a stream's rules keep nothing, or cannot be meant", () => {
    const faulty = [[{ match: "S" }], [{ match: "S", dayly: 1 }], [{ last: 1 }], [null], "S"];
    for (const perStream of faulty)
      assert.throws(() => checkPolicy({ last: 1, perStream } as ForgetPolicy), { code: "USAGE" });
  });
});
