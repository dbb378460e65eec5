// What the npm package and the one file have in common: the bundles of the command line, its workers, the page and the
// clients of the clouds.

import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { basename, dirname, join } from "node:path";
import { type BuildOptions, build, type Metafile } from "esbuild";
import { root } from "../project-root.ts";
import { bundledLicenses } from "./bundled-licenses.ts";
import { clientFile, clientsDirectory, largePackages } from "./client-files.ts";
import { sourceCommit } from "./source-commit.ts";

const workers = [
  "archive/check/check-worker.ts",
  "backup/account/place-worker.ts",
  "archive/edit/edit-worker.ts",
  "archive/edit/pack-worker.ts",
  "source/s2-worker.ts",
  "archive/read/match-worker.ts",
  "repository/packs/compress-worker.ts",
];

/** The files that a bundle was made of, relative to the project. */
export type Inputs = readonly string[];

/** A path with a colon is of a module that a plugin has made. */
const inputsOf = ({ outputs }: Metafile): Inputs =>
  Object.values(outputs).flatMap(({ inputs }) => Object.keys(inputs).filter((path) => !path.includes(":")));

/** Names stay as they are, and lines stay short, so that a stack trace can be read. */
const forNode = {
  absWorkingDir: root,
  bundle: true,
  platform: "node",
  target: "node26",
  format: "cjs",
  minifyWhitespace: true,
  lineLimit: 160,
  // A script with cached code cannot import.
  supported: { "dynamic-import": false },
  logLevel: "warning",
  metafile: true,
} as const satisfies BuildOptions;

/** Bundles one module into the text of a `Bundle` (src/cli/launch.ts). `more` is code that the module can call. */
async function bundleScript(entry: string, outfile: string, options: BuildOptions, more: string): Promise<Inputs> {
  const { metafile, outputFiles } = await build({
    ...forNode,
    ...options,
    entryPoints: [entry],
    outfile,
    write: false,
    banner: { js: '(function (module, require, bundleUrl) { "use strict"; var exports = module.exports;' },
    footer: { js: `${more}})` },
    define: { ...options.define, "import.meta.url": "bundleUrl" },
    metafile: true,
  });
  mkdirSync(dirname(outfile), { recursive: true });
  writeFileSync(outfile, inAscii(outputFiles.map(({ text }) => text).join("")));
  return inputsOf(metafile);
}

/** esbuild leaves other characters in comments and regular expressions. One of them doubles the text's memory. */
const inAscii = (code: string): string =>
  code.replace(/[\u0080-\uffff]/g, (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`);

/** Bundles the command line with its workers into `dist`/program/relight.js. */
export async function bundleProgram(dist: string): Promise<Inputs> {
  const outdir = join(dist, "program");
  // The workers also stay as files, which tests start.
  const { metafile } = await build({
    ...forNode,
    entryPoints: workers.map((path) => join(root, "src", path)),
    outdir,
    entryNames: "[name]",
    outExtension: { ".js": ".cjs" },
    define: { "import.meta.url": '""' },
  });
  const cases = workers.map((path) => {
    const name = basename(path, ".ts");
    return `  if (name === "${name}") return ${JSON.stringify(readFileSync(join(outdir, `${name}.cjs`), "utf8"))};\n`;
  });
  const inputs = await bundleScript(
    join(root, "src", "cli", "main.ts"),
    join(outdir, "relight.js"),
    { external: largePackages, define: { RELIGHT_COMMIT: JSON.stringify(sourceCommit()) ?? "undefined" } },
    `function bundledWorker(name) {\n${cases.join("")}}\n`,
  );
  return [...inputs, ...inputsOf(metafile)];
}

/** Bundles each of these packages into a CommonJS module in `dist`/clients. The caller adds their licenses. */
export async function bundleClients(dist: string, names: readonly string[]): Promise<Inputs> {
  const { resolve } = createRequire(import.meta.url);
  const directory = join(dist, clientsDirectory);
  mkdirSync(directory, { recursive: true });
  const bundle = async (name: string): Promise<Inputs> => {
    const { metafile, outputFiles } = await build({
      ...forNode,
      entryPoints: [resolve(name)],
      write: false,
      legalComments: "none",
      banner: { js: '"use strict"; const bundleUrl = require("node:url").pathToFileURL(__filename).href;' },
      define: { "import.meta.url": "bundleUrl" },
    });
    writeFileSync(join(directory, clientFile(name)), inAscii(outputFiles.map(({ text }) => text).join("")));
    return inputsOf(metafile);
  };
  return (await Promise.all(names.map(bundle))).flat();
}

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
