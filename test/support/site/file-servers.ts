import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, open, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { findServer } from "../../../src/drill/servers/find-server.ts";
import { readPortsFile } from "../../../src/drill/servers/server-config.ts";
import { guardServer } from "../../../src/drill/servers/server-guard.ts";
import { eventually } from "../eventually.ts";

export interface FileServerChoices {
  readonly version: string;
  /** Further arguments of each server. */
  readonly args?: readonly string[];
  readonly variables?: Readonly<Record<string, string>>;
}

/** nats-servers that run from configuration files as they are, in the directory of those. They must listen on loopback. */
export class FileServers implements AsyncDisposable {
  readonly #directory: string;
  readonly #choices: FileServerChoices;
  readonly #running = new Map<string, { readonly child: ChildProcess; readonly scratch: string }>();

  constructor(directory: string, choices: FileServerChoices) {
    this.#directory = directory;
    this.#choices = choices;
  }

  /** Returns the URL for clients. Throws with the server's log if it ends. */
  async start(file: string): Promise<string> {
    const { version, args = [], variables } = this.#choices;
    const { path } = await findServer({ version });
    const scratch = await mkdtemp(join(tmpdir(), "relight-file-server-"));
    await using log = await open(join(scratch, "log"), "a");
    const child = spawn(path, ["-c", file, "--ports_file_dir", scratch, ...args], {
      cwd: this.#directory,
      env: { ...process.env, ...variables },
      stdio: ["ignore", log.fd, log.fd],
    });
    child.once("exit", guardServer(child, scratch));
    this.#running.set(file, { child, scratch });
    const ports = await eventually(async () => {
      const found = await readPortsFile(scratch);
      if (!found && child.exitCode === null) throw new Error(`the server of ${file} does not listen`);
      return found;
    });
    if (!ports) throw new Error(`the server of ${file} has ended: ${await readFile(join(scratch, "log"), "utf8")}`);
    return `nats://127.0.0.1:${ports.client}`;
  }

  /** Default: all. Their stores stay. */
  async kill(files: readonly string[] = [...this.#running.keys()]): Promise<void> {
    for (const [file, { child, scratch }] of [...this.#running].filter(([file]) => files.includes(file))) {
      this.#running.delete(file);
      if (child.kill("SIGKILL")) await once(child, "exit");
      await rm(scratch, { recursive: true, force: true });
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.kill();
  }
}
