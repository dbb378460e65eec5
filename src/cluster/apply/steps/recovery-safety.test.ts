import assert from "node:assert/strict";
import { join } from "node:path";
import { describe, it } from "node:test";
import { archiveFixture } from "../../../../test/support/fixtures.ts";
import { failWith, givenUpOne, pendingOne, scriptStep, streamStep } from "../../../../test/support/scripted-steps.ts";
import { mirrorOf, now, remembered, type Situation, whole } from "../../../../test/support/sketch-situation.ts";
import { inTemporaryDirectory } from "../../../../test/support/temporary-directory.ts";
import { writeBackup } from "../../../../test/support/write-backup.ts";
import type { Repository } from "../../../repository/repository.ts";
import type { SavedPlace, SavedStream } from "../../../restore/journal/safety/saved-stream.ts";
import type { BegunSwap, SwapJournal } from "../../../restore/journal/swap-journal.ts";
import type { StepDraft } from "../../plan/make-step.ts";
import { RecoverySafety } from "./recovery-safety.ts";

const swap: BegunSwap = { config: { name: "ONE" }, backups: [] };
const pending = remembered("ONE", ["n1"], { owed: pendingOne });

function savedStream(place: SavedPlace, config = {}, facts = {}): SavedStream {
  const description = { config, facts: { messages: 3, firstSequence: 1, firstTime: now, ...facts } };
  return {
    place,
    messages: 3,
    streamLastSequence: 7,
    source: { describe: async () => description },
  } as unknown as SavedStream;
}

async function open(
  situation: Partial<Situation> = {},
  draft: Partial<StepDraft> = {},
  journal?: Partial<SwapJournal>,
) {
  const step = streamStep("delete-stub", "ONE", { givesUp: [givenUpOne], ...draft });
  const { context, ledger } = scriptStep(step, { memory: [pending], ...situation });
  const snapshots = journal && (async () => ({ repository: {} as Repository, journal: journal as SwapJournal }));
  return {
    safety: await RecoverySafety.open({ ...context, snapshots }),
    pendingRestore: () => ledger().streams[0]?.owed,
  };
}

describe("the safety backups of a recovery step", () => {
  it("are recorded with the pending restore, each directory once", async () => {
    const { safety, pendingRestore } = await open();
    assert.equal(safety.hasNoted, false);
    await safety.noteSaved(swap, savedStream({ directory: "saved" }));
    await safety.noteSaved(swap, savedStream({ directory: "saved" }));
    assert.deepEqual(pendingRestore()?.meanwhile, [{ backup: "saved", messages: 3, lastSeq: 7, firstTime: now }]);
    assert.deepEqual([safety.hasNoted, safety.evidence], [true, ["saved 3 existing messages to saved"]]);
  });

  it("record a snapshot in the ledger, but only once the repository's journal has it", async () => {
    const working = await open({}, {}, { noteSaved: async () => {} });
    await working.safety.noteSaved(swap, savedStream({ snapshot: "S1" }));
    assert.equal(working.pendingRestore()?.snapshot, "S1");
    const failing = await open({}, {}, { noteSaved: failWith("STORE_FAILED") });
    await assert.rejects(failing.safety.noteSaved(swap, savedStream({ snapshot: "S1" })), { code: "STORE_FAILED" });
    assert.equal(failing.pendingRestore()?.snapshot, undefined);
  });

  it("fail the step if the ledger cannot be written", async () => {
    const { context } = scriptStep(streamStep("delete-stub"));
    const safety = await RecoverySafety.open({ ...context, note: failWith("LOCKED") });
    await assert.rejects(safety.noteSaved(swap, savedStream({ directory: "saved" })), { code: "LOCKED" });
  });

  it("of an earlier run must be accessible", async () => {
    for (const saved of [{ snapshot: "S1" }, { meanwhile: [{ backup: "no-such-backup", messages: 1, lastSeq: 1 }] }]) {
      const { safety } = await open({ memory: [{ ...pending, owed: { ...pendingOne, ...saved } }] });
      await assert.rejects(safety.unfinished("ONE"), { code: "BACKUP_NOT_FOUND" });
      assert.equal(safety.hasNoted, "snapshot" in saved);
    }
  });

  it("are all merged, oldest first, wherever and whenever they were saved", () =>
    inTemporaryDirectory(async (home) => {
      const { archive, facts } = archiveFixture("2.10.26", "MIXED");
      const write = (name: string) => writeBackup(join(home, name), archive, { format: "v1", config: facts.config });
      const meanwhile = [{ backup: write("earlier-run"), messages: 1, lastSeq: 1 }];
      const newest = savedStream({ snapshot: "S1" }, {}, { lastTime: "2999-01-01T00:00:00Z" }).source;
      const journal = { unfinished: async () => ({ ...swap, since: now, saved: [newest] }) };
      const { safety } = await open({ memory: [{ ...pending, owed: { ...pendingOne, meanwhile } }] }, {}, journal);
      await safety.noteSaved(swap, savedStream({ directory: write("this-step") }));
      const { saved = [] } = (await safety.unfinished("ONE")) ?? {};
      assert.deepEqual([saved.length, saved.indexOf(newest)], [3, 2]);
      for (const source of saved.slice(0, 2)) await source.close();
    }));

  it("MG-54: tell a later run without a repository to keep the order", () =>
    inTemporaryDirectory(async (home) => {
      const { archive, facts } = archiveFixture("2.10.26", "MIXED");
      const directory = writeBackup(join(home, "saved"), archive, { format: "v1", config: facts.config });
      const killed = await open();
      await killed.safety.noteSaved({ ...swap, keepOrder: true }, savedStream({ directory }));
      const { safety } = await open({ memory: [{ ...pending, owed: killed.pendingRestore() ?? null }] });
      const merge = await safety.unfinished("ONE");
      for (const source of merge?.saved ?? []) await source.close();
      assert.equal(merge?.keepOrder, true);
    }));

  it("pass on what the repository's journal knows, and survive its failure with one warning", async () => {
    const merge = { ...swap, since: now, saved: [] };
    const { safety } = await open(
      {},
      {},
      { unfinished: async () => merge, hasNews: async () => true, begin: failWith("STORE_FAILED") },
    );
    assert.deepEqual([await safety.unfinished("ONE"), await safety.hasNews("ONE")], [merge, true]);
    await safety.begin([swap]);
    await safety.begin([swap]);
    assert.equal(safety.evidence.length, 1);
  });

  it("of a mirror are merged only if they continue its backup", async () => {
    const isMerged = async (facts: object, ...setup: Parameters<typeof open>): Promise<boolean> => {
      const { safety, pendingRestore } = await open(...setup);
      await safety.noteSaved(swap, savedStream({ directory: "saved" }, { mirror: { name: "ORIGIN" } }, facts));
      return pendingRestore()?.meanwhile !== undefined;
    };
    const later = { firstSequence: 501 };
    const streams = [mirrorOf("ORIGIN", whole("ONE"))];
    assert.equal(await isMerged(later, { streams }), true);
    assert.equal(await isMerged({ firstTime: pendingOne.takenAt }), true);
    assert.equal(await isMerged({ firstSequence: 500 }), false);
    assert.equal(await isMerged({ ...later, messages: 0 }), false);
    assert.equal(await isMerged(later, {}, { arguments: { newer: "keep" } }), false);
    assert.equal(await isMerged(later, { streams, memory: [pending, { ...pending, name: "ORIGIN" }] }), false);
  });
});
