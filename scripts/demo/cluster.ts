// npm run demo -- cluster: builds, then runs `relight drill cluster` with the given arguments.

import { spawn, spawnSync } from "node:child_process";
import { join } from "node:path";
import { root } from "../project-root.ts";
import { allowPypiServer } from "./server-sources.ts";

allowPypiServer();
const build = ["--disable-warning=ExperimentalWarning", join(root, "scripts", "package", "build.ts")];
if (spawnSync(process.execPath, build, { stdio: "inherit" }).status !== 0) process.exit(1);
const args = [join(root, "bin", "relight.js"), "drill", "cluster", ...process.argv.slice(2)];
const drill = spawn(process.execPath, args, { stdio: "inherit" });
// The terminal also sends Ctrl-C to the drill, which cleans up and ends. Other signals have to be forwarded.
process.on("SIGINT", () => {});
for (const signal of ["SIGTERM", "SIGHUP"] as const) process.on(signal, () => drill.kill("SIGTERM"));
drill.on("exit", (code) => {
  process.exitCode = code ?? 1;
});
