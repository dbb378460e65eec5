// npm runs this as `prepare`. It builds when npm packs a clone, for example to install from a git URL.
//
// It ships in the package, because npm also runs it when it installs an unpacked package from a directory. It is plain
// JavaScript, because Node strips no types below node_modules.
import { spawnSync } from "node:child_process";
import { existsSync, readdirSync, realpathSync, renameSync, unlinkSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

const root = dirname(dirname(fileURLToPath(import.meta.url)));
const windows = process.platform === "win32";
const { npm_command, npm_config_global, npm_config_global_prefix, npm_config_local_prefix } = process.env;
const has = (...path) => existsSync(join(root, ...path));

/**
 * With --global, npm up to 11 also installs the dependencies of its clone globally. It then puts a link to the clone
 * where the package belongs, deletes the clone, and leaves it without dependencies.
 */
function installInClone() {
  const modules = join(npm_config_global_prefix, ...(windows ? [] : ["lib"]), "node_modules");
  const link = join(modules, "relight");
  if (existsSync(link) && realpathSync(link) === root) {
    unlinkSync(link);
    const begun = readdirSync(modules).find((name) => name.startsWith(".relight-"));
    if (begun !== undefined) renameSync(join(modules, begun), link);
  }
  run("npm", ["ci", "--no-global", "--include=dev", "--no-audit", "--no-fund", "--loglevel=error"]);
}

function run(command, args) {
  const { status } = spawnSync(command, args, { cwd: root, stdio: "inherit", shell: windows && command === "npm" });
  if (status !== 0) process.exit(status ?? 1);
}

const global = npm_config_global === "true";
const built = has("dist", "program", "main.js");
// After `npm ci` or `npm install` in a clone, no build is needed: the next script builds by itself.
const ownInstall = !global && ["ci", "install"].includes(npm_command) && npm_config_local_prefix === root;

if (global && process.env._PACOTE_NO_PREPARE_) installInClone();
else if (!ownInstall && !built) {
  const hasBuildTools = has("scripts", "run.mjs") && has("node_modules", "typescript");
  if (hasBuildTools) run(process.execPath, ["scripts/run.mjs", "scripts/package/build.ts"]);
  else process.stderr.write("relight: not built, because the build tools are not installed; run: npm run build\n");
}
