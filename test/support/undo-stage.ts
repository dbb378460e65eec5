import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import { LocalCluster } from "../../src/drill/servers/local-cluster.ts";
import { LocalServer, type LocalServerOptions } from "../../src/drill/servers/local-server.ts";
import { jsRequest } from "./js-request.ts";
import { type Published, runWatched } from "./kills/run-watched.ts";
import { publishAll } from "./publish.ts";
import { type RelightRun, runRelight, startRelight } from "./relight-process.ts";
import type { StreamFacts } from "./stream-info.ts";
import { createStream } from "./stream-setup.ts";

export interface StageChoices
  extends Pick<
    LocalServerOptions,
    "maxFileStore" | "storeDirectory" | "accounts" | "noAuthUser" | "domain" | "config"
  > {
  readonly version: string;
  readonly size?: 1 | 3;
}

/** A message as the server gives it. */
export interface StoredText {
  readonly seq: number;
  readonly time: string;
  readonly text: string;
  readonly headers: string;
}

/** Servers, a repository and the command, for stories of an undo. Each command runs as on a new host. */
export class UndoStage implements AsyncDisposable {
  readonly nc: NatsConnection;
  readonly url: string;
  readonly size: 1 | 3;
  readonly servers: readonly LocalServer[];
  readonly #directory: string;
  readonly #opened: AsyncDisposableStack;

  private constructor(
    opened: AsyncDisposableStack,
    servers: readonly LocalServer[],
    nc: NatsConnection,
    directory: string,
  ) {
    this.#opened = opened;
    this.servers = servers;
    this.nc = nc;
    this.url = servers.map(({ url }) => url).join(",");
    this.size = servers.length === 1 ? 1 : 3;
    this.#directory = directory;
  }

  static async start({ size = 1, ...options }: StageChoices): Promise<UndoStage> {
    await using opened = new AsyncDisposableStack();
    const directory = await mkdtemp(join(tmpdir(), "relight-story-"));
    opened.defer(() => rm(directory, { recursive: true, force: true }));
    // With a name, it counts as the same server through the proxy that kills.
    const servers =
      size === 1
        ? [opened.use(await LocalServer.start({ ...options, name: "alone" }))]
        : opened.use(await LocalCluster.start(options)).servers;
    const nc = await connect({ servers: servers.map(({ url }) => url) });
    opened.defer(() => nc.close());
    const stage = new UndoStage(opened.move(), servers, nc, directory);
    await runRelight(directory, ["init", "--no-encryption", ...stage.repository]);
    return stage;
  }

  get repository(): readonly string[] {
    return ["--repository", this.path("repository")];
  }

  path(name: string): string {
    return join(this.#directory, name);
  }

  /** Runs a command with the servers, and with the repository unless it is one for directories. */
  async run(...words: readonly string[]): Promise<RelightRun & { readonly said: string }> {
    const server = words.includes("--server") ? [] : ["--server", this.url];
    const run = await runRelight(await this.#home(), [...this.#withRepository(words), ...server]);
    if (process.env.RELIGHT_SHOW_OUTPUT) console.log(`$ relight ${words.join(" ")}\n${run.stdout}${run.stderr}`);
    return { ...run, said: run.stdout + run.stderr };
  }

  /** The same, and expects an exit code. Returns all that it has printed. */
  async expect(code: number, ...words: readonly string[]): Promise<string> {
    const run = await this.run(...words);
    assert.equal(run.code, code, `${words.join(" ")}\n${run.said}`);
    return run.said;
  }

  /** Runs a command, and kills it once the server has got the first message for which `isLast` is true. With "before", the server does not get it. */
  async kill(isLast: (published: Published) => boolean | "before", ...words: readonly string[]): Promise<void> {
    const home = await this.#home();
    const start = (port: number) =>
      startRelight(home, [...this.#withRepository(words), "--server", `nats://127.0.0.1:${port}`]);
    const run = await runWatched(this.servers[0]?.port ?? 0, start, (published) => {
      const moment = isLast(published);
      return moment === true ? "after" : moment || undefined;
    });
    assert.ok(run.killedAt, run.stdout + run.stderr);
  }

  /** Runs a command, and sends it Ctrl-C once it waits for workers. Expects exit code 0, and returns all that it has printed. */
  async withoutWaiting(...words: readonly string[]): Promise<string> {
    const { child, ended } = startRelight(await this.#home(), [...this.#withRepository(words), "--server", this.url]);
    child.stderr?.on(
      "data",
      (text) => void (String(text).includes("the stream is back online.") && child.kill("SIGINT")),
    );
    const { code, stdout, stderr } = await ended;
    assert.equal(code, 0, stdout + stderr);
    return stdout + stderr;
  }

  connectAs(user: string, pass: string): Promise<NatsConnection> {
    return connect({ servers: this.url.split(","), user, pass });
  }

  async create(name: string, config: object = {}): Promise<void> {
    await createStream(this.nc, { name, subjects: [`${name}.>`], ...config }, { replicas: this.size });
  }

  /** Publishes "old-1", "old-2" and so on, filled up to a size. Returns the texts without the filling. */
  async publish(subject: string, prefix: string, count: number, bytes = 0): Promise<string[]> {
    const texts = Array.from({ length: count }, (_, at) => `${prefix}-${at + 1}`);
    await publishAll(
      this.nc,
      texts.map((text) => ({ subject, payload: text.padEnd(bytes) })),
    );
    return texts;
  }

  info(stream: string): Promise<StreamFacts> {
    return jsRequest(this.nc, `STREAM.INFO.${stream}`);
  }

  async streamNames(): Promise<readonly string[]> {
    return ((await jsRequest<{ streams: string[] | null }>(this.nc, "STREAM.NAMES")).streams ?? []).sort();
  }

  /** Asks the server for each message. */
  async stored(stream: string): Promise<StoredText[]> {
    type Answer = { readonly message?: { seq: number; time: string; data?: string; hdrs?: string } };
    const found: StoredText[] = [];
    for (let seq = 1; ;) {
      const asked = JSON.stringify({ seq, next_by_subj: ">" });
      const answer = await this.nc.request(`$JS.API.STREAM.MSG.GET.${stream}`, asked, { timeout: 30_000 });
      const { message } = answer.json<Answer>();
      if (!message) return found;
      found.push({
        seq: message.seq,
        time: message.time,
        text: atob(message.data ?? "").trimEnd(),
        headers: atob(message.hdrs ?? ""),
      });
      seq = message.seq + 1;
    }
  }

  async texts(stream: string): Promise<string[]> {
    return (await this.stored(stream)).map(({ text }) => text);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#opened.disposeAsync();
  }

  #withRepository(words: readonly string[]): readonly string[] {
    return words[0] === "stream" ? words : [...words, ...this.repository];
  }

  #home(): Promise<string> {
    return mkdtemp(this.path("home-"));
  }
}
