// npm test: runs the formatter, linter, type check, build and all tests. With parts of paths as arguments, it runs only
// those files, and prepares only what they need. --unit (npm run test:unit) takes the files that need no server.
// --all (npm run test:all) adds the *.full.test.ts files.
// --long (npm run test:long) adds the long loops of some tests, like RELIGHT_LONG=1, and shares no processes.
// The last line is plain text:
// "N passed, N failed", and ", N skipped" if some were.
import { spawn } from "node:child_process";
import { once, setMaxListeners } from "node:events";
import { globSync } from "node:fs";
import { availableParallelism } from "node:os";
import { dirname, join, relative } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { prepareServers } from "./prepare-servers.ts";
import { needsOf } from "./test-needs.ts";
import { inStartOrder, isFullOnly } from "./test-order.ts";
import { longLimits, type TestFileResult, TestRunner, testLimits } from "./test-runner.ts";
import { keepScratchInMemory } from "./test-scratch.ts";

/** Files that run at the same time. Those with servers wait for three quarters of their time, the others compute. */
const atOnce = {
  servers: Math.min(12, 3 * availableParallelism() + 1),
  others: Math.min(4, availableParallelism() + 1),
};

const root = dirname(dirname(fileURLToPath(import.meta.url)));
process.chdir(root);
// With this cache, processes and worker threads do not strip the types again.
process.env.NODE_COMPILE_CACHE ??= join(root, "node_modules", ".cache", "node-compile");
const filters = process.argv.slice(2).filter((argument) => !["--all", "--long", "--unit"].includes(argument));
const unit = process.argv.includes("--unit");
const long = process.argv.includes("--long");
if (long) process.env.RELIGHT_LONG = "1";
else {
  keepScratchInMemory();
  // With huge pages for their buffers, the processes cause a third fewer page faults.
  process.env.GLIBC_TUNABLES ??= "glibc.malloc.hugetlb=1";
}
const all = long || process.argv.includes("--all");
/** 2.9 has no wheel, so it may have to be compiled. */
const versions = [...(long ? ["2.9"] : []), "2.10", "2.11", "2.12", "2.14", "2.15"];
const limits = long ? longLimits : testLimits;
const count = { passed: 0, failed: 0, skipped: 0 };
const interrupted = new AbortController();
setMaxListeners(0, interrupted.signal);
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.on(signal, () => interrupted.abort());

function finish(): never {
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
  if (filters.length > 0) for (const name of passed) console.log(`         ${name}`);
  for (const name of skipped) console.log(`         skipped: ${name}`);
  for (const { name, reason } of failed) console.log(indent(`failed: ${name}\n${indent(reason)}`));
  if (failed.length > 0 && output.trim() !== "") console.log(indent(`It printed:\n${indent(output.trimEnd())}`));
}

const indent = (text: string): string => text.replace(/^/gm, "         ");

// The wide files of the stores and of the matrix need what their own scripts set up.
const chosen = globSync("{src,test,scripts}/**/*.test.ts")
  .filter((file) => !/s3-store\.full|\.clouds\./.test(file))
  .filter((file) =>
    filters.length === 0 ? all || !isFullOnly(file) : filters.some((filter) => file.includes(filter)),
  );
const files = inStartOrder(chosen)
  .map((file) => ({ file, ...needsOf(file) }))
  .filter(({ servers }) => !unit || !servers);
if (files.length === 0) {
  console.error(`no test file matches ${filters.join(" ")}`);
  process.exit(2);
}

const withServers = files.filter(({ servers }) => servers).map(({ file }) => file);
const others = files.filter(({ servers }) => !servers).map(({ file }) => file);

/** Takes files from the list until it is empty, with so many runners. They begin `gapMs` apart. */
async function runAll(list: string[], runners: number, gapMs = 0): Promise<void> {
  const runSome = async (index: number): Promise<void> => {
    await sleep(index * gapMs);
    await using runner = new TestRunner(limits);
    for (let file = list.shift(); file && !interrupted.signal.aborted; file = list.shift()) {
      report(await runner.run(join(root, file), interrupted.signal));
      if (long) await runner.endProcess();
    }
  };
  await Promise.all(Array.from({ length: runners }, (_, index) => runSome(index)));
}

async function runWithServers(): Promise<void> {
  const preparing = prepareServers(withServers.length > 0 ? versions : [], (text) => console.log(text));
  // Tests run the built program. Without a fresh build, their results would mislead.
  const built = !files.some(({ build }) => build) || (await step("build", "build.ts"));
  for (const failure of await preparing) {
    count.failed++;
    console.log(`FAILED ${failure}`);
  }
  if (files.some(({ build }) => build)) process.env.RELIGHT_IS_BUILT = "1";
  // Processes that begin together all miss the compile cache. Lint and types fill the gaps.
  if (built) await runAll(withServers, atOnce.servers, filters.length === 0 ? 2_000 : 0);
}

async function runOthers(): Promise<void> {
  if (filters.length === 0 && !unit) await step("format, lint and types", "check.ts");
  await runAll(others, 1);
}

// One runner fills the time in which the tests with servers wait. More join it when those are done.
await Promise.all([runOthers(), runWithServers().then(() => runAll(others, atOnce.others))]);
finish();
