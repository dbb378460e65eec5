// npm run build: compiles the TypeScript to dist/. scripts/run.mjs first compiles the kernels if they are stale.
//
// Each exported module becomes one file, with types. The command line is bundled into dist/program. The bundle starts
// in half the time and uses 15 MB less memory than several hundred files. There are no source maps, because the sources
// are not shipped.
import { spawnSync } from "node:child_process";
import { chmodSync, copyFileSync, existsSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";

const root = dirname(dirname(fileURLToPath(import.meta.url)));
const dist = join(root, "dist");
// Built beside dist/ and then moved into its place, so that a running program keeps complete files.
const fresh = join(root, `dist.new-${process.pid}`);
const old = join(root, `dist.old-${process.pid}`);

/**
 * Bundles the command line and its workers, which must be in one directory. Each worker is one file, because loading it
 * from thirty files takes twice as long.
 */
async function bundle(): Promise<void> {
  const workers = [
    "archive/check/check-worker.ts",
    "backup/account/place-worker.ts",
    "archive/edit/edit-worker.ts",
    "archive/edit/pack-worker.ts",
    "repository/compress-worker.ts",
  ];
  for (const [splitting, paths] of [
    [true, ["cli/main.ts"]],
    [false, workers],
  ] as const) {
    await build({
      entryPoints: paths.map((path) => join(root, "src", path)),
      outdir: join(fresh, "program"),
      entryNames: "[name]",
      bundle: true,
      splitting,
      platform: "node",
      target: "node22.15",
      format: "esm",
      // Loaded only for s3:// addresses, from where it is installed.
      external: ["@aws-sdk/client-s3"],
      legalComments: "linked",
      logLevel: "warning",
      // The NATS client consists of CommonJS modules.
      banner: {
        js: 'import { createRequire as __createRequire } from "node:module"; const require = __createRequire(import.meta.url);',
      },
    });
  }
}

/** Bundles the page that the browser shows. */
async function bundlePage(): Promise<void> {
  const source = join(root, "src", "web", "ui");
  await build({
    entryPoints: { page: join(source, "main.tsx"), "page.style": join(source, "style", "page.css") },
    outdir: join(fresh, "ui"),
    bundle: true,
    minify: true,
    target: "es2023",
    format: "esm",
    jsx: "automatic",
    jsxImportSource: "preact",
    legalComments: "none",
    logLevel: "warning",
  });
  // Their licenses ask for it, as the packages themselves are not installed with Relight.
  const inside = ["preact", "@preact/signals", "@preact/signals-core", "uplot"];
  const licenses = inside.map(
    (name) => `${name}\n\n${readFileSync(join(root, "node_modules", name, "LICENSE"), "utf8")}`,
  );
  writeFileSync(join(fresh, "ui", "licenses.txt"), licenses.join("\n\n"));
  copyFileSync(join(source, "index.html"), join(fresh, "ui", "index.html"));
}

try {
  const tsc = join(root, "node_modules", "typescript", "bin", "tsc");
  const { status } = spawnSync(process.execPath, [tsc, "-p", "tsconfig.build.json", "--outDir", fresh], {
    cwd: root,
    stdio: "inherit",
  });
  if (status === 0) {
    await Promise.all([bundle(), bundlePage()]);
    if (existsSync(dist)) renameSync(dist, old);
    renameSync(fresh, dist);
    chmodSync(join(root, "bin", "relight.js"), 0o755);
  } else {
    process.exitCode = status ?? 1;
  }
} finally {
  for (const directory of [fresh, old]) rmSync(directory, { recursive: true, force: true });
}
