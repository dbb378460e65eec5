import assert from "node:assert/strict";
import { it } from "node:test";
import { entryOf, hoursAgo } from "../../../test/support/plain-catalogue.ts";
import { marginMs } from "../../repository/log/change.ts";
import type { MergeNote } from "../../repository/restores/merge-notes.ts";
import { accident, type FoundAccident } from "./accident.ts";
import { combineInterrupted, withLoweredLimit, withoutReported, withPurges } from "./combine-accidents.ts";

/** A purge after the backup that is so many hours old. */
function purgeAfter(age: number, fields: Partial<FoundAccident> = {}): FoundAccident {
  const entry = entryOf("S", age, { record: { pack: `record-${age}`, offset: 0, length: 1 } });
  return { ...accident("messages-lost", entry, [{ entry }]), ...fields };
}

const latest = purgeAfter(2);
const older = purgeAfter(3);
const oldest = purgeAfter(4);

it("an undo includes the losses of an interrupted merge, but no older ones", () => {
  const mergeOf = ({ states }: FoundAccident) => ({ backups: states, saved: [] }) as unknown as MergeNote;
  const losses = [latest, older, oldest];
  const combined = { ...latest, states: [...older.states, ...latest.states] };
  assert.deepEqual(combineInterrupted(losses, [undefined]), losses);
  assert.deepEqual(combineInterrupted(losses, [undefined, mergeOf(older)]), [combined, oldest]);
  assert.deepEqual(combineInterrupted(losses, [mergeOf(latest), mergeOf(older)]), [combined, oldest]);
});

it("a purge counts once if any state of a reported loss is within the log's margin", () => {
  const reported = [oldest, { ...older, states: [...older.states, ...latest.states] }];
  const countAt = (offsetMs: number): number => {
    const backup = new Date(Date.parse(hoursAgo(2)) + offsetMs).toISOString();
    return withoutReported([purgeAfter(9, { backup })], reported).length;
  };
  assert.deepEqual([-marginMs - 1, -marginMs, marginMs, marginMs + 1].map(countAt), [1, 0, 0, 1]);
});

it("the rest of an audited loop of purges joins that loss, and a later purge does not", () => {
  const seenAt = hoursAgo(1.5);
  const audit = { kind: "purge", at: hoursAgo(2.5), client: {}, isRepeated: true } as const;
  const loop = { ...older, seenAt, audit };
  const rest = { ...latest, seenAt, isCountedPurge: true } as const;
  const later = purgeAfter(1, { isCountedPurge: true });
  assert.deepEqual(withPurges([loop], [later, rest]), [{ ...loop, states: [...older.states, ...rest.states] }, later]);
});

it("a lowered limit is undone last, unless it was raised again or its undo was interrupted", () => {
  const stillLow = purgeAfter(1, { lowered: ["max_msgs"], limits: { max_msgs: 9 } });
  const raisedAgain = purgeAfter(1, { lowered: ["max_msgs"] });
  const raisedEarlier = purgeAfter(5, { lowered: ["max_msgs"] });
  assert.deepEqual(withLoweredLimit([latest], undefined), [latest]);
  assert.deepEqual(withLoweredLimit([], stillLow), [stillLow]);
  for (const limit of [stillLow, raisedEarlier]) assert.deepEqual(withLoweredLimit([latest], limit), [latest, limit]);
  const combined = { ...latest, states: [...latest.states, ...raisedAgain.states] };
  assert.deepEqual(withLoweredLimit([latest, older], raisedAgain), [combined, older]);

  const itsUndo = purgeAfter(1, { kind: "unfinished" });
  const otherUndo = purgeAfter(2, { kind: "unfinished" });
  assert.deepEqual(withLoweredLimit([itsUndo], stillLow), [{ ...itsUndo, limits: stillLow.limits }]);
  assert.deepEqual(withLoweredLimit([otherUndo], raisedAgain), [otherUndo, raisedAgain]);
});
