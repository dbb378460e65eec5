import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { binaryName, inScratch, runProgram, type ServerSource } from "./run-program.ts";

/** Builds the server with Go, which checks the source against the public checksum database. */
export const goSource: ServerSource = {
  name: "go",
  title: "go install",
  // Later ones need Go 1.27, and not every Go may fetch a newer one.
  lastPatches: { "2.15": "2.15.3" },
  fetch: async (version, target, env, other) => {
    if (other) throw new Error("cross-compiling is not supported");
    await goInstall(`github.com/nats-io/nats-server/v2@v${version}`, binaryName, target, env);
  },
};

let lastBuild: Promise<unknown> = Promise.resolve();

/**
 * Builds `module@version` with `go install` and copies its program `name` to `target`. Rejects with the error of go. It
 * runs one build at a time, as each uses every core, and the next one finds shared packages compiled.
 */
export function goInstall(pkg: string, name: string, target: string, env: NodeJS.ProcessEnv): Promise<void> {
  const built = lastBuild.then(() => build(pkg, name, target, env));
  lastBuild = built.catch(() => {});
  return built;
}

function build(pkg: string, name: string, target: string, env: NodeJS.ProcessEnv): Promise<void> {
  return inScratch(async (directory) => {
    await runGo(["install", pkg], directory, { ...env, GOBIN: directory });
    await writeFile(target, await readFile(join(directory, name)), { mode: 0o755 });
  });
}

/** Runs `go` in a directory. Rejects with its error. */
export function runGo(args: readonly string[], cwd: string, env: NodeJS.ProcessEnv): Promise<string> {
  return inScratch(async (directory) => {
    const settings: NodeJS.ProcessEnv = {
      ...env,
      // Without a home directory Go builds in the temporary one, which must stay removable.
      HOME: env.HOME || directory,
      GOFLAGS: env.HOME ? env.GOFLAGS : `${env.GOFLAGS ?? ""} -modcacherw`.trim(),
    };
    return await runProgram(await findGo(env), args, { timeoutMs: 1_800_000, env: settings, cwd });
  });
}

/** Go's installer uses a directory that is often not on PATH. */
async function findGo(env: NodeJS.ProcessEnv): Promise<string> {
  try {
    await runProgram("go", ["version"], { timeoutMs: 60_000, env });
    return "go";
  } catch (error) {
    const installed = "/usr/local/go/bin/go";
    return await runProgram(installed, ["version"], { timeoutMs: 60_000, env }).then(
      () => installed,
      () => Promise.reject(error),
    );
  }
}
