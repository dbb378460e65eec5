import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { type Clock, systemClock } from "../../system/clock.ts";
import { countText } from "../../text/text.ts";
import { binaryName, inScratch, type RunOptions, runProgram, type ServerSource } from "./run-program.ts";

/** Builds the server with Go, which checks the source against the public checksum database. */
export const goSource: ServerSource = {
  name: "go",
  title: "go install",
  isBuild: true,
  // Later ones need Go 1.27, and not every Go may fetch a newer one.
  lastPatches: { "2.15": "2.15.3" },
  fetch: async (version, target, env, other, { onStep = () => {}, signal } = {}) => {
    if (other) throw new Error("cross-compiling is not supported");
    await findGo(env);
    onStep(`building nats-server ${version} from source with Go (can take a few minutes)`);
    using progress = new BuildProgress((text) => onStep(`building nats-server ${version}: ${text}`));
    const options = { signal, onStderrLine: progress.take };
    await goInstall(`github.com/nats-io/nats-server/v2@v${version}`, binaryName, target, env, options);
  },
};

const progressEveryMs = 10_000;

/** Reports on a timer, because Go prints nothing for most of a minute while it compiles the server's main package. */
export class BuildProgress implements Disposable {
  #modules = 0;
  #packages = 0;
  #stopTimer = (): void => {};

  constructor(report: (text: string) => void, clock: Clock = systemClock) {
    const started = clock.monotonic();
    const schedule = (): void => {
      this.#stopTimer = clock.after(progressEveryMs, () => {
        const work =
          this.#packages > 0
            ? `compiling (${countText(this.#packages, "package")} so far)`
            : `downloading (${countText(this.#modules, "module")} so far)`;
        report(`${work}, ${Math.round((clock.monotonic() - started) / 1000)} s elapsed`);
        schedule();
      });
    };
    schedule();
  }

  /** Takes a line that `go install -v` has written to stderr. */
  readonly take = (line: string): void => {
    if (line.startsWith("go: downloading ")) this.#modules++;
    else if (/^\S+$/.test(line)) this.#packages++;
  };

  [Symbol.dispose](): void {
    this.#stopTimer();
  }
}

type GoOptions = Pick<RunOptions, "onStderrLine" | "signal">;

let lastBuild: Promise<unknown> = Promise.resolve();

/**
 * Builds `module@version` with `go install` and copies its program `name` to `target`. Rejects with the error of go. It
 * runs one build at a time, as each uses every core, and the next one finds shared packages compiled.
 */
export function goInstall(
  pkg: string,
  name: string,
  target: string,
  env: NodeJS.ProcessEnv,
  options: GoOptions = {},
): Promise<void> {
  const built = lastBuild.then(() => build(pkg, name, target, env, options));
  lastBuild = built.catch(() => {});
  return built;
}

function build(pkg: string, name: string, target: string, env: NodeJS.ProcessEnv, options: GoOptions): Promise<void> {
  return inScratch(async (directory) => {
    await runGo(["install", "-v", pkg], directory, { ...env, GOBIN: directory }, options);
    await writeFile(target, await readFile(join(directory, name)), { mode: 0o755 });
  });
}

/** Runs `go` in a directory. Rejects with its error. */
export function runGo(
  args: readonly string[],
  cwd: string,
  env: NodeJS.ProcessEnv,
  options: GoOptions = {},
): Promise<string> {
  return inScratch(async (directory) => {
    const settings: NodeJS.ProcessEnv = {
      ...env,
      // A killed build does not remove its work files.
      TMPDIR: directory,
      // Without a home directory Go builds in the temporary one, which must stay removable.
      HOME: env.HOME || directory,
      GOFLAGS: env.HOME ? env.GOFLAGS : `${env.GOFLAGS ?? ""} -modcacherw`.trim(),
    };
    return await runProgram(await findGo(env), args, { ...options, timeoutMs: 1_800_000, env: settings, cwd });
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
