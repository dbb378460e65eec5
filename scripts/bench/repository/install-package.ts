import { execFileSync } from "node:child_process";
import { copyFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

const root = join(import.meta.dirname, "../../..");

/** Packs the current build and installs it in `project`, an empty directory. Returns the path of the command. */
export function installPackage(project: string): string {
  const npm = (cwd: string, ...args: string[]): string =>
    execFileSync("npm", [...args, "--loglevel=error"], { cwd, encoding: "utf8" });
  const tarball = npm(root, "pack", "--ignore-scripts", "--pack-destination", project).trim().split("\n").at(-1);
  writeFileSync(join(project, "package.json"), "{}");
  // The lock file pins the dependencies to the versions that are tested.
  copyFileSync(join(root, "package-lock.json"), join(project, "package-lock.json"));
  npm(project, "install", "--no-audit", "--no-fund", "--prefer-offline", `./${tarball}`);
  return join(project, "node_modules/.bin/relight");
}
