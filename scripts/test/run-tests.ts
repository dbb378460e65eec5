// npm test: runs the formatter, linter, type check, build and all test files but *.full.test.ts.
// npm run test:full: runs all files with long loops and more server versions, each in a process of its own. Then it
// builds the one file, and runs the tests of commands against that.
//   words         only the files with one of them in their path; it prepares only what they need
//   --part 2/8    only the second of eight parts
//   --at-once 3   so many files with servers at the same time
//   --unit        only the files that need no server
//   --binary      of test:full, only the tests of the one file
// The last line is plain text: "N passed, N failed", and ", N skipped" if some were.

import { spawn } from "node:child_process";
import { once, setMaxListeners } from "node:events";
import { globSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join, relative } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { root } from "../project-root.ts";
import { chooseTests, type Pass } from "./choose-tests.ts";
import { prepareServers } from "./prepare-servers.ts";
import { needsOf } from "./test-needs.ts";
import { inStartOrder } from "./test-order.ts";
import { longLimits, type TestFileResult, TestRunner, testLimits } from "./test-runner.ts";
import { keepScratchInMemory } from "./test-scratch.ts";

const { values: flags, positionals: words } = parseArgs({
  allowPositionals: true,
  options: {
    full: { type: "boolean", default: false },
    binary: { type: "boolean", default: false },
    unit: { type: "boolean", default: false },
    part: { type: "string", default: "1/1" },
    "at-once": { type: "string", default: String(Math.min(12, 3 * availableParallelism() + 1)) },
  },
});

function refuse(message: string): never {
  console.error(message);
  process.exit(2);
}

const [number = 0, parts = 0] = /^\d+\/\d+$/.test(flags.part) ? flags.part.split("/").map(Number) : [];
if (number < 1 || number > parts) refuse("--part takes a part and the number of parts, such as 2/8");
if (!/^[1-9]\d*$/.test(flags["at-once"])) refuse("--at-once takes a whole number");
if (flags.binary && !flags.full) refuse("--binary belongs to npm run test:full");

/** Files that run at the same time. Those with servers wait for three quarters of their time, the others compute. */
const atOnce = {
  servers: Number(flags["at-once"]),
  others: Math.min(Number(flags["at-once"]), 4, availableParallelism() + 1),
};

process.chdir(root);
// With this cache, processes and worker threads do not strip the types again.
process.env.NODE_COMPILE_CACHE ??= join(root, "node_modules", ".cache", "node-compile");
if (!flags.full) {
  keepScratchInMemory();
  // With huge pages for their buffers, the processes cause a third fewer page faults.
  process.env.GLIBC_TUNABLES ??= "glibc.malloc.hugetlb=1";
}
const count = { passed: 0, failed: 0, skipped: 0 };
const interrupted = new AbortController();
setMaxListeners(0, interrupted.signal);
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.on(signal, () => interrupted.abort());

/** Logs are often cut in the middle, so the end repeats each failure. */
const failures: string[] = [];

function finish(): never {
  if (words.length === 0) for (const failure of failures) console.log(failure);
  const skipped = count.skipped > 0 ? `, ${count.skipped} skipped` : "";
  console.log(`${count.passed} passed, ${count.failed} failed${skipped}`);
  process.exit(interrupted.signal.aborted ? 130 : count.failed === 0 && count.passed > 0 ? 0 : 1);
}

/** A set-up step counts as one test, so that its failure is not overlooked. */
async function step(title: string, script: string): Promise<boolean> {
  const args = ["--disable-warning=ExperimentalWarning", join("scripts", script)];
  const child = spawn(process.execPath, args, { stdio: ["ignore", "inherit", "inherit"] });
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

function report({ file, seconds, passed, skipped, failed, output }: TestFileResult): void {
  count.passed += passed.length;
  count.failed += failed.length;
  count.skipped += skipped.length;
  const facts = [`${passed.length} passed`, ...(failed.length > 0 ? [`${failed.length} failed`] : [])];
  const path = relative(root, file).replaceAll("\\", "/");
  console.log(`${failed.length > 0 ? "FAILED" : "ok    "} ${path}: ${facts.join(", ")} (${seconds.toFixed(1)} s)`);
  if (words.length > 0) for (const name of passed) console.log(`         ${name}`);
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
  { isFull: flags.full, onlyBinary: flags.binary, words, part: { number, count: parts } },
);
if (passes.length === 0) refuse(`no test file matches ${words.join(" ")}`);

/** Takes files from the list until it is empty, with so many runners. They begin `gapMs` apart. */
async function runAll(pass: Pass, list: string[], runners: number, gapMs = 0): Promise<void> {
  const runSome = async (index: number): Promise<void> => {
    await sleep(index * gapMs);
    await using runner = new TestRunner(pass === "quick" ? testLimits : longLimits);
    for (let file = list.shift(); file && !interrupted.signal.aborted; file = list.shift()) {
      report(await runner.run(join(root, file), interrupted.signal));
      if (pass !== "quick") await runner.endProcess();
    }
  };
  await Promise.all(Array.from({ length: runners }, (_, index) => runSome(index)));
}

async function runWithServers(pass: Pass, files: string[]): Promise<void> {
  if (files.length === 0) return;
  // 2.9 has no wheel, so it may have to be compiled.
  const versions = [...(pass === "long" ? ["2.9"] : []), "2.10", "2.11", "2.12", "2.14", "2.15"];
  const preparing = prepareServers(versions, (text) => console.log(text));
  // Tests run the built program. Without a fresh build, their results would mislead.
  let isReady = true;
  if (files.some((file) => needsOf(file).build)) {
    isReady = await step("build", "package/build.ts");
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
  // Processes that begin together all miss the compile cache. Lint and types fill the gaps.
  if (isReady) await runAll(pass, files, atOnce.servers, words.length === 0 ? 2_000 : 0);
}

async function runPass(pass: Pass, chosen: readonly string[]): Promise<void> {
  if (pass === "long") process.env.RELIGHT_LONG = "1";
  if (pass === "binary") {
    delete process.env.RELIGHT_LONG;
    console.log("With the one file:");
  }
  const files = inStartOrder(chosen);
  const others = files.filter((file) => pass !== "binary" && !needsOf(file).servers);
  const withServers = files.filter((file) => !others.includes(file));
  const runOthers = async (): Promise<void> => {
    const isChecked = pass !== "binary" && words.length === 0 && !flags.unit && number === 1;
    if (isChecked) await step("format, lint and types", "check.ts");
    await runAll(pass, others, 1);
  };
  // One runner fills the time in which the tests with servers wait. More join it when those are done.
  await Promise.all([runOthers(), runWithServers(pass, withServers).then(() => runAll(pass, others, atOnce.others))]);
}

for (const [pass, files] of passes) if (!interrupted.signal.aborted) await runPass(pass, files);
finish();
