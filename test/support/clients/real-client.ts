import { type ChildProcess, spawn } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { runGo } from "../../../src/drill/servers/fetch-from-go.ts";
import { cached, pythonPackages } from "./cached.ts";

/** The official clients, each in a small program that uses its default options. */
export const clientKinds = [
  "go consume",
  "go fetch",
  "go ordered",
  "js consume",
  "js ordered",
  "py pull",
  "py push",
] as const;
export type ClientKind = (typeof clientKinds)[number] | "go watch";

const natsPy = "nats-py==2.17.0";
const maxStarts = 4;
const here = import.meta.dirname;

/** A program that reads a stream, and is never restarted. */
export class RealClient implements Disposable {
  readonly kind: ClientKind;
  /** The payloads that it has got, in their order. */
  readonly got: string[] = [];
  #said = "";
  readonly #child: ChildProcess;

  private constructor(kind: ClientKind, child: ChildProcess) {
    this.kind = kind;
    this.#child = child;
    child.stderr?.on("data", (text) => {
      this.#said += text;
    });
  }

  /** Builds or installs the client at its first use. Its durable consumer is {@link consumerOf} its kind. */
  static async start(kind: ClientKind, url: string, stream: string): Promise<RealClient> {
    // A client gives its first request 5 s, and a cluster on a busy machine can take longer.
    for (let attempt = 1; ; attempt++) {
      try {
        return await RealClient.#start(kind, url, stream);
      } catch (error) {
        if (attempt === maxStarts) throw error;
      }
    }
  }

  static async #start(kind: ClientKind, url: string, stream: string): Promise<RealClient> {
    const [language, way = ""] = kind.split(" ");
    const { command, env } = await programOf(language);
    const args = [...command.slice(1), url, way, stream, consumerOf(kind)];
    const child = spawn(command[0] as string, args, { env: { ...process.env, ...env } });
    const client = new RealClient(kind, child);
    const ready = Promise.withResolvers<void>();
    createInterface(child.stdout).on("line", (line) => (line === "ready" ? ready.resolve() : client.got.push(line)));
    once(child, "close").then(() => ready.reject(new Error(`${kind} has ended: ${client.#said}`)), ready.reject);
    await ready.promise;
    return client;
  }

  /** What it has written to stderr. */
  get said(): string {
    return this.#said;
  }

  /** The program stands still during `work`, so it does not matter how long that takes. */
  async frozenDuring<Result>(work: () => Promise<Result>): Promise<Result> {
    this.#child.kill("SIGSTOP");
    return await work().finally(() => this.#child.kill("SIGCONT"));
  }

  [Symbol.dispose](): void {
    this.#child.kill("SIGKILL");
  }
}

export const consumerOf = (kind: ClientKind): string => kind.replace(" ", "_");

async function programOf(language: string | undefined): Promise<{ command: string[]; env?: NodeJS.ProcessEnv }> {
  if (language === "js") {
    return { command: [process.execPath, "--disable-warning=ExperimentalWarning", join(here, "client.ts")] };
  }
  if (language === "py") {
    return { command: ["python3", join(here, "client.py")], env: { PYTHONPATH: await pythonPackages(natsPy) } };
  }
  const source = join(here, "go");
  const hash = createHash("sha256");
  for (const file of ["main.go", "go.mod"]) hash.update(await readFile(join(source, file)));
  // On a fresh machine Go compiles its standard library too, which is quicker without optimization and C.
  const flags = ["-buildvcs=false", "-gcflags=all=-N -l -dwarf=false", "-ldflags=-w"];
  const build = (target: string): Promise<unknown> =>
    runGo(["build", ...flags, "-o", target, "."], source, { ...process.env, CGO_ENABLED: "0" });
  return { command: [await cached(`go-${hash.digest("hex").slice(0, 12)}`, build)] };
}
