import assert from "node:assert/strict";
import { PassThrough, Writable } from "node:stream";
import { describe, it, mock } from "node:test";
import { Command } from "commander";
import { MergeScene } from "../../test/support/memory-jetstream/merge-scene.ts";
import { recordSite, writeEmptyBackups } from "../../test/support/restore-targets.ts";
import { inTemporaryDirectory } from "../../test/support/temporary-directory.ts";
import type { UpdatePlan } from "../account/update-plan.ts";
import { ExitCode, ignoring } from "../errors.ts";
import { readRecordedPolicy } from "../maintenance/retention/recorded-policy.ts";
import { Repository } from "../repository/repository.ts";
import type { RestorePlan } from "../restore/plan/restore-plan.ts";
import { registerForget } from "./commands/forget.ts";
import { registerSite } from "./commands/site.ts";
import { confirm, confirmMerge, confirmSiteRestore, confirmUpdate } from "./confirm.ts";
import { engineOptions } from "./engine-options.ts";
import { type ForgetFlags, forgetInSites } from "./forget-sites.ts";
import { storeOf } from "./options/repository-options.ts";
import type { RestoreFlags } from "./options/restore-options.ts";
import { recordTypedOptions } from "./options/typed-options.ts";
import { holdText, printText } from "./output/print-text.ts";
import { lastCommand, type SessionContext } from "./run-command.ts";
import { type UndoFlags, undoStream } from "./run-undo.ts";

const { signal } = new AbortController();
/** A "y" on a stdin that is not a terminal. */
const piped = Symbol("piped");
type Answer = string | typeof piped;

/** The output of the last call of {@link answering}. */
let output = "";

async function answering<Result>(answer: Answer, work: () => Result | Promise<Result>): Promise<Result> {
  output = "";
  const isTTY = answer !== piped;
  const stdin = Object.assign(new PassThrough(), { isTTY });
  stdin.write(`${answer === piped ? "y" : answer}\n`);
  const write = (chunk: Buffer, _: unknown, done: () => void): void => {
    output += chunk;
    done();
  };
  const screen = Object.assign(new Writable({ write }), { isTTY });
  for (const name of ["stdin", "stdout", "stderr"] as const)
    mock.getter(process, name, () => (name === "stdin" ? stdin : screen));
  try {
    return await work();
  } finally {
    mock.reset();
  }
}

const optionsOf = (flags: Partial<RestoreFlags>) =>
  engineOptions({ command: new Command(), signal } as SessionContext, { ifExists: "merge", ...flags } as RestoreFlags);

describe("a confirmation", () => {
  it("accepts only y and yes", async () => {
    for (const answer of ["y", " YES "]) assert.equal(await answering(answer, () => confirm([], signal)), true);
    for (const answer of ["", "n", "ye", "yes?", "no way"])
      assert.equal(await answering(answer, () => confirm([], signal)), false, answer);
  });

  it("first shows the plan that --quiet has held back", async () => {
    await answering("n", () => {
      holdText();
      printText("the plan\n");
      return confirm(["the risk"], signal);
    });
    assert.match(output, /the plan.*the risk.*Continue\?/s);
  });

  it("of an update needs --yes or a terminal", async () => {
    const plan = { stream: "S", changes: [], losses: [{ text: "3 messages" }] } as unknown as UpdatePlan;
    const agrees = (answer: Answer, yes: boolean) => answering(answer, () => confirmUpdate(yes, signal)(plan));
    assert.deepEqual([await agrees(piped, false), await agrees("n", false)], [false, false]);
    assert.match(output, /Lost: +3 messages/);
    assert.deepEqual(
      [await agrees(piped, true), await agrees("n", true), await agrees("y", false)],
      [true, true, true],
    );
  });

  it("of a merge is needed as soon as one stream exists", async () => {
    const missing = { merge: { found: "missing" } } as RestorePlan;
    const agrees = (answer: Answer, flags = {}) =>
      answering(answer, () => optionsOf(flags).agree?.([missing, {} as RestorePlan]));
    await assert.rejects(agrees(piped), { code: "USAGE" });
    assert.deepEqual([await agrees("n"), await agrees("y"), await agrees(piped, { yes: true })], [false, true, true]);
    assert.equal(await answering(piped, () => confirmMerge([missing], signal)), true);
  });

  it("of a site restore needs --yes or a terminal", async () => {
    const agrees = (answer: Answer, flags = {}) => answering(answer, () => confirmSiteRestore(flags, signal));
    await assert.rejects(agrees(piped), { code: "USAGE" });
    assert.deepEqual([await agrees("n"), await agrees("y"), await agrees(piped, { yes: true })], [false, true, true]);
  });
});

describe("the undo of a missing stream", () => {
  async function undo(answer: Answer, { hasRestarted = true, yes = false } = {}) {
    const scene = new MergeScene();
    const { session, streams } = scene.server;
    scene.publish(1);
    await scene.backUp();
    streams.clear();
    if (hasRestarted) session.api.connection.info!.server_id = "RESTARTED";
    const context = { ...({ command: new Command(), signal, session } as SessionContext), onEvent: () => {} };
    await answering(answer, () => undoStream(context, scene.repository, scene.name, { yes } as UndoFlags)).catch(
      ignoring("CANCELLED"),
    );
    return { hasAsked: output.includes("Continue?"), isRestored: streams.has(scene.name) };
  }

  it("asks first if the stream may only have failed to load", async () => {
    assert.deepEqual(await undo("n"), { hasAsked: true, isRestored: false });
    assert.deepEqual(await undo("y"), { hasAsked: true, isRestored: true });
  });

  it("does not ask with --yes, in a script, or if the server has not restarted", async () => {
    const unasked = { hasAsked: false, isRestored: true };
    assert.deepEqual(await undo("n", { yes: true }), unasked);
    assert.deepEqual(await undo(piped), unasked);
    assert.deepEqual(await undo("n", { hasRestarted: false }), unasked);
  });
});

describe("a command that deletes backups", () => {
  /** The sites prod and lab have three snapshots each. `run` returns the exit code and how many each has left. */
  async function twoSitesIn(directory: string) {
    const whole = await Repository.init(await storeOf({ repository: directory }), undefined);
    const sites = [await recordSite(whole, 1, "prod"), await recordSite(whole, 2, "lab")];
    for (const site of sites)
      for (const age of [300, 200, 100]) await writeEmptyBackups(whole.ofSite(site), { "APP/S": {} }, age);
    return async function run(line: string, answer: Answer = piped): Promise<number[]> {
      const program = new Command("relight").exitOverride();
      registerForget(program);
      registerSite(program);
      recordTypedOptions(program.commands);
      await answering(answer, () => program.parseAsync([...line.split(" "), "-r", directory], { from: "user" }));
      const counts = await Array.fromAsync(sites, async (site) => (await whole.ofSite(site).snapshots()).length);
      return [lastCommand.exitCode, ...counts];
    };
  }

  it("removes a site only when that is confirmed", () =>
    inTemporaryDirectory(async (directory) => {
      const run = await twoSitesIn(directory);
      assert.deepEqual(await run("site remove lab"), [ExitCode.usage, 3, 3]);
      assert.deepEqual(await run("site remove lab", "n"), [ExitCode.cancelled, 3, 3]);
      assert.deepEqual(await run("site remove lab --yes --dry-run"), [ExitCode.ok, 3, 3]);
      assert.deepEqual(await run("site remove lab", "y"), [ExitCode.ok, 3, 0]);
    }));

  it("forgets nothing on an ambiguous request, and only in the named site", () =>
    inTemporaryDirectory(async (directory) => {
      const run = await twoSitesIn(directory);
      for (const line of [
        "forget",
        "forget latest",
        "forget --stream S --keep-last 1",
        "forget latest --site lab --keep-last 1",
      ])
        assert.deepEqual(await run(line), [ExitCode.usage, 3, 3], `${line}: ${output}`);
      assert.deepEqual(await run("forget --keep-within 6m", "n"), [ExitCode.cancelled, 3, 3]);
      assert.deepEqual(await run("forget --keep-last 1 --prune --dry-run"), [ExitCode.ok, 3, 3]);
      assert.deepEqual(await run("forget --keep-last 2 --site lab"), [ExitCode.ok, 3, 2]);
    }));
});

describe("the retention policy of a configuration file", () => {
  const policy = { last: 2, perStream: [{ match: "S", last: 1 }] };
  const fileRetention = { path: "relight.yaml", policy, isScheduled: true };
  const connections = { accounts: [{ label: "app", connection: { server: "prod.invalid:4222" } }], site: undefined };
  const countBackups = async (site: Repository): Promise<number> => {
    const snapshots = await Array.fromAsync(await site.snapshots(), (name) => site.readSnapshot(name));
    return snapshots.flatMap(({ streams }) => streams).length;
  };

  for (const [sign, siteSigns] of Object.entries({ name: { name: "prod" }, address: { connections } })) {
    it(`applies only to the site with the file's ${sign}`, () =>
      inTemporaryDirectory(async (repository) => {
        const whole = await Repository.init(await storeOf({ repository }), undefined);
        const prod = whole.ofSite(await recordSite(whole, 1, "prod"));
        const lab = whole.ofSite(await recordSite(whole, 2, "lab"));
        for (const site of [prod, lab])
          for (const age of [300, 200]) await writeEmptyBackups(site, { "APP/S": {} }, age);
        const forget = (flags: Partial<ForgetFlags>) =>
          answering(piped, () => forgetInSites([], { repository, fileRetention, siteSigns, stream: ["*"], ...flags }));

        await assert.rejects(forget({ site: "lab" }), /no retention policy is configured/);
        await forget({ dryRun: true });
        assert.equal(await readRecordedPolicy(prod), undefined);
        await forget({});
        assert.equal(await countBackups(prod), 1);
        assert.equal(await countBackups(lab), 2);
        assert.partialDeepStrictEqual(await readRecordedPolicy(prod), { perStream: policy.perStream });
        assert.equal(await readRecordedPolicy(lab), undefined);
      }));
  }
});
