import { join } from "node:path";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import { LocalCluster } from "../../../src/drill/servers/local-cluster.ts";
import { LocalServer } from "../../../src/drill/servers/local-server.ts";
import { JetStreamApi } from "../../../src/jetstream/jetstream-api.ts";
import { inParallel } from "../../../src/system/in-parallel.ts";
import { until } from "../../../src/system/until.ts";
import { assertSameStream } from "../../../test/support/compare-streams.ts";
import { type FillOptions, fillStream } from "../../../test/support/fill.ts";
import { fillAccount, smallStream } from "../../../test/support/fill-account.ts";
import { readStream, type StreamContents } from "../../../test/support/read-stream.ts";
import { createStream } from "../../../test/support/stream-setup.ts";
import { TcpProxy, type TcpProxyOptions } from "../../../test/support/tcp-proxy.ts";
import type { Bench, Goals, Run, RunOptions } from "./bench.ts";
import type { SeparateHost } from "./separate-host.ts";

const concurrency = 8;

export type DataKind = FillOptions["kind"];

/** A server or a cluster with streams that are backed up, deleted and restored. */
export class Site implements AsyncDisposable {
  readonly url: string;
  readonly #bench: Bench;
  readonly #running: LocalServer | LocalCluster;
  readonly #servers: readonly LocalServer[];
  readonly #connection: NatsConnection;
  readonly #api: JetStreamApi;
  readonly #streams: string[] = [];
  readonly #contents = new Map<string, StreamContents>();
  #proxy: TcpProxy | undefined;

  private constructor(bench: Bench, running: LocalServer | LocalCluster, url: string, connection: NatsConnection) {
    this.url = url;
    this.#bench = bench;
    this.#running = running;
    this.#servers = running instanceof LocalCluster ? running.servers : [running];
    this.#connection = connection;
    this.#api = new JetStreamApi(connection, { timeoutMs: 60_000 });
  }

  static async start(bench: Bench, version: string, { isCluster = false } = {}): Promise<Site> {
    const running = isCluster ? await LocalCluster.start({ version }) : await LocalServer.start({ version });
    return new Site(bench, running, running.url, await connect({ servers: running.url }));
  }

  static async startOn(host: SeparateHost, bench: Bench, version: string): Promise<Site> {
    const server = await host.startServer(version, bench.scratch);
    const url = `nats://${host.address}:${server.port}`;
    return new Site(bench, server, url, await connect({ servers: url }));
  }

  /** Adds one stream with messages of 0.5 KB, and a replica on every server. */
  async addEvents(messages: number, kind: DataKind = "json"): Promise<void> {
    await createStream(this.#connection, {
      name: "EVENTS",
      subjects: ["EVENTS.>"],
      num_replicas: this.#servers.length,
    });
    await this.addToEvents(messages, 1, kind);
    this.#streams.push("EVENTS");
  }

  async addToEvents(messages: number, seed: number, kind: DataKind = "json"): Promise<void> {
    const subjects = Array.from({ length: 20 }, (_, index) => `EVENTS.${index}`);
    await fillStream(this.#connection, "EVENTS", { messages, size: 500, kind, subjects, seed });
  }

  /** From now on, the commands reach the first server over a slower link. */
  async useLink(link: Pick<TcpProxyOptions, "delayMs" | "bytesPerSecond">): Promise<void> {
    await this.#proxy?.stop();
    this.#proxy = await TcpProxy.start({ ...link, targetPort: this.#servers[0]?.port ?? 0 });
  }

  async addSmallStreams(count: number): Promise<void> {
    await fillAccount(this.#connection, { to: count });
    for (let index = 0; index < count; index++) this.#streams.push(smallStream(index));
  }

  /**
   * Creates an encrypted repository, and measures the first backup into it. `repository`: the flags that name it.
   * `program`: another build.
   */
  async backUp(repository: readonly string[], program?: string): Promise<Run> {
    await this.#bench.relight(["init", ...repository], { program });
    return await this.backUpAgain(repository, program);
  }

  backUpAgain(repository: readonly string[], program?: string): Promise<Run> {
    return this.#relight(["backup", ...repository], { program });
  }

  /** Measures the bare pipeline of `floor.ts`. Throws if a restore lacks messages. */
  async runFloor(job: "backup" | "restore", repository: readonly string[]): Promise<Run> {
    if (job === "restore") await this.deleteStreams();
    const run = await this.#relight([job, ...repository], { program: await this.#bench.floorProgram() });
    if (job === "restore") await this.#requireAllMessages("the floor");
    return run;
  }

  backUpByCli(directory: string): Promise<Run> {
    const [only, other] = this.#streams;
    const what = other ? ["account", directory, "--force"] : ["stream", `${only}`, directory, "--no-progress"];
    return this.#nats(["backup", ...what]);
  }

  /** Deletes all streams, and measures their restore. Throws if they differ afterwards. */
  async restore(repository: readonly string[], program?: string): Promise<Run> {
    await this.deleteStreams();
    const run = await this.#relight(["restore", "latest", ...repository], {
      program,
      afterwards: () => this.#replicated(),
    });
    await inParallel([...this.#contents], concurrency, async ([name, before]) =>
      assertSameStream(before, await readStream(this.#connection, name)),
    );
    return run;
  }

  /** Restores in turns with Relight and with the CLI, and prints the medians. */
  async compareRestores(what: string, repository: readonly string[], goals: Goals): Promise<void> {
    const directory = join(this.#bench.scratch, `nats-${this.#servers[0]?.port}`);
    await this.backUpByCli(directory);
    const ours: Run[] = [];
    const theirs: Run[] = [];
    for (let round = 0; round < this.#bench.rounds; round++) {
      ours.push(await this.restore(repository));
      theirs.push(await this.restoreByCli(directory));
    }
    this.#bench.compare(what, ours, theirs, goals);
  }

  /** The first call reads the streams, so that restores can be compared with them. */
  async deleteStreams(): Promise<void> {
    await inParallel(this.#streams, concurrency, async (name) => {
      if (!this.#contents.has(name)) this.#contents.set(name, await readStream(this.#connection, name));
      await this.#api.deleteStream(name);
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#proxy?.stop();
    await this.#connection.close();
    await this.#running.stop();
  }

  async restoreByCli(directory: string): Promise<Run> {
    await this.deleteStreams();
    const what = this.#streams.length > 1 ? ["account", directory] : ["stream", directory, "--no-progress"];
    const run = await this.#nats(["backup", "restore", ...what], () => this.#replicated());
    await this.#requireAllMessages("the CLI");
    return run;
  }

  async #requireAllMessages(peer: string): Promise<void> {
    await inParallel([...this.#contents], concurrency, async ([name, before]) => {
      const { messages } = (await this.#api.streamInfo(name)).state;
      if (messages !== before.messages.length) throw new Error(`${peer} restored ${messages} messages of ${name}`);
    });
  }

  /** Waits until each server of a cluster has all messages. The leader calls a replica current before that. */
  async #replicated(): Promise<void> {
    if (this.#servers.length === 1) return;
    const all = [...this.#contents.values()].reduce((sum, { messages }) => sum + messages.length, 0);
    for (const { name, monitorUrl } of this.#servers) {
      const count = async (): Promise<number> =>
        ((await (await fetch(`${monitorUrl}/jsz`)).json()) as { readonly messages: number }).messages;
      const found = await until({}, { withinMs: 300_000, everyMs: 50 }, count, (messages) => messages === all);
      if (found !== all) throw new Error(`${name} has ${found} of ${all} messages`);
    }
  }

  #relight(args: readonly string[], options: RunOptions): Promise<Run> {
    return this.#bench.relight([...args, "--server", this.#proxy?.url ?? this.url], {
      servers: this.#servers,
      ...options,
    });
  }

  #nats(args: readonly string[], afterwards?: () => Promise<void>): Promise<Run> {
    return this.#bench.nats(["--server", this.#proxy?.url ?? this.url, ...args], {
      servers: this.#servers,
      afterwards,
    });
  }
}
