// npm run soak -- fuzz: runs the fuzz tests of the decoders with a million inputs each. Takes about 40 minutes on two
// cores. Options: --runs N.

import { globSync } from "node:fs";
import { join } from "node:path";
import { run } from "node:test";
import { spec } from "node:test/reporters";
import { parseArgs } from "node:util";
import { root } from "../project-root.ts";

const { values } = parseArgs({ options: { runs: { type: "string", default: "1000000" } } });
process.env.RELIGHT_FUZZ = values.runs;
const tests = run({
  files: globSync("src/**/*-fuzz.test.ts", { cwd: root }).map((file) => join(root, file)),
  concurrency: 2,
  execArgv: ["--disable-warning=ExperimentalWarning"],
});
tests.on("test:fail", () => {
  process.exitCode = 1;
});
tests.compose(new spec()).pipe(process.stdout);
