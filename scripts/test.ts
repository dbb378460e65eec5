// npm test: runs the formatter, linter, type check and build, then all tests. With parts of paths as arguments, it runs
// only those files, and prepares only what they need. --unit (npm run test:unit) takes the files that need no server.
// --long (npm run test:long) adds the long loops of some tests, like RELIGHT_LONG=1. The last line is plain text:
// "N passed, N failed", and ", N skipped" if some were.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { globSync, readFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { basename, dirname, join, relative } from "node:path";
import { fileURLToPath } from "node:url";
import { prepareServers } from "./prepare-servers.ts";
import { longLimits, runTestFile, type TestFileResult, testLimits } from "./run-test-file.ts";
import { needsOf } from "./test-needs.ts";

const versions = ["2.9", "2.10", "2.12", "2.14", "2.15"];
/** Files that run at the same time. Cluster tests take longest and mostly wait, the others mostly compute. */
const atOnce = { clusters: 2, others: Math.max(2, Math.min(4, Math.floor(availableParallelism() / 2))) };

const root = dirname(dirname(fileURLToPath(import.meta.url)));
process.chdir(root);
// Every test file is a process, and every backup starts a worker. With this cache, none has to strip the types again.
process.env.NODE_COMPILE_CACHE ??= join(root, "node_modules", ".cache", "node-compile");
const filters = process.argv.slice(2).filter((argument) => argument !== "--long" && argument !== "--unit");
const unit = process.argv.includes("--unit");
const long = process.argv.includes("--long");
if (long) process.env.RELIGHT_LONG = "1";
const limits = long ? longLimits : testLimits;
const count = { passed: 0, failed: 0, skipped: 0 };
const interrupted = new AbortController();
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

/** These take longest. They start first, so that no core is idle at the end. */
const longFiles = [
  "install",
  "cluster-apply",
  "archive-commands",
  "trials",
  "first-meeting",
  "killed-recovery",
  "verify-cluster",
  "archive-damage",
  "plan-property",
  "histories",
];
const rankOf = (file: string): number => (longFiles.includes(basename(file, ".test.ts")) ? 0 : 1);

// `npm run test:cluster` runs the long cluster tests.
const files = globSync("{src,test,scripts}/**/*.test.ts")
  .filter((file) => !file.endsWith(".wide.test.ts"))
  .filter((file) => filters.length === 0 || filters.some((filter) => file.includes(filter)))
  .filter((file) => !unit || !needsOf(file).servers)
  .sort((a, b) => rankOf(a) - rankOf(b) || (a < b ? -1 : 1));
if (files.length === 0) {
  console.error(`no test file matches ${filters.join(" ")}`);
  process.exit(2);
}

const needs = files.map(needsOf);
const preparing = prepareServers(needs.some(({ servers }) => servers) ? versions : [], (text) => console.log(text));
if (filters.length === 0 && !unit) await step("format, lint and types", "check.ts");
if (needs.some(({ build }) => build)) {
  // Tests run the built program. Without a fresh build, their results would mislead.
  if (!(await step("build", "build.ts"))) finish();
  process.env.RELIGHT_IS_BUILT = "1";
}
for (const failure of await preparing) {
  count.failed++;
  console.log(`FAILED ${failure}`);
}

const ofClusters = (file: string): boolean => /Cluster\.start\(|RecoveryScene/.test(readFileSync(file, "utf8"));
const { clusters = [], others = [] } = Object.groupBy(files, (file) => (ofClusters(file) ? "clusters" : "others"));

/** Runs the remaining files of the first list, then those of the second. */
async function runAll(first: string[], second: string[]): Promise<void> {
  const next = (): string | undefined => first.shift() ?? second.shift();
  for (let file = next(); file && !interrupted.signal.aborted; file = next()) {
    report(await runTestFile(join(root, file), limits, interrupted.signal));
  }
}
await Promise.all([
  ...Array.from({ length: atOnce.clusters }, () => runAll(clusters, others)),
  ...Array.from({ length: atOnce.others }, () => runAll(others, clusters)),
]);
finish();
