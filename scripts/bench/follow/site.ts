import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { Repository } from "../../../src/repository/repository.ts";
import { openStore } from "../../../src/repository/store/store-kinds.ts";
import { inParallel } from "../../../src/system/in-parallel.ts";
import { builtRelight } from "../../../test/support/relight-process.ts";
import { StoryServer } from "../../../test/support/story-server.ts";
import { createStream } from "../../../test/support/stream-setup.ts";
import { UnrulyS3 } from "../../../test/support/unruly-s3.ts";
import { type Measured, usageOf } from "../measure-command.ts";
import { Load } from "./load.ts";

export type StoreKind = "disk" | "s3";

/** The load: messages a second, and the streams that share them. */
export interface Traffic {
  readonly rate: number;
  readonly streams: number;
}

interface SiteOptions {
  readonly version?: string;
  /** A program that starts each command and replaces itself with it, such as `nice`. */
  readonly commandPrefix?: readonly string[];
}

const requestMs = 30;

/** A follower never ends by itself, not even when the benchmark fails. */
const followers = new Set<ChildProcess>();
process.on("exit", () => {
  for (const child of followers) child.kill("SIGKILL");
});

/** A server, a repository, and the built command that follows the one into the other. */
export class Site implements AsyncDisposable {
  readonly server: StoryServer;
  readonly s3: UnrulyS3 | undefined;
  readonly repository: Repository;
  readonly #commandPrefix: readonly string[];
  #child: ChildProcess | undefined;
  #load: Load | undefined;
  /** How many snapshots the follower has finished. */
  snapshots = 0;
  /** What it has promised for each stream. */
  readonly promises = new Map<string, Record<"within_ms" | "size_within_ms", number>>();

  private constructor(
    server: StoryServer,
    s3: UnrulyS3 | undefined,
    repository: Repository,
    commandPrefix: readonly string[],
  ) {
    this.#commandPrefix = commandPrefix;
    this.server = server;
    this.s3 = s3;
    this.repository = repository;
  }

  static async start(kind: StoreKind, { version = "2.15", commandPrefix = [] }: SiteOptions = {}): Promise<Site> {
    const server = await StoryServer.start(version);
    const s3 = kind === "s3" ? await UnrulyS3.start() : undefined;
    if (s3) s3.fault = () => sleep(requestMs, undefined);
    const store = await openStore(s3 ? `s3://${s3.bucket}/nats` : server.path("repository"), {
      s3Endpoint: s3?.endpoint,
    });
    // Its objects are encrypted like any others. Only the key file is not.
    return new Site(server, s3, await Repository.init(store, undefined), commandPrefix);
  }

  /** Creates the streams "S0", "S1" and so on, and connects their publisher. */
  async load(streams: number, config: object = {}): Promise<Load> {
    const names = Array.from({ length: streams }, (_, index) => `S${index}`);
    await inParallel(names, 8, async (name) => {
      await createStream(this.server.nc, { name, subjects: [name], ...config });
    });
    this.#load = await Load.connect(this.server.server.port, streams);
    return this.#load;
  }

  /** The objects that the store has now. It costs the store no request. */
  objectsIn(folder: string): readonly string[] {
    if (this.s3) {
      const keys = [...this.s3.objects.keys()];
      return keys.filter((key) => key.startsWith(`nats/${folder}/`)).map((key) => key.slice("nats/".length));
    }
    const path = join(this.repository.store.address, folder);
    return existsSync(path) ? readdirSync(path).map((name) => `${folder}/${name}`) : [];
  }

  /** The words of a command for this repository. */
  command(...words: readonly string[]): readonly string[] {
    const endpoint = this.s3 ? ["--s3-endpoint", this.s3.endpoint] : [];
    return [
      ...this.#commandPrefix,
      process.execPath,
      builtRelight,
      ...words,
      "-r",
      this.repository.store.address,
      ...endpoint,
    ];
  }

  /** Resolves when the first stream is followed. */
  async follow(...flags: readonly string[]): Promise<void> {
    const [program = "", ...words] = this.command(
      "backup",
      "--follow",
      "--json",
      "-s",
      this.server.server.url,
      ...flags,
    );
    const child = spawn(program, words, { stdio: ["ignore", "pipe", "inherit"] });
    this.#child = child;
    followers.add(child);
    child.once("exit", () => followers.delete(child));
    await new Promise<void>((resolve, reject) => {
      createInterface(child.stdout).on("line", (line) => {
        const event = JSON.parse(line);
        if (event.type === "following") {
          this.promises.set(event.stream, event);
          resolve();
        } else if (event.type === "snapshot") this.snapshots++;
        else console.log(`  the follower says: ${line}`);
      });
      child.once("exit", (code) => reject(new Error(`relight has ended with ${code}`)));
    });
  }

  get usage(): Pick<Measured, "cpu" | "peak"> {
    return usageOf(this.#child?.pid ?? 0) ?? assert.fail("the follower does not run, or this is not Linux");
  }

  /** The share of the time in which the follower could work, but had no processor. A high one spoils a figure. */
  get starvedShare(): number {
    const [ran = 0, waited = 0] = readFileSync(`/proc/${this.#child?.pid}/schedstat`, "utf8").split(" ").map(Number);
    return waited / (ran + waited);
  }

  async kill(): Promise<void> {
    const child = this.#child;
    this.#child = undefined;
    if (child?.kill("SIGKILL")) await once(child, "exit");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.kill();
    await this.#load?.[Symbol.asyncDispose]();
    await this.s3?.[Symbol.asyncDispose]();
    await this.server[Symbol.asyncDispose]();
  }
}
