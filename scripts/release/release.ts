// npm run release: makes all files of a release in build/, and uses the program and the npm package for the main job.
//   -- --try   builds nothing, and uses this system's program that is in build/
// $RELIGHT_IMAGE is the name under which the image will be published, without a tag. The chart then uses that image.

import { chmod, readdir, rm, stat } from "node:fs/promises";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { version } from "../../src/cli/version.ts";
import { inScratch, runProgram } from "../../src/drill/servers/run-program.ts";
import { formatBytes } from "../../src/text/text.ts";
import { buildBinaries, writeChecksums } from "../binary/build-binaries.ts";
import { buildPackages } from "../binary/build-packages.ts";
import { ownTarget, programSuffix, targets } from "../binary/node-programs.ts";
import { root } from "../project-root.ts";
import { tryMainJob } from "./main-job.ts";
import { packChart } from "./pack-chart.ts";

const { values: flags } = parseArgs({ options: { try: { type: "boolean" } } });
const output = join(root, "build");
const program = join(output, `relight-${ownTarget()}${programSuffix(ownTarget())}`);
const run = (name: string, args: readonly string[], cwd = root): Promise<string> =>
  runProgram(name, args, { cwd, timeoutMs: 900_000 });

async function step(title: string, work: () => Promise<unknown>): Promise<void> {
  console.error(`${title} ...`);
  await work();
}

async function build(): Promise<void> {
  await rm(output, { recursive: true, force: true });
  await step("building the four programs", () => buildBinaries(output, targets));
  for (const arch of ["x64", "arm64"] as const) {
    const request = { arch, program: join(output, `relight-linux-${arch}`), output };
    await step(`packing the deb and the rpm for ${arch}`, () => buildPackages(request));
  }
  await step("packing the npm package", () => run("npm", ["pack", "--pack-destination", output]));
  const chart = join(output, `relight-chart-${version}.tgz`);
  await step("packing the chart", () => packChart(chart, process.env.RELIGHT_IMAGE));
  await writeChecksums(output);
}

async function tryPackage(prefix: string): Promise<void> {
  const install = ["install", "--global", "--prefix", prefix, "--no-audit", "--no-fund"];
  await run("npm", [...install, join(output, `relight-${version}.tgz`)], prefix);
  await tryMainJob([join(prefix, "bin", "relight")]);
}

try {
  // A download has lost its mode.
  await (flags.try ? chmod(program, 0o755) : build());
  await step("backing up and restoring with the program", () => tryMainJob([program]));
  if (!flags.try) await step("the same with the installed package", () => inScratch(tryPackage));
  for (const file of await readdir(output))
    console.log(`${`build/${file}`.padEnd(36)}${formatBytes((await stat(join(output, file))).size).padStart(10)}`);
  console.log(`Relight ${(await run(program, ["--version"])).trim()} has backed up and restored.`);
} catch (error) {
  console.error((error as Error).message);
  process.exitCode = 1;
}
