import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { Repository } from "../../src/repository/repository.ts";
import { openStore } from "../../src/repository/store/store-kinds.ts";
import { builtRelight } from "../../test/support/relight-process.ts";
import { StoryServer } from "../../test/support/story-server.ts";
import { UnrulyS3 } from "../../test/support/unruly-s3.ts";
import { type Measured, usageOf } from "../measure-command.ts";

export type StoreKind = "disk" | "s3";

const requestMs = 30;

/** A server, a repository, and the built command that follows the one into the other. */
export class Site implements AsyncDisposable {
  readonly server: StoryServer;
  readonly s3: UnrulyS3 | undefined;
  readonly repository: Repository;
  #child: ChildProcess | undefined;

  private constructor(server: StoryServer, s3: UnrulyS3 | undefined, repository: Repository) {
    this.server = server;
    this.s3 = s3;
    this.repository = repository;
  }

  static async start(kind: StoreKind): Promise<Site> {
    const server = await StoryServer.start("2.15");
    const s3 = kind === "s3" ? await UnrulyS3.start() : undefined;
    if (s3) s3.fault = () => sleep(requestMs, undefined);
    const store = await openStore(s3 ? `s3://${s3.bucket}/nats` : server.path("repository"), {
      s3Endpoint: s3?.endpoint,
    });
    // Its objects are encrypted like any others. Only the key file is not.
    return new Site(server, s3, await Repository.init(store, undefined));
  }

  /** The words of a command for this repository. */
  command(...words: readonly string[]): readonly string[] {
    const endpoint = this.s3 ? ["--s3-endpoint", this.s3.endpoint] : [];
    return [process.execPath, builtRelight, ...words, "-r", this.repository.store.address, ...endpoint];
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
    await new Promise<void>((resolve, reject) => {
      child.stdout.on("data", (text) => String(text).includes('"following"') && resolve());
      child.once("exit", (code) => reject(new Error(`relight has ended with ${code}`)));
    });
  }

  get usage(): Pick<Measured, "cpu" | "peak"> {
    return usageOf(this.#child?.pid ?? 0) ?? assert.fail("the follower does not run, or this is not Linux");
  }

  async kill(): Promise<void> {
    const child = this.#child;
    this.#child = undefined;
    if (child?.kill("SIGKILL")) await once(child, "exit");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.kill();
    await this.s3?.[Symbol.asyncDispose]();
    await this.server[Symbol.asyncDispose]();
  }
}
