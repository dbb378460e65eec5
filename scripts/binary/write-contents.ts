import { cp } from "node:fs/promises";
import { join } from "node:path";
import { build } from "esbuild";
import { bundleCommand, bundlePage, bundleWorkers, type Inputs } from "../package/bundle-program.ts";
import { root } from "../project-root.ts";
import { namedExports } from "./named-exports.ts";

/** The script that the one file starts. */
export const entryName = "relight.cjs";

/** Writes what goes into the one file, under the paths of the npm package. Returns what the bundles were made of. */
export async function writeContents(directory: string): Promise<Inputs> {
  const dist = join(directory, "dist");
  // LICENSES.txt has the whole texts.
  const shared = { target: "node26", legalComments: "none" } as const;
  const inputs = await Promise.all([
    // The clients of the clouds are inside too, in modules that are read only when a store needs them.
    bundleCommand(dist, { ...shared, plugins: [namedExports] }),
    // Threads get their code as a script: see WorkerPool.
    bundleWorkers(dist, { ...shared, format: "iife", banner: {}, define: { "import.meta.url": '""' } }),
    bundlePage(dist),
  ]);
  await build({
    entryPoints: [join(root, "scripts", "binary", "start.ts")],
    outfile: join(directory, entryName),
    format: "cjs",
    logLevel: "warning",
  });
  for (const name of ["package.json", "schemas"])
    await cp(join(root, name), join(directory, name), { recursive: true });
  return inputs.flat();
}
