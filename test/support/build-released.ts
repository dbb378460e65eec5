import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { copyFile, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";

const run = promisify(execFile);
const root = join(import.meta.dirname, "..", "..");

/** The first release. */
export const firstRelease = "22894439";

/** A shallow clone and an unpacked archive lack it. */
export function hasCommit(commit: string): Promise<boolean> {
  return run("git", ["cat-file", "-e", `${commit}^{commit}`], { cwd: root }).then(
    () => true,
    () => false,
  );
}

/** Builds a release from git in an empty directory, with the packages of its own lock file. Returns its `bin/relight.js`. */
export async function buildReleased(commit: string, directory: string): Promise<string> {
  const archive = join(directory, "source.tar");
  await run("git", ["archive", "--output", archive, commit], { cwd: root });
  await run("tar", ["-xf", archive], { cwd: directory });
  await run("npm", ["ci", "--ignore-scripts", "--no-audit"], { cwd: directory });
  await skipTypeCheck(join(directory, "tsconfig.build.json"));
  const build = ["scripts/package/build.ts", "scripts/build.ts"].find((path) => existsSync(join(directory, path)));
  const kernels = (await reuseKernels(commit, directory)) ? [] : ["scripts/build-kernels.mjs"];
  for (const script of [...kernels, String(build)]) {
    await run(process.execPath, ["--disable-warning=ExperimentalWarning", script], { cwd: directory });
  }
  return join(directory, "bin", "relight.js");
}

/** The type check is most of a build, and does not change the program. */
async function skipTypeCheck(configPath: string): Promise<void> {
  const config = JSON.parse(await readFile(configPath, "utf8"));
  config.compilerOptions.noCheck = true;
  await writeFile(configPath, JSON.stringify(config));
}

/** Compiling the kernels takes longer than the rest of a build. Returns false if the release has other sources for them. */
async function reuseKernels(commit: string, directory: string): Promise<boolean> {
  const generated = join("src", "formats", "kernels", "wasm.generated.ts");
  try {
    await run("git", ["diff", "--quiet", commit, "--", "kernels", "scripts/build-kernels.mjs"], { cwd: root });
    await copyFile(join(root, generated), join(directory, generated));
    return true;
  } catch {
    return false;
  }
}
