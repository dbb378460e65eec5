import { globSync } from "node:fs";
import { cp, rm } from "node:fs/promises";
import { join } from "node:path";
import { build } from "esbuild";
import { bundleClients, bundlePage, bundleProgram, type Inputs } from "../package/bundle-program.ts";
import { largePackages } from "../package/client-files.ts";
import { root } from "../project-root.ts";

/** The script that the one file starts. */
export const entryName = "relight.cjs";

/** Writes what goes into the one file, under the paths of the npm package. Returns what the bundles were made of. */
export async function writeContents(directory: string): Promise<Inputs> {
  const dist = join(directory, "dist");
  const inputs = await Promise.all([bundleProgram(dist), bundlePage(dist), bundleClients(dist, largePackages)]);
  for (const file of globSync("program/*-worker.cjs", { cwd: dist })) await rm(join(dist, file));
  await build({
    absWorkingDir: root,
    entryPoints: [join(root, "scripts", "binary", "start.ts")],
    outfile: join(directory, entryName),
    bundle: true,
    platform: "node",
    format: "cjs",
    // Below the program itself, where no real file can be.
    banner: { js: 'const ownUrl = require("node:url").pathToFileURL(process.execPath) + "/dist/program/main.js";' },
    define: { "import.meta.url": "ownUrl" },
    logLevel: "warning",
  });
  for (const name of ["package.json", "schemas"])
    await cp(join(root, name), join(directory, name), { recursive: true });
  return inputs.flat();
}
