import { spawnSync } from "node:child_process";
import { existsSync, globSync, statSync } from "node:fs";
import { join } from "node:path";
import { root } from "../project-root.ts";

/** Builds the command line if a source is newer than it. Ends the process if that fails. */
export function buildIfStale(): void {
  const built = join(root, "dist", "program", "main.js");
  const builtAt = existsSync(built) ? statSync(built).mtimeMs : 0;
  if (
    globSync("src/**/*.{ts,tsx,css,html}", { cwd: root }).every((file) => statSync(join(root, file)).mtimeMs < builtAt)
  )
    return;
  const build = ["--disable-warning=ExperimentalWarning", join(root, "scripts", "package", "build.ts")];
  if (spawnSync(process.execPath, build, { stdio: "inherit" }).status !== 0) process.exit(1);
}
