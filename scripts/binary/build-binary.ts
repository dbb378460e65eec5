// npm run build:binary: builds Relight as one file, build/relight, which needs no Node to run.
//   -- linux-arm64 win-x64   builds build/relight-linux-arm64 and build/relight-win-x64.exe instead
//   -- all                   builds such a file for every system

import { statSync } from "node:fs";
import { join, relative } from "node:path";
import { root } from "../project-root.ts";
import { buildBinaries } from "./build-binaries.ts";
import { isTarget, targets } from "./node-programs.ts";

const asked = process.argv.slice(2).flatMap((name): readonly string[] => (name === "all" ? targets : [name]));
const unknown = asked.find((name) => !isTarget(name));
if (unknown !== undefined) {
  console.error(`There is no system "${unknown}". Choose from: all, ${targets.join(", ")}`);
  process.exit(2);
}

try {
  for (const path of await buildBinaries(join(root, "build"), [...new Set(asked.filter(isTarget))])) {
    console.log(`${relative(".", path)}: ${Math.round(statSync(path).size / 1e6)} MB`);
  }
} catch (error) {
  console.error((error as Error).message);
  process.exitCode = 1;
}
