// npm run mutate: plants small bugs in the files of deciding-files.ts, one at a time, and counts how many the tests
// without a server notice. It prints the bugs that survive, and fails if a file has less than 90 % killed.
//   words         only the listed files with one of them in their path, or the path of any other source file
//   --at-once 1   so many processes
import { existsSync, readFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join, relative } from "node:path";
import { parseArgs } from "node:util";
import type { MutantResult, StrykerOptions } from "@stryker-mutator/api/core";
import { Stryker } from "@stryker-mutator/core";
import { root } from "../project-root.ts";
import { decidingFiles } from "./deciding-files.ts";
import { nearbyTests } from "./nearby-tests.ts";

const leastPercent = 90;

const { values: flags, positionals: words } = parseArgs({
  allowPositionals: true,
  options: { "at-once": { type: "string", default: String(availableParallelism()) } },
});
process.chdir(root);
process.env.NODE_COMPILE_CACHE ??= join(root, "node_modules", ".cache", "node-compile");
process.env.NODE_NO_WARNINGS = "1";

const listed = Object.values(decidingFiles).flat();
const filesOf = (word: string): readonly string[] =>
  word.endsWith(".ts") && existsSync(word) ? [word] : listed.filter((file) => file.includes(word));
const unknown = words.find((word) => filesOf(word).length === 0);
if (unknown) {
  console.error(`${unknown} is no source file, and matches none in scripts/mutate/deciding-files.ts`);
  process.exit(2);
}
const files = words.length > 0 ? [...new Set(words.flatMap(filesOf))] : listed;
const untested = files.filter((file) => nearbyTests(file).length === 0);
if (untested.length > 0) {
  console.error(`no test without a server imports ${untested.join(" or ")}`);
  process.exit(1);
}

const results = await new Stryker({
  mutate: files,
  plugins: [join(root, "scripts", "mutate", "stryker-plugins.ts")],
  testRunner: "relight",
  ignorers: ["wording"],
  concurrency: Number(flags["at-once"]),
  // Each run loads its test files again, and Node never unloads them.
  maxTestRunnerReuse: 300,
  // A timeout counts as a kill, so a busy machine must not cause one.
  timeoutMS: 30_000,
  timeoutFactor: 4,
  dryRunTimeoutMinutes: 30,
  ignorePatterns: ["/dist", "/build"],
  disableTypeChecks: false,
  reporters: [process.stdout.isTTY ? "progress" : "progress-append-only"],
  logLevel: "error" as StrykerOptions["logLevel"],
  cleanTempDir: "always",
}).runMutationTest();

const isAlive = ({ status }: MutantResult): boolean => status === "Survived" || status === "NoCoverage";
const oneLine = (code: string): string => code.replace(/\s+/g, " ").replace(/^(.{100}).+/, "$1 ...");

function originalOf({ fileName, location: { start, end } }: MutantResult): string {
  const lines = readFileSync(fileName, "utf8")
    .split("\n")
    .slice(start.line - 1, end.line);
  return lines
    .map((line, at) =>
      line.slice(at === 0 ? start.column - 1 : 0, at === lines.length - 1 ? end.column - 1 : undefined),
    )
    .join(" ");
}

const counted = results.filter(({ status }) => status !== "Ignored");
const byFile = files.map((file) => ({
  file,
  mutants: counted.filter(({ fileName }) => relative(root, fileName) === file),
}));
for (const { file, mutants } of byFile) {
  for (const one of mutants.filter(isAlive).sort((a, b) => a.location.start.line - b.location.start.line)) {
    const how = one.status === "NoCoverage" ? "is not run" : "survives";
    console.log(
      `${file}:${one.location.start.line} ${how}: ${oneLine(originalOf(one))}  =>  ${oneLine(one.replacement ?? "")}`,
    );
  }
}
console.log("\nkilled  mutants  file");
for (const { file, mutants } of byFile) {
  const percent = Math.floor((100 * mutants.filter((one) => !isAlive(one)).length) / Math.max(1, mutants.length));
  console.log(`${String(percent).padStart(4)} %  ${String(mutants.length).padStart(7)}  ${file}`);
  if (percent < leastPercent) process.exitCode = 1;
}
