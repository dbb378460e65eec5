import assert from "node:assert/strict";
import { it } from "node:test";
import { isMadeBy, isSuperseded, type RestoreRecord } from "./restore-records.ts";

const at = (minute: number): string => new Date(Date.UTC(2026, 0, 1, 0, minute)).toISOString();

it("knows a restored stream by either creation time, but not the replaced one or a later one", () => {
  const restore = (action: string) => ({ action, at: at(31), after: { created: at(30) } }) as RestoreRecord;
  const isOwn = (action: string) => [0, 20, 30, 40].map((minute) => isMadeBy(restore(action), at(minute), at(20)));
  assert.deepEqual(isOwn("replace"), [true, false, true, false]);
  assert.deepEqual(isOwn("append"), [false, false, true, false]);
});

it("knows a stream that was set back to a state before its last backup", () => {
  const restore = (action: string, backups: readonly number[], undoes: readonly number[] = []) =>
    ({ action, backups: backups.map(at), undoes: undoes.map(at) }) as unknown as RestoreRecord;
  const isSetBack = (...restores: RestoreRecord[]) => isSuperseded(restores, at(20));
  assert.equal(isSetBack(restore("replace", [10])), true);
  assert.equal(isSetBack(restore("create", [10], [20])), true);
  assert.equal(isSetBack(restore("replace", [20]), restore("replace", [10])), true);
  assert.equal(isSetBack(restore("replace", [20])), false);
  assert.equal(isSetBack(restore("replace", [], [20])), false);
  assert.equal(isSetBack(restore("merge", [10])), false);
  assert.equal(isSetBack(restore("replace", [10]), restore("merge", [20])), false);
});
