// What the npm package and the one file have in common: the bundles of the command line, its workers and the page.

import { copyFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type BuildOptions, build, type Metafile } from "esbuild";
import { root } from "../project-root.ts";
import { bundledLicenses } from "./bundled-licenses.ts";
import { sourceCommit } from "./source-commit.ts";

const workers = [
  "archive/check/check-worker.ts",
  "backup/account/place-worker.ts",
  "archive/edit/edit-worker.ts",
  "archive/edit/pack-worker.ts",
  "repository/packs/compress-worker.ts",
];

/** The files that a bundle was made of, relative to the project. */
export type Inputs = readonly string[];

/** A path with a colon is of a module that a plugin has made. */
const inputsOf = ({ outputs }: Metafile): Inputs =>
  Object.values(outputs).flatMap(({ inputs }) => Object.keys(inputs).filter((path) => !path.includes(":")));

async function bundle(dist: string, paths: readonly string[], options: BuildOptions): Promise<Inputs> {
  const { metafile } = await build({
    absWorkingDir: root,
    entryPoints: paths.map((path) => join(root, "src", path)),
    outdir: join(dist, "program"),
    entryNames: "[name]",
    bundle: true,
    platform: "node",
    target: "node22.15",
    format: "esm",
    legalComments: "linked",
    logLevel: "warning",
    // The NATS client consists of CommonJS modules.
    banner: {
      js: 'import { createRequire as __createRequire } from "node:module"; const require = __createRequire(import.meta.url);',
    },
    ...options,
    metafile: true,
  });
  return inputsOf(metafile);
}

/** Bundles the command line into `dist`/program. What it loads with `import()` stays in files of its own. */
export const bundleCommand = (dist: string, options: BuildOptions): Promise<Inputs> =>
  bundle(dist, ["cli/main.ts"], {
    splitting: true,
    define: { RELIGHT_COMMIT: JSON.stringify(sourceCommit()) ?? "undefined" },
    ...options,
  });

/** Bundles the workers beside the command line. Each is one file, because loading thirty takes twice as long. */
export const bundleWorkers = (dist: string, options: BuildOptions): Promise<Inputs> => bundle(dist, workers, options);

/** Bundles the page that the browser shows into `dist`/ui. */
export async function bundlePage(dist: string): Promise<Inputs> {
  const source = join(root, "src", "web", "ui");
  const { metafile } = await build({
    absWorkingDir: root,
    entryPoints: { page: join(source, "main.tsx"), "page.style": join(source, "style", "page.css") },
    outdir: join(dist, "ui"),
    bundle: true,
    minify: true,
    target: "es2023",
    format: "esm",
    jsx: "automatic",
    jsxImportSource: "preact",
    legalComments: "none",
    logLevel: "warning",
    metafile: true,
  });
  const inputs = inputsOf(metafile);
  // Their licenses ask for it, as the packages themselves are not installed with Relight.
  writeFileSync(join(dist, "ui", "licenses.txt"), bundledLicenses(root, inputs));
  copyFileSync(join(source, "index.html"), join(dist, "ui", "index.html"));
  return inputs;
}
