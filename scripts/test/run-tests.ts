// npm test: runs the formatter, linter, type check and build, and the test files of the first tier.
// npm run test:more: runs those of the second tier.
// npm run test:full: runs all files with long loops and more server versions, each in a process of its own. Then it
// builds the one file, and runs the tests of commands against that. It goes on where it was stopped.
// The flags are in test-flags.ts.
// The last line is plain text: "N passed, N failed", and ", N skipped" or ", N flaky" if some were.

import { spawn } from "node:child_process";
import { once, setMaxListeners } from "node:events";
import { globSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { availableParallelism, tmpdir } from "node:os";
import { join, relative } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { root } from "../project-root.ts";
import { chooseTests, type Pass } from "./choose-tests.ts";
import { FinishedFiles, runId, type TriedFile, tryTwice } from "./finished-files.ts";
import { prepareServers } from "./prepare-servers.ts";
import { parseTestFlags, type TestFlags, usage } from "./test-flags.ts";
import { needsOf } from "./test-needs.ts";
import { inStartOrder, startsCluster } from "./test-order.ts";
import { longLimits, lowerPriority, type TestFileResult, TestRunner, testLimits } from "./test-runner.ts";
import { keepScratchInMemory } from "./test-scratch.ts";

function refuse(message: string): never {
  console.error(message);
  process.exit(2);
}

function readFlags(): TestFlags {
  try {
    return parseTestFlags(process.argv.slice(2));
  } catch (error) {
    refuse(`${(error as Error).message}\n\n${usage}`);
  }
}

const flags = readFlags();
const { tier, words, namePattern } = flags;
const isFull = tier === "full";

/** Files with servers wait for three quarters of their time. The second tier has no others that could fill that time. */
const perCore = tier === "second" || tier === "both" ? 4 : 3;
const withServers = flags.concurrency ?? Math.min(12, perCore * availableParallelism() + 1);
const concurrency = {
  clusters: Math.ceil(withServers / 2),
  servers: Math.floor(withServers / 2),
  others: Math.min(withServers, 4, availableParallelism() + 1),
};

const isWholeTier = words.length === 0 && namePattern === undefined;

process.chdir(root);
// With this cache, processes and worker threads do not strip the types again.
process.env.NODE_COMPILE_CACHE ??= join(root, "node_modules", ".cache", "node-compile");
if (!isFull) {
  keepScratchInMemory();
  // With huge pages for their buffers, the processes cause a third fewer page faults.
  process.env.GLIBC_TUNABLES ??= "glibc.malloc.hugetlb=1";
}
// A host remembers its repositories by location, and test servers get the ports of earlier runs.
const stateHome = mkdtempSync(join(tmpdir(), "relight-state-"));
process.env.XDG_STATE_HOME = stateHome;
process.on("exit", () => rmSync(stateHome, { recursive: true, force: true, maxRetries: 3 }));
const count = { passed: 0, failed: 0, skipped: 0, flaky: 0 };
/** Unlike `count`, this ignores the set-up steps. */
let hasRunTest = false;
const finished = isFull
  ? new FinishedFiles(join(root, "node_modules", ".cache", "relight", `test-full-${runId(process.argv.slice(2))}`))
  : undefined;
const interrupted = new AbortController();
setMaxListeners(0, interrupted.signal);
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.on(signal, () => interrupted.abort());

/** Logs are often cut in the middle, so the end repeats each failure. */
const failures: string[] = [];

/** The seconds of each file, while others ran beside it. */
const times = new Map<string, number>();

function recordTimes(): void {
  const slowest = [...times].sort(([, a], [, b]) => b - a);
  const lines = slowest.map(([path, seconds]) => `${seconds.toFixed(0).padStart(6)} s  ${path}`);
  const file = join("build", `test-times-${flags.unit ? "unit" : tier}.txt`);
  mkdirSync("build", { recursive: true });
  writeFileSync(file, `${lines.join("\n")}\n`);
  console.log(`The slowest files, of those in ${file}:\n${lines.slice(0, 10).join("\n")}`);
}

function finish(): never {
  if (isWholeTier && times.size > 0) recordTimes();
  if (words.length === 0 || count.flaky > 0) for (const failure of failures) console.log(failure);
  if (!interrupted.signal.aborted) finished?.forget();
  else if (finished) console.log("Stopped. The same command goes on from here, while the code stays the same.");
  const others = (["skipped", "flaky"] as const).map((kind) => (count[kind] > 0 ? `, ${count[kind]} ${kind}` : ""));
  console.log(`${count.passed} passed, ${count.failed} failed${others.join("")}`);
  if (interrupted.signal.aborted) process.exit(130);
  process.exit(count.failed + count.flaky === 0 && count.passed > 0 ? 0 : 1);
}

/** A set-up step counts as one test, so that its failure is not overlooked. */
async function step(title: string, script: string, { givesWay = false } = {}): Promise<boolean> {
  const args = ["--disable-warning=ExperimentalWarning", join("scripts", script)];
  const child = spawn(process.execPath, args, { stdio: ["ignore", "inherit", "inherit"] });
  if (givesWay) lowerPriority(child);
  const stop = (): boolean => child.kill();
  interrupted.signal.addEventListener("abort", stop);
  const [code] = await once(child, "exit");
  interrupted.signal.removeEventListener("abort", stop);
  if (code === 0) count.passed++;
  else {
    count.failed++;
    console.log(`FAILED ${title}`);
  }
  return code === 0;
}

function report({ file, seconds, passed, skipped, failed, output, flaky }: TriedFile): void {
  hasRunTest ||= passed.length + failed.length > 0;
  count.flaky += flaky.length;
  count.passed += passed.length;
  count.failed += failed.length;
  count.skipped += skipped.length;
  const facts = [`${passed.length} passed`, ...(failed.length > 0 ? [`${failed.length} failed`] : [])];
  const path = relative(root, file).replaceAll("\\", "/");
  times.set(path, (times.get(path) ?? 0) + seconds);
  console.log(`${failed.length > 0 ? "FAILED" : "ok    "} ${path}: ${facts.join(", ")} (${seconds.toFixed(1)} s)`);
  if (words.length > 0) for (const name of passed) console.log(`         ${name}`);
  for (const { name, reason } of flaky) console.log(indent(`flaky: ${name}\n${indent(reason)}`));
  for (const { name } of flaky) failures.push(`FLAKY  ${path}: ${name}`);
  for (const name of skipped) console.log(`         skipped: ${name}`);
  for (const { name, reason } of failed) console.log(indent(`failed: ${name}\n${indent(reason)}`));
  for (const { name, reason } of failed) failures.push(`FAILED ${path}: ${name}\n${indent(reason.slice(0, 600))}`);
  if (failed.length > 0 && output.trim() !== "") console.log(indent(`It printed:\n${indent(output.trimEnd())}`));
}

const indent = (text: string): string => text.replace(/^/gm, "         ");

const passes = chooseTests(
  globSync("{src,test,scripts}/**/*.test.ts")
    .map((file) => file.replaceAll("\\", "/"))
    .filter((file) => !flags.unit || !needsOf(file).servers),
  flags,
);
if (passes.length === 0) refuse(`no test file matches ${words.join(" ")}`);

async function runFile(pass: Pass, runner: TestRunner, file: string): Promise<void> {
  const run = (): Promise<TestFileResult> => runner.run(join(root, file), interrupted.signal);
  if (!finished) return report({ ...(await run()), flaky: [] });
  const earlier = finished.get(`${pass} ${file}`);
  if (earlier) return report(earlier);
  const stopped = { file, seconds: 0, passed: [], skipped: [], failed: [], output: "" };
  const result = await tryTwice(async () => (interrupted.signal.aborted ? stopped : await run()));
  await runner.endProcess();
  if (interrupted.signal.aborted) return;
  finished.add(`${pass} ${file}`, result);
  report(result);
}

/** Takes files from the list until it is empty, with one runner. */
async function runList(pass: Pass, list: string[], { givesWay = true } = {}): Promise<void> {
  await using runner = new TestRunner(pass === "quick" ? testLimits : longLimits, {
    givesWay,
    namePattern,
    isShared: !isFull,
  });
  for (let file = list.shift(); file && !interrupted.signal.aborted; file = list.shift())
    await runFile(pass, runner, file);
}

const inParallel = (runners: number, run: (index: number) => Promise<void>): Promise<unknown> =>
  Promise.all(Array.from({ length: runners }, (_, index) => run(index)));

async function runWithServers(pass: Pass, files: readonly string[], others: string[]): Promise<void> {
  if (files.length === 0) return;
  // 2.9 has no wheel, so it may have to be compiled.
  const versions = [...(pass === "long" ? ["2.9"] : []), "2.10", "2.11", "2.12", "2.14", "2.15"];
  const preparing = prepareServers(versions, (text) => console.log(text));
  // Tests run the built program. Without a fresh build, their results would mislead.
  let isReady = true;
  if (files.some((file) => needsOf(file).build)) {
    if (flags.build) isReady = await step("build", "package/build.ts");
    process.env.RELIGHT_IS_BUILT = "1";
  }
  if (pass === "binary") {
    isReady &&= await step("build of the one file", "binary/build-binary.ts");
    process.env.RELIGHT_TEST_BINARY = join(root, "build", process.platform === "win32" ? "relight.exe" : "relight");
  }
  for (const failure of await preparing) {
    count.failed++;
    console.log(`FAILED ${failure}`);
  }
  if (!isReady) return;
  const { clusters = [], single = [] } = Object.groupBy(files, (file) => (startsCluster(file) ? "clusters" : "single"));
  await inParallel(concurrency.clusters + concurrency.servers, async (index) => {
    // Processes that begin together all miss the compile cache. Lint and types fill the gaps.
    await sleep(words.length === 0 ? index * 1_000 : 0);
    if (index < concurrency.clusters) await runList(pass, clusters, { givesWay: false });
    await runList(pass, single);
    // A few long files are left then, which mostly wait.
    if (index >= concurrency.clusters + concurrency.servers - concurrency.others + 1) await runList(pass, others);
  });
}

async function runPass(pass: Pass, chosen: readonly string[]): Promise<void> {
  if (pass === "long") process.env.RELIGHT_LONG = "1";
  if (pass === "binary") {
    delete process.env.RELIGHT_LONG;
    console.log("With the one file:");
  }
  const files = inStartOrder(chosen);
  const others = files.filter((file) => pass !== "binary" && !needsOf(file).servers);
  const needing = files.filter((file) => !others.includes(file));
  const runOthers = async (): Promise<void> => {
    const isChecked = pass !== "binary" && tier !== "second" && isWholeTier && flags.part.number === 1;
    if (isChecked) await step("format, lint and types", "check.ts", { givesWay: true });
    await runList(pass, others);
  };
  // One runner fills the time in which the tests with servers wait. More join it when those are done.
  const runNeeding = async (): Promise<void> => {
    await runWithServers(pass, needing, others);
    await inParallel(concurrency.others, () => runList(pass, others));
  };
  await Promise.all([runOthers(), runNeeding()]);
}

/** Counts as one test. */
async function requireEachCommand(log: string): Promise<void> {
  const unrun = (await import("./unrun-commands.ts")).unrunCommands(log);
  rmSync(log);
  count[unrun.length > 0 ? "failed" : "passed"]++;
  if (unrun.length > 0)
    failures.push(`FAILED no test of npm test runs ${unrun.join(", ")}: see scripts/test/test-tiers.ts`);
}

const commandLog = flags.coversCommands ? join(tmpdir(), `relight-commands-${process.pid}`) : undefined;
if (commandLog) writeFileSync(commandLog, "", { flag: "wx" });
if (commandLog) process.env.RELIGHT_TEST_COMMANDS = commandLog;
for (const [pass, files] of passes) if (!interrupted.signal.aborted) await runPass(pass, files);
if (commandLog && !interrupted.signal.aborted) await requireEachCommand(commandLog);
if (namePattern !== undefined && !hasRunTest) {
  count.failed++;
  console.log(`FAILED no test that matches ${namePattern} was run`);
}
finish();
