// Runs one of the project's TypeScript scripts, even in a clone where nothing is installed yet.
//
// It installs the dependencies, compiles missing or stale kernels, and runs the script. It is plain JavaScript, so that a
// Node that is too old gets a clear error.
import { spawn, spawnSync } from "node:child_process";
import { existsSync, readdirSync, statSync } from "node:fs";
import { constants } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

const root = dirname(dirname(fileURLToPath(import.meta.url)));
const at = (...parts) => join(root, ...parts);
const newer = (a, b) => statSync(a).mtimeMs > statSync(b).mtimeMs;
const windows = process.platform === "win32";
const node = process.execPath;

function run(command, args, options = {}) {
  const result = spawnSync(command, args, { cwd: root, stdio: ["inherit", 2, 2], ...options });
  if (result.error) fail(`${command} could not be started: ${result.error.message}`);
  if (result.status !== 0) process.exit(result.status === null ? 1 : result.status);
}

function fail(message) {
  process.stderr.write(`${message}\n`);
  process.exit(1);
}

if (Number.parseInt(process.versions.node, 10) < 26) fail(`Relight needs Node 26 or newer; this is ${process.version}`);

const [script, ...args] = process.argv.slice(2);

// npm runs `prepare` after its own install. Another install would run it again, without end.
const preparing = process.env.npm_lifecycle_event === "prepare";

// npm writes node_modules/.package-lock.json last, so its age shows whether the install is complete and current.
// Without development dependencies, the compiler is missing.
const installed = at("node_modules", ".package-lock.json");
const complete = existsSync(installed) && existsSync(at("node_modules", "typescript"));
if (!preparing && (!complete || newer(at("package-lock.json"), installed))) {
  process.stderr.write("installing dependencies (npm ci) ...\n");
  run("npm", ["ci", "--include=dev", "--no-audit", "--no-fund", "--loglevel=error"], { shell: windows });
}

const kernelOutput = at("src", "formats", "kernels", "wasm.generated.ts");
const kernelSources = existsSync(at("kernels")) ? readdirSync(at("kernels")).map((name) => at("kernels", name)) : [];
const compiler = at("scripts", "build-kernels.mjs");
if (!existsSync(kernelOutput) || [compiler, ...kernelSources].some((source) => newer(source, kernelOutput))) {
  run(node, [compiler]);
}

// These scripts have only made-up data, so they may use the unofficial PyPI build of nats-server. It comes before Go,
// because a build takes minutes and tests need many versions. Scripts that package a server must not be listed.
if (/^scripts\/(test\/|mutate\/|soak\/|bench\/|docs\/|samples\/|server\.ts)/.test(script)) {
  process.env.RELIGHT_SERVER_SOURCES ||= "release,pypi,go";
}

const child = spawn(node, ["--disable-warning=ExperimentalWarning", at(script), ...args], {
  stdio: "inherit",
  cwd: process.env.INIT_CWD || process.cwd(),
});
// Wait until the script has cleaned up. It gets Ctrl-C from the terminal. Other signals are forwarded.
process.on("SIGINT", () => {});
for (const signal of ["SIGTERM", "SIGHUP"]) process.on(signal, () => child.kill(signal));
// npm sends SIGTERM to a shell, which does not forward it and leaves this process behind.
const parent = process.ppid;
if (process.env.npm_lifecycle_event) setInterval(() => process.ppid === parent || child.kill(), 500);
child.on("error", (error) => fail(`${node} could not be started: ${error.message}`));
child.on("exit", (code, signal) => process.exit(signal ? 128 + (constants.signals[signal] || 0) : code));
