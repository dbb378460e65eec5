import assert from "node:assert/strict";
import { PassThrough, Writable } from "node:stream";
import { describe, it, mock } from "node:test";
import { Command } from "commander";
import { recordSite, writeEmptyBackups } from "../../test/support/restore-targets.ts";
import { inTemporaryDirectory } from "../../test/support/temporary-directory.ts";
import type { UpdatePlan } from "../account/update-plan.ts";
import { ExitCode } from "../errors.ts";
import { Repository } from "../repository/repository.ts";
import type { RestorePlan } from "../restore/plan/restore-plan.ts";
import { registerForget } from "./commands/forget.ts";
import { registerSite } from "./commands/site.ts";
import { confirm, confirmMerge, confirmSiteRestore, confirmUpdate } from "./confirm.ts";
import { engineOptions } from "./engine-options.ts";
import { storeOf } from "./options/repository-options.ts";
import type { RestoreFlags } from "./options/restore-options.ts";
import { recordTypedOptions } from "./options/typed-options.ts";
import { holdText, printText } from "./output/print-text.ts";
import { lastCommand, type SessionContext } from "./run-command.ts";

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
