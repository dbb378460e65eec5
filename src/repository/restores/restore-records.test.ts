import assert from "node:assert/strict";
import { it } from "node:test";
import { isMadeBy, type RestoreRecord } from "./restore-records.ts";

const at = (minute: number): string => new Date(Date.UTC(2026, 0, 1, 0, minute)).toISOString();

it("knows a restored stream by either creation time, but not the replaced one or a later one", () => {
  const restore = (action: string) => ({ action, at: at(31), after: { created: at(30) } }) as RestoreRecord;
  const isOwn = (action: string) => [0, 20, 30, 40].map((minute) => isMadeBy(restore(action), at(minute), at(20)));
  assert.deepEqual(isOwn("replace"), [true, false, true, false]);
  assert.deepEqual(isOwn("append"), [false, false, true, false]);
});
