import { type ChildProcess, spawn } from "node:child_process";
import { constants } from "node:os";

const living = new Set<ChildProcess>();
process.once("exit", () => {
  for (const child of living) child.kill("SIGKILL");
});
for (const name of ["SIGINT", "SIGTERM"] as const) process.once(name, () => process.exit(130));

/** A process that does not outlive this one. */
export class OwnProcess implements AsyncDisposable {
  readonly #child: ChildProcess;
  /** stdout and stderr, as in the log of a container. */
  output = "";
  stdout = "";
  /** Its exit code; after a signal 128 and the signal's number. */
  readonly ended: Promise<number>;

  constructor([program = "", ...args]: readonly string[], env: NodeJS.ProcessEnv, cwd: string) {
    const child = spawn(program, args, { env, cwd, stdio: ["ignore", "pipe", "pipe"] });
    this.#child = child;
    living.add(child);
    child.stdout.setEncoding("utf8").on("data", (text: string) => {
      this.stdout += text;
    });
    for (const stream of [child.stdout, child.stderr.setEncoding("utf8")]) {
      stream.on("data", (text: string) => {
        this.output += text;
      });
    }
    child.on("error", ({ message }) => {
      this.output += message;
    });
    this.ended = new Promise((resolve) => {
      child.on("close", (code, signal) => {
        living.delete(child);
        resolve(signal ? 128 + constants.signals[signal] : (code ?? 1));
      });
    });
  }

  get isRunning(): boolean {
    return living.has(this.#child);
  }

  signal(name: NodeJS.Signals): void {
    this.#child.kill(name);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.signal("SIGKILL");
    await this.ended;
  }
}
