// npm run build: compiles the TypeScript to dist/. scripts/run.mjs first compiles the kernels if they are stale.
//
// Each exported module becomes one file, with types. The command line is bundled into dist/program. The bundle starts
// in half the time and uses 15 MB less memory than several hundred files. There are no source maps, because the sources
// are not shipped.

import { spawnSync } from "node:child_process";
import { chmodSync, existsSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { root } from "../project-root.ts";
import { bundleCommand, bundlePage, bundleWorkers } from "./bundle-program.ts";

const dist = join(root, "dist");
// Built beside dist/ and then moved into its place, so that a running program keeps complete files.
const fresh = join(root, `dist.new-${process.pid}`);
const old = join(root, `dist.old-${process.pid}`);

/** The clients of the clouds are large. Each is loaded only for its addresses, from where it is installed. */
const external = ["@aws-sdk/*", "@azure/*", "@google-cloud/*"];

try {
  const tsc = join(root, "node_modules", "typescript", "bin", "tsc");
  const { status } = spawnSync(process.execPath, [tsc, "-p", "tsconfig.build.json", "--outDir", fresh], {
    cwd: root,
    stdio: "inherit",
  });
  if (status === 0) {
    await Promise.all([bundleCommand(fresh, { external }), bundleWorkers(fresh, { external }), bundlePage(fresh)]);
    if (existsSync(dist)) renameSync(dist, old);
    renameSync(fresh, dist);
    chmodSync(join(root, "bin", "relight.js"), 0o755);
  } else {
    process.exitCode = status ?? 1;
  }
} finally {
  for (const directory of [fresh, old]) rmSync(directory, { recursive: true, force: true });
}
