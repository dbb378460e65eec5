import assert from "node:assert/strict";
import { mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { LocalServer, type LocalServerOptions } from "../../src/drill/servers/local-server.ts";
import type { Session } from "../../src/jetstream/session.ts";
import { openTestSession } from "./open-test-session.ts";
import { publishAll } from "./publish.ts";
import { runRelight } from "./relight-process.ts";
import { createConsumer, createStream } from "./stream-setup.ts";

const accounts = ["APP", "DECOY"].map((name) => ({
  name,
  users: [{ user: name.toLowerCase(), password: name.toLowerCase() }],
}));

export const systemFlags = ["--system-user", "sys", "--system-password", "sys"];

/**
 * A standalone server with APP/ORDERS, APP/OTHER and DECOY/ORDERS, and a backup of APP. APP/ORDERS has 20 messages in
 * the backup, and 5 more only on the server's disk.
 */
export class LoadFailureScene implements AsyncDisposable {
  readonly directory: string;
  readonly #options: { -readonly [Key in keyof LocalServerOptions]: LocalServerOptions[Key] };
  server!: LocalServer;

  private constructor(directory: string, options: LocalServerOptions) {
    this.directory = directory;
    this.#options = { name: "n1", accounts, systemAccount: true, ...options };
  }

  static async start(options: LocalServerOptions): Promise<LoadFailureScene> {
    await using opening = new AsyncDisposableStack();
    const scene = opening.use(new LoadFailureScene(await mkdtemp(join(tmpdir(), "relight-load-")), options));
    scene.server = await LocalServer.start(scene.#options);
    await using app = await scene.connect();
    await using decoy = await scene.connect("decoy");
    const publish = ({ api }: Session, subject: string, length: number): Promise<unknown> =>
      publishAll(
        api.connection,
        Array.from({ length }, (_, index) => ({ subject, payload: `message ${index}` })),
      );
    for (const [session, name, count] of [
      [app, "ORDERS", 20],
      [app, "OTHER", 2],
      [decoy, "ORDERS", 3],
    ] as const) {
      await createStream(session.api.connection, { name, subjects: [name] });
      await publish(session, name, count);
    }
    await createConsumer(app.api.connection, "ORDERS", { durable_name: "worker" });
    await scene.run(0, "init", "--no-encryption", "-r", scene.path("repository"));
    await scene.relight(0, "backup");
    await publish(app, "ORDERS", 5);
    opening.move();
    return scene;
  }

  path(name: string): string {
    return join(this.directory, name);
  }

  url(user = "app"): string {
    return this.server.url.replace("//", `//${user}:${user}@`);
  }

  connect(user = "app"): Promise<Session> {
    return openTestSession(this.url(user));
  }

  get streamDirectory(): string {
    return join(this.server.storeDirectory, "jetstream", "APP", "streams", "ORDERS");
  }

  /** Asserts the exit code, and returns all output on one line. */
  async run(code: number, ...args: string[]): Promise<string> {
    const run = await runRelight(this.directory, args);
    assert.equal(run.code, code, run.stdout + run.stderr);
    return (run.stdout + run.stderr).replace(/\s+/g, " ");
  }

  /** {@link run} with the repository and the user of APP. */
  relight(code: number, ...args: string[]): Promise<string> {
    return this.run(code, ...args, "-r", this.path("repository"), "-s", this.url());
  }

  async restartWithEmptyMeta(): Promise<void> {
    await this.server.terminate("SIGTERM");
    await writeFile(join(this.streamDirectory, "meta.inf"), "");
    await this.server.launch();
  }

  /** The server writes its configuration from the same options at each launch. */
  async restartWithKey(encryptionKey: string): Promise<void> {
    this.#options.encryptionKey = encryptionKey;
    await this.server.restart();
  }

  /** The content of each file of APP/ORDERS, by path. */
  async readFiles(): Promise<ReadonlyMap<string, Buffer>> {
    const entries = await readdir(this.streamDirectory, { recursive: true, withFileTypes: true });
    const paths = entries.filter((entry) => entry.isFile()).map(({ parentPath, name }) => join(parentPath, name));
    return new Map(await Array.fromAsync(paths, async (path) => [path, await readFile(path)] as const));
  }

  /** Undefined if the stream does not exist. */
  async countMessages(stream: string, user = "app"): Promise<number | undefined> {
    await using session = await this.connect(user);
    return (await session.api.findStream(stream))?.state.messages;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.server?.stop();
    await rm(this.directory, { recursive: true, force: true, maxRetries: 3 });
  }
}
