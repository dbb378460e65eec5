// npm run test:released -- [path/to/its/bin/relight.js]: builds the released version from git, and runs it on
// repositories that this version has written. It is built with this checkout's packages.
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { root, runOnServers } from "./run-on-servers.ts";

const commit = "22894439";

function buildReleased(): string {
  const directory = mkdtempSync(join(tmpdir(), "relight-released-"));
  process.once("exit", () => rmSync(directory, { recursive: true, force: true }));
  console.error(`Building ${commit} ...`);
  const archive = join(directory, "source.tar");
  execFileSync("git", ["archive", "--output", archive, commit], { cwd: root });
  execFileSync("tar", ["-xf", archive], { cwd: directory });
  symlinkSync(join(root, "node_modules"), join(directory, "node_modules"), "junction");
  execFileSync(process.execPath, ["scripts/run.mjs", "scripts/build.ts"], { cwd: directory, stdio: "inherit" });
  return join(directory, "bin", "relight.js");
}

const [built] = process.argv.slice(2);
process.env.RELIGHT_TEST_RELEASED = built ? resolve(built) : buildReleased();
await runOnServers(["2.15"], ["test/stories/released-version.test.ts"]);
