import { existsSync, readFileSync, rmSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join, relative } from "node:path";
import { parseArgs } from "node:util";
import type { MutantResult, StrykerOptions } from "@stryker-mutator/api/core";
import { Stryker } from "@stryker-mutator/core";
import { root } from "../project-root.ts";
import { decidingFiles } from "./deciding-files.ts";
import { verdictFloors } from "./files/verdicts.ts";
import { nearbyTests } from "./nearby-tests.ts";

const leastPercent = 90;
const usage = `Usage: npm run mutate -- [--at-once PROCESSES] [--part 2/8] [FILE[:FROM-TO]...]

Plants small bugs, one at a time, and prints those that the tests without a
server miss. Fails if they catch less than ${leastPercent} % in a file, or less than
its floor in scripts/mutate/files/verdicts.ts.

FILE is a part of a path in scripts/mutate/files/, or the path of
any other source file. FROM and TO are lines. Default: all listed files.`;

const { values: flags, positionals: words } = parseArgs({
  allowPositionals: true,
  options: {
    "at-once": { type: "string", default: String(availableParallelism()) },
    part: { type: "string", default: "1/1" },
    help: { type: "boolean" },
  },
});
if (flags.help) {
  console.log(usage);
  process.exit(0);
}
process.chdir(root);
process.env.NODE_COMPILE_CACHE ??= join(root, "node_modules", ".cache", "node-compile");
process.env.NODE_NO_WARNINGS = "1";

const [partNumber = 0, partCount = 0] = flags.part.split("/").map(Number);
const listed = Object.values(decidingFiles)
  .flat()
  .filter((_, index) => index % partCount === partNumber - 1);
if (listed.length === 0) {
  console.error("--part takes a part and the number of parts, such as 2/8");
  process.exit(2);
}
const linesOf = (word: string): string => /:\d+-\d+$/.exec(word)?.[0] ?? "";
function filesOf(word: string): readonly string[] {
  const name = word.slice(0, word.length - linesOf(word).length);
  return name.endsWith(".ts") && existsSync(name) ? [name] : listed.filter((file) => file.includes(name));
}
const unknown = words.find((word) => filesOf(word).length === 0);
if (unknown) {
  console.error(`${unknown} is no source file, and matches none in scripts/mutate/files/`);
  process.exit(2);
}
const files = words.length > 0 ? [...new Set(words.flatMap(filesOf))] : listed;
const moved = files.filter((file) => !existsSync(file));
if (moved.length > 0) {
  console.error(`${moved.join(" and ")} is listed in scripts/mutate/files/, but does not exist`);
  process.exit(2);
}
const untested = files.filter((file) => nearbyTests(file).length === 0);
if (untested.length > 0) {
  console.error(`no test without a server imports ${untested.join(" or ")}`);
  process.exit(1);
}

// Stryker leaves its copy of the project behind when it is interrupted.
const scratch = join(".stryker-tmp", String(process.pid));
process.on("exit", () => rmSync(scratch, { recursive: true, force: true }));

const results = await new Stryker({
  mutate: words.length > 0 ? words.flatMap((word) => filesOf(word).map((file) => file + linesOf(word))) : files,
  tempDirName: scratch,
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
  ignorePatterns: ["/dist", "/build", "/.stryker-tmp"],
  disableTypeChecks: false,
  reporters: [process.stdout.isTTY ? "progress" : "progress-append-only"],
  logLevel: "error" as StrykerOptions["logLevel"],
  cleanTempDir: "always",
})
  .runMutationTest()
  .catch((error: Error) => {
    console.error(`\n${error.message}\nAll tests must pass without a planted bug. Try them with: npm test -- --unit`);
    process.exit(1);
  });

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
if (counted.length === 0) {
  console.error(`${words.join(" ")} has no code to mutate`);
  process.exit(2);
}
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
  if (percent < (verdictFloors[file] ?? leastPercent)) process.exitCode = 1;
}
