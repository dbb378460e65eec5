import assert from "node:assert/strict";
import { resolve } from "node:path";
import { describe, it } from "node:test";
import { failWith, pendingOne, scriptStep, streamStep } from "../../../../test/support/scripted-steps.ts";
import { backup, mirrorOf, remembered, type Situation, whole } from "../../../../test/support/sketch-situation.ts";
import { type ErrorCode, RelightError } from "../../../errors.ts";
import { unverifiedNote } from "../../../restore/merge/consumers/unverified-consumers.ts";
import { withMoveDuplicates } from "../../../restore/merge/merge-summary.ts";
import { emptyReport } from "../../../restore/plan/loss-report.ts";
import type { MergePlan } from "../../../restore/plan/restore-plan.ts";
import type { SourcesRequest } from "../../../restore/restore-sources.ts";
import type { StreamRestoreResult } from "../../../restore/restore-streams.ts";
import type { BackupSource } from "../../../source/backup-source.ts";
import { RepositorySource } from "../../../source/repository-source.ts";
import type { Ledger } from "../../state/ledger.ts";
import { lossAfter } from "../recovery-losses.ts";
import { warningMark } from "../recovery-request.ts";
import { describeRestoredLoss, restoreEvidenceOrThrow } from "./describe-restore.ts";
import { restoreLost } from "./restore-lost.ts";
import type { StepBackups, StepContext } from "./step-context.ts";

const config = { name: "ONE", subjects: ["one"] };
const source = { describe: async () => ({ config }) } as unknown as BackupSource;
const failure = (code: ErrorCode, status = "failed") =>
  ({ status, error: new RelightError(code, "scripted failure") }) as StreamRestoreResult;
const nameTaken = failure("STREAM_EXISTS", "refused");
const success = (plan = {}) =>
  ({
    status: "skipped",
    lossReport: emptyReport,
    plan: { config, expected: { consumers: [] }, ...plan },
  }) as unknown as StreamRestoreResult;
const inPlace = { newer: "follow" } as const;

/** The restore engine returns `results` in turn. */
function scriptRestore(results: StreamRestoreResult[], stepArguments = {}, situation: Partial<Situation> = {}) {
  const step = streamStep("restore", "ONE", { arguments: { backup: "backups/APP/ONE", ...stepArguments } });
  const script = scriptStep(step, { backups: [backup("ONE", 9, { path: "other" }), backup("ONE")], ...situation });
  const calls: (Omit<SourcesRequest, "sources"> & { readonly ledger: Ledger })[] = [];
  const restore: StepBackups["restore"] = async (_context, _session, options) => {
    calls.push({ ...options, ledger: script.ledger() });
    return results.splice(0, 1);
  };
  const run = ({ backups = [source], ...changes }: Partial<StepContext & StepBackups> = {}) =>
    restoreLost({ ...script.context, backupsAt: async () => ({ backups, restore }), ...changes });
  return { ...script, run, calls, modes: () => calls.map(({ choices }) => choices.ifExists) };
}

describe("the restore of a lost stream", () => {
  it("does not report the deletion of an empty stub as a second loss", () => {
    const at = (second: number): string => `2027-01-01T00:00:${second}.000Z`;
    const gap = (from: number, until: number) => ({ stream: "ONE", from: at(from), until: at(until), messages: null });
    // The disk is lost at 20, the stub is backed up at 30 and deleted at 40.
    const gapStarts = (later: ReturnType<typeof gap>, lostAt = 20, backups = [source]) => {
      const lossReport = { ...emptyReport, inNoBackup: [later, gap(10, 30)] };
      const memory = [remembered("ONE", ["n1"], { owed: { ...pendingOne, since: at(40) } })];
      const { context } = scriptRestore([], {}, { memory });
      const loss = describeRestoredLoss(context, { ...success(), lossReport }, backups) ?? assert.fail();
      return lossAfter(loss, gap(10, lostAt)).inNoBackup.map(({ from }) => from);
    };
    assert.deepEqual(gapStarts(gap(30, 41)), [at(10)]);
    assert.deepEqual(gapStarts(gap(30, 35)), [at(30), at(10)], "a backup has seen a second loss");
    assert.deepEqual(gapStarts(gap(30, 41), 35), [at(30), at(10)], "the ledger has seen one");
    const withMessages = Object.create(RepositorySource.prototype, {
      state: { value: { entry: { takenAt: at(30) } } },
    });
    assert.deepEqual(gapStarts(gap(30, 41), 20, [withMessages]), [at(30), at(10)]);
  });

  it("never replaces a stream, whatever options it inherits", async () => {
    const { run, modes, server } = scriptRestore([success()]);
    await run({ choices: { ifExists: "replace" } });
    assert.deepEqual([modes(), server.writes], [["fail"], []]);
  });

  it("deletes an orphaned name only if the server says that no stream has it", async () => {
    const { run, modes, server } = scriptRestore([nameTaken, success()]);
    server.handlers["STREAM.INFO.ONE"] = failWith("STREAM_NOT_FOUND");
    server.handlers["STREAM.DELETE"] = failWith("STREAM_NOT_FOUND");
    await run();
    assert.deepEqual([modes(), server.subjects], [["fail", "fail"], ["STREAM.DELETE.ONE"]]);
  });

  it("merges with a stream that has taken the name, even an empty one", async () => {
    const { run, modes, server } = scriptRestore([nameTaken, success()]);
    server.handlers["STREAM.INFO.ONE"] = () => ({ config, state: { messages: 0 } });
    await run();
    assert.deepEqual([modes(), server.writes], [["fail", "merge"], []]);
  });

  it("does not take an unresponsive stream for an orphaned name", async () => {
    for (const code of ["TIMEOUT", "STREAM_OFFLINE", "JETSTREAM_UNAVAILABLE", "PERMISSION_DENIED"] as const) {
      const { run, server } = scriptRestore([nameTaken]);
      server.handlers["STREAM.INFO.ONE"] = failWith(code);
      await assert.rejects(run(), { code });
      assert.deepEqual(server.writes, []);
    }
  });

  it("fails with the engine, and then deletes and accepts nothing", async () => {
    const { plan } = success({ config: { ...config, sources: [{ name: "ORIGIN" }] } });
    for (const stepArguments of [{}, inPlace]) {
      for (const [status, code] of [
        ["failed", "API_ERROR"],
        ["refused", "API_ERROR"],
        ["planned", "RESTORE_FAILED"],
      ]) {
        const { run, server, ledger } = scriptRestore(
          [{ ...failure("API_ERROR", status), plan } as StreamRestoreResult],
          stepArguments,
        );
        server.handlers["STREAM.INFO.ONE"] = failWith("STREAM_NOT_FOUND");
        await assert.rejects(run(), { code });
        assert.deepEqual([server.writes, ledger().accepted], [[], undefined]);
      }
    }
    await assert.rejects(scriptRestore([]).run({ backups: [] }), { code: "BACKUP_NOT_FOUND" });
  });

  it("merges if later backups, a saved stub or a mirror have more messages", async () => {
    const modeWith = async (changes: object, situation: Partial<Situation> = {}) => {
      const { run, modes } = scriptRestore([success()], {}, situation);
      await run(changes);
      return modes().join();
    };
    const journal = { unfinished: async () => ({ config, saved: [source] }) };
    assert.equal(await modeWith({ backups: [source, source] }), "merge");
    assert.equal(await modeWith({ snapshots: async () => ({ journal }) }), "merge");
    assert.equal(await modeWith({}, { streams: [mirrorOf("ONE", whole("COPY"))] }), "merge");
    assert.equal(await modeWith({}, { streams: [mirrorOf("TWO", whole("COPY"))] }), "fail");
  });

  it("records a pending restore before a merge, and gives it a place for safety backups", async () => {
    const { run, calls } = scriptRestore([success()], inPlace);
    await run();
    const { ledger, choices, shared } = calls[0] ?? assert.fail();
    assert.equal(ledger.streams[0]?.owed?.backup, resolve("backups/APP/ONE"));
    assert.deepEqual([choices.ifExists, choices.endsLoss, choices.config], ["merge", true, undefined]);
    assert.ok(shared?.mergeSafety);
    assert.equal(shared.elsewhere?.wasTakenAway?.("ONE"), false);
  });

  it("overwrites the configuration only of a stub that an earlier release has blocked", async () => {
    for (const [subject, expected] of [
      ["_relight.aside.ONE", config],
      ["newer", undefined],
    ]) {
      const { run, calls } = scriptRestore([success()], inPlace);
      const streams = [{ config: { name: "ON" } }, { config: { name: "ONE", subjects: [subject] } }];
      await run({ target: async () => ({ streams }) as never });
      assert.equal(calls[0]?.choices.config, expected);
    }
  });

  it("accepts a difference from the backup only for a copy that had a stub", async () => {
    const copy = { config: { ...config, sources: [{ name: "ORIGIN" }] }, expected: { consumers: [{}] } };
    for (const [plan, stepArguments, count] of [
      [copy, inPlace, 1],
      [copy, {}, 0],
      [{}, inPlace, 0],
    ] as const) {
      const { run, ledger } = scriptRestore([success(plan)], stepArguments);
      const { checks } = await run({ backups: [source, source] });
      assert.deepEqual([Object.keys(ledger().accepted ?? {}).length, checks?.length], [count, count]);
    }
  });
});

describe("the result of a restore", () => {
  it("tolerates unrestored keys only if all of them have newer values", () => {
    const evidence = (...outcomes: string[]) =>
      restoreEvidenceOrThrow(
        {
          ...failure("RESTORE_FAILED"),
          done: { keys: { broughtBack: 2, left: outcomes.map((outcome) => ({ outcome })) } },
        } as unknown as StreamRestoreResult,
        "b",
      );
    assert.match(evidence("changed").join(), /restored 2 values/);
    assert.throws(() => evidence("changed", "failed"), { code: "RESTORE_FAILED" });
  });

  it("CU-13: shows each consumer's bound on duplicates, and the notes of the restore", () => {
    const move = { name: "ship", cause: "ahead", backup: null, from: 40, position: 20, missed: 9, again: 0, unsure: 9 };
    const merge = withMoveDuplicates({
      moved: { moves: [move] },
      consumers: [
        { name: "ship", twice: 12 },
        { name: "bill", twice: 3 },
      ],
      removedAgain: [],
      fromCopies: [],
      otherSettings: ["max_msgs"],
    } as unknown as MergePlan);
    const notes = ["a detail", unverifiedNote("APP/ONE", { name: "bill", backup: "2026-01-01T00:00:00.000Z" }, 31)];
    const done = { outcome: { consumers: [], notes }, seconds: 1, info: { state: { messages: 40, last_seq: 40 } } };
    const result = { ...success({ merge, warnings: [], changes: [] }), status: "restored", done };
    const evidence = restoreEvidenceOrThrow(result as unknown as StreamRestoreResult, "b");
    const shown = evidence.filter((line) => line.startsWith(warningMark)).join("\n");
    assert.match(shown, /"ship".*Up to 12 messages may be delivered twice.*\n.*Up to 3 messages.*"bill"/);
    assert.match(shown, /relight undo APP\/ONE --consumer bill --at 2026-01-01T00:00:00.000Z$/);
    assert.match(shown, /a detail/);
    assert.match(shown, /Kept settings that differ from the backup: max_msgs/);
  });

  it("overrides the estimated loss only where it knows better", () => {
    const traits = (plan: object, sources = [source]) => {
      const loss = describeRestoredLoss(scriptRestore([]).context, success(plan), sources);
      return [loss?.isRefilled, loss?.knowsGap];
    };
    const merge = (found: string, messages: number, fromCopies: object[] = []) => ({
      merge: { found, fromCopies, returning: { messages } },
    });
    assert.deepEqual(traits({}), [false, false]);
    assert.deepEqual(traits({}, [source, source]), [true, false]);
    assert.deepEqual(traits({ config: { sealed: true } }), [false, true]);
    assert.deepEqual(traits({ config: { mirror: { name: "ORIGIN" } } }), [true, true]);
    assert.deepEqual(traits(merge("continued", 1)), [false, true]);
    assert.deepEqual(traits(merge("continued", 0)), [false, false]);
    assert.deepEqual(traits(merge("missing", 1, [{}])), [true, false]);
  });
});
