// npm run test:binary: builds build/relight, and tests it. It first tests the file itself, the files for other systems
// and the image. Then it runs the tests that start the command against the file.
// With parts of paths as arguments, it runs only those files.
import { spawnSync } from "node:child_process";
import { globSync } from "node:fs";
import { join } from "node:path";
import { buildBinaries } from "./binary/build-binaries.ts";
import { root, runOnServers } from "./run-on-servers.ts";
import { startsRelight } from "./test-needs.ts";
import { isFullOnly } from "./test-order.ts";

process.chdir(root);
const filters = process.argv.slice(2);
const isChosen = (file: string): boolean =>
  filters.length === 0 ? !isFullOnly(file) : filters.some((filter) => file.includes(filter));
const own = globSync("scripts/binary/*-tests.ts").filter(isChosen).sort();
const commands = globSync("{src,test}/**/*.test.ts").filter((file) => isChosen(file) && startsRelight(file));
if (own.length + commands.length === 0) {
  console.error(`no test of the one file matches ${filters.join(" ")}`);
  process.exit(2);
}

[process.env.RELIGHT_TEST_BINARY] = await buildBinaries(join(root, "build"));
if (own.length > 0) await runOnServers(["2.15"], own);
if (commands.length > 0) {
  const args = ["--disable-warning=ExperimentalWarning", join("scripts", "test.ts"), ...commands];
  if (spawnSync(process.execPath, args, { stdio: "inherit" }).status !== 0) process.exitCode = 1;
}
