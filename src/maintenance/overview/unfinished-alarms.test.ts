import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { hintText } from "../../hints/hint.ts";
import type { RestoreRecord } from "../../repository/restores/restore-records.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { noFacts, type RepositoryFacts } from "./facts.ts";
import { unfinishedAlarms } from "./unfinished-alarms.ts";

const at = (time: string): string => `2026-12-18T${time}:00.000Z`;
const orders = { account: "APP", stream: "ORDERS" };
const note = { ...orders, since: at("10:00") };
const looked = (...left: readonly (typeof orders)[]): RepositoryFacts["seen"] => ({ accounts: new Set(["APP"]), left });
const ids = (facts: Partial<RepositoryFacts>): readonly string[] =>
  unfinishedAlarms({ ...noFacts, ...facts }).map(({ id }) => id);
const blocked = "unfinished APP/ORDERS blocked";

function toldAt(time: string, facts: Partial<RepositoryFacts>): RepositoryFacts["newest"] {
  const lasting = unfinishedAlarms({ ...noFacts, ...facts }).map((alarm) => ({
    ...alarm,
    hint: hintText(alarm.hint),
    since: alarm.since ?? at(time),
  }));
  return { alarms: { at: at(time), content: { lasting, ended: [] } } };
}

describe("the alarm for a restore that has not ended", () => {
  it("does not wait for the notice of a killed merge to expire", () => {
    assert.deepEqual(ids({ merging: [note], seen: looked() }), []);
    assert.deepEqual(ids({ merging: [note], seen: looked(orders) }), [`unfinished APP/ORDERS ${at("10:00")}`]);
  });

  it("is one alarm, whoever has seen the stream, and keeps its id when the note is found", () => {
    const newest = toldAt("10:01", { seen: looked(orders) });
    const all = { newest, seen: looked(orders), abandoned: [note], blocked: [{ ...orders, at: at("10:02") }] };
    assert.deepEqual(ids(all), [blocked]);
  });

  it("lasts while the agent cannot look, and ends when it sees the stream open", () => {
    const newest = toldAt("10:01", { seen: looked(orders) });
    const known = { newest, blocked: [{ ...orders, at: at("10:02") }] };
    assert.deepEqual(ids({ newest, seen: { accounts: new Set(), left: [] } }), [blocked]);
    assert.deepEqual(ids({ ...known, seen: looked() }), []);
  });

  it("comes from the last backup, until a restore or a later report of an agent", () => {
    const found = { blocked: [{ ...orders, at: at("10:02") }] };
    const restored = (time: string): readonly RestoreRecord[] => [{ ...orders, at: at(time) } as RestoreRecord];
    assert.deepEqual(ids({ ...found, restores: restored("10:01"), newest: toldAt("10:01", {}) }), [blocked]);
    assert.deepEqual(ids({ ...found, restores: restored("10:03") }), []);
    assert.deepEqual(ids({ ...found, newest: toldAt("10:03", {}) }), []);
  });

  it("of an agent that has stopped ends with a backup of the open stream", () => {
    const newest = toldAt("10:01", { seen: looked(orders) });
    const taken = (time: string): readonly StreamEntry[] => [{ ...orders, takenAt: at(time) } as StreamEntry];
    assert.deepEqual(
      [ids({ newest, streams: taken("10:00") }), ids({ newest, streams: taken("10:05") })],
      [[blocked], []],
    );
  });
});
