#!/usr/bin/env node
// Plain JavaScript for any Node, so that one that is too old is told so instead of failing on syntax.
import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";

const [major, minor] = process.versions.node.split(".").map(Number);
// A build in a clone installs this Node.
const program = `../node_modules/node/bin/${process.platform === "win32" ? "node.exe" : "node"}`;
const ownNode = fileURLToPath(new URL(program, import.meta.url));
const isHandedOver = process.env.RELIGHT_LAUNCHER === String(process.ppid);

if (major > 22 || (major === 22 && minor >= 15)) await run();
else if (!isHandedOver && existsSync(ownNode)) await handOver();
else refuse(`Node 22.15 or newer is needed; this is ${process.version}`);

async function run() {
  const { main } = await import("../dist/program/main.js").catch((error) => {
    if (error.code !== "ERR_MODULE_NOT_FOUND" || !/dist[/\\]program[/\\]main\.js/.test(error.message)) throw error;
    refuse("not built yet; run: npm run build");
  });
  // A launcher cannot forward SIGKILL, and the command must not go on without anybody knowing.
  const parent = process.ppid;
  if (isHandedOver) setInterval(() => process.ppid === parent || process.kill(process.pid, "SIGKILL"), 250).unref();
  process.exitCode = await main(process.argv.slice(2));
}

/** Runs the command with the project's Node. An old Node cannot replace its own process, so it stays and forwards. */
async function handOver() {
  const { spawn } = await import("node:child_process");
  const child = spawn(ownNode, [fileURLToPath(import.meta.url), ...process.argv.slice(2)], {
    stdio: "inherit",
    env: { ...process.env, RELIGHT_LAUNCHER: String(process.pid) },
  });
  // Windows gives Ctrl-C to both processes, and any signal that is sent there kills.
  const forward = (signal) => process.platform === "win32" || child.kill(signal);
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, forward);
  child.on("error", (error) => refuse(`${ownNode} cannot be started: ${error.message}`));
  child.on("exit", (code, signal) => {
    if (signal === null) process.exit(code);
    process.removeAllListeners(signal).kill(process.pid, signal);
    process.exitCode = 1;
  });
}

function refuse(reason) {
  process.stderr.write(`relight: ${reason}\n`);
  process.exit(1);
}
