// npm run build: compiles the TypeScript to dist/. scripts/run.mjs first compiles the kernels if they are stale.
//
// Each module of the library becomes one file. The command line becomes one bundle in dist/program, whose compiled code
// can be cached. Both load the large packages from bundles in dist/clients.
// There are no source maps, because the sources are not shipped.

import { spawnSync } from "node:child_process";
import { chmodSync, existsSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { build } from "esbuild";
import { root } from "../project-root.ts";
import { bundleClients, bundlePage, bundleProgram } from "./bundle-program.ts";
import { bundledLicenses } from "./bundled-licenses.ts";
import { bundledForLibrary, linkLibrary } from "./link-library.ts";

const dist = join(root, "dist");
// Built beside dist/ and then moved into its place, so that a running program keeps complete files.
const fresh = join(root, `dist.new-${process.pid}`);
const old = join(root, `dist.old-${process.pid}`);

/** What bin/relight.js imports. */
const bundleStart = (): Promise<unknown> =>
  build({
    entryPoints: [join(root, "scripts", "package", "start.ts")],
    outfile: join(fresh, "program", "main.js"),
    bundle: true,
    platform: "node",
    target: "node26",
    format: "esm",
    logLevel: "warning",
  });

try {
  const tsc = join(root, "node_modules", "typescript", "bin", "tsc");
  const { status } = spawnSync(process.execPath, [tsc, "-p", "tsconfig.build.json", "--outDir", fresh], {
    cwd: root,
    stdio: "inherit",
  });
  if (status === 0) {
    linkLibrary(fresh, JSON.parse(readFileSync(join(root, "package.json"), "utf8")));
    const bundles = [bundleProgram(fresh), bundlePage(fresh), bundleClients(fresh, bundledForLibrary)];
    const [inputs] = await Promise.all([Promise.all(bundles), bundleStart()]);
    writeFileSync(join(fresh, "LICENSES.txt"), bundledLicenses(root, inputs.flat()));
    if (existsSync(dist)) renameSync(dist, old);
    renameSync(fresh, dist);
    chmodSync(join(root, "bin", "relight.js"), 0o755);
  } else {
    process.exitCode = status ?? 1;
  }
} finally {
  for (const directory of [fresh, old]) rmSync(directory, { recursive: true, force: true });
}
