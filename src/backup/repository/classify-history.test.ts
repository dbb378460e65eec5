import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { hour, sequences, sketchEntry, sketchInfo, sketchRecord } from "../../../test/support/sketch-backup.ts";
import type { Session } from "../../jetstream/session.ts";
import type { Repository } from "../../repository/repository.ts";
import { classifyHistory } from "./classify-history.ts";
import type { ExpectedDeletions } from "./expected-deletions.ts";
import type { RestoreWatch } from "./restore-watch.ts";

/** The stream begins at `first` now. `isRestoring`: a restore has begun after the run, which only a refresh shows. */
async function judged(first: number, isRestoring: boolean) {
  let isKnown = false;
  const refresh = async (): Promise<void> => {
    isKnown = await Promise.resolve(isRestoring);
  };
  const restores = { refresh, postpones: () => isKnown, since: () => [], tails: new Map() } as unknown as RestoreWatch;
  const deletions = {} as ExpectedDeletions;
  const context = {
    repository: {} as Repository,
    session: { api: { connection: {} } } as Session,
    restores,
    deletions,
    expectPurges: [],
    now: () => hour(12),
  };
  const current = { info: sketchInfo(first, 120), live: sequences(first, 120), isContinued: true, checked: undefined };
  const history = await classifyHistory(
    context,
    { entry: sketchEntry(), record: sketchRecord() },
    { ...current, keys: {} },
  );
  return history?.beforeLosses;
}

describe("RP-83: a restore that began during a run", () => {
  it("postpones a stream that lacks messages, and no other", async () => {
    assert.deepEqual(await judged(101, false), [hour(10)]);
    assert.equal(await judged(101, true), undefined);
    assert.deepEqual(await judged(1, true), []);
  });
});
