import assert from "node:assert/strict";
import { mkdtemp, readdir, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "@nats-io/transport-node";
import { LocalCluster } from "../../../src/drill/servers/local-cluster.ts";
import { LocalServer } from "../../../src/drill/servers/local-server.ts";
import { AgentProcess } from "../agent-process.ts";
import { eventually } from "../eventually.ts";
import type { Setting } from "../histories/history.ts";
import { pasteIntoShell, type RelightRun } from "../relight-process.ts";
import { applications, dayMs } from "./applications.ts";
import { Client, type StreamShape } from "./client.ts";

/** The shortest target that backups alone keep. */
export const loseAtMostMs = 60_000;

/** Servers with their applications, a repository, the agent, and a person's shell. */
export class World implements AsyncDisposable {
  readonly directory: string;
  readonly client: Client;
  readonly cluster: LocalCluster | undefined;
  /** The only server, or the one of a cluster that has the stream with one replica. */
  readonly server: LocalServer;
  /** The commands, and what they said. */
  readonly story: string[] = [];
  readonly #opened: AsyncDisposableStack;
  #agent: AgentProcess | undefined;
  #day = 0;

  private constructor(opened: AsyncDisposableStack, directory: string, client: Client, on: LocalCluster | LocalServer) {
    this.#opened = opened;
    this.directory = directory;
    this.client = client;
    this.cluster = on instanceof LocalCluster ? on : undefined;
    this.server = on instanceof LocalCluster ? on.node("n1") : on;
  }

  static async start({ version, servers }: Setting): Promise<World> {
    await using opened = new AsyncDisposableStack();
    const directory = await mkdtemp(join(tmpdir(), "relight-month-"));
    opened.defer(() => rm(directory, { recursive: true, force: true }));
    const accounts = [{ name: "APP", jetstream: true, users: [{ user: "app", password: "secret" }] }];
    const on =
      servers === 1
        ? opened.use(await LocalServer.start({ version, accounts, name: "alone" }))
        : opened.use(await LocalCluster.start({ version, accounts, node: (name) => ({ tags: [name] }) }));
    const login = { user: "app", pass: "secret", maxReconnectAttempts: -1, reconnectTimeWait: 200 };
    const nc = await connect({ servers: on.url.split(","), ...login });
    opened.defer(() => nc.close());
    const world = new World(opened.move(), directory, new Client(nc, servers), on);
    await world.configure("secret");
    await world.startApplications();
    await world.work();
    await world.expect(0, "relight init --no-encryption");
    return world;
  }

  get repository(): string {
    return join(this.directory, "repository");
  }

  get agent(): AgentProcess {
    return this.#agent ?? assert.fail("no agent was started");
  }

  /** The alarms that the agent has raised so far. */
  get alarms(): AgentProcess["lines"] {
    return this.#agent?.lines.filter(({ type }) => type === "alarm") ?? [];
  }

  /** Writes the agent's file. Returns its lines. */
  async configure(password: string): Promise<readonly string[]> {
    const url = (this.cluster ?? this.server).url;
    const system = join(this.directory, "sys.json");
    await writeFile(system, JSON.stringify({ url, user: "sys", password: "sys" }));
    const settings = [
      ...[`server: ${url}`, "user: app", `password: ${password}`, `repository: ${this.repository}`, "site: prod"],
      ...[`rpo: ${loseAtMostMs / 1_000}s`, "backup: {every: 2s}", 'exclude: ["TMP_*"]', "listen: 127.0.0.1:0"],
      ...(this.cluster ? [`system context: ${system}`] : []),
    ];
    await writeFile(this.#file, `${settings.join("\n")}\n`);
    return settings;
  }

  async startAgent(): Promise<void> {
    this.#agent = this.#opened.use(new AgentProcess(this.directory, this.#file, await this.configure("secret")));
    await this.backedUp();
  }

  async startApplications(): Promise<void> {
    const alone = {
      name: "AUDIT",
      subjects: ["AUDIT.>"],
      num_replicas: 1,
      ...(this.cluster && { placement: { tags: ["n1"] } }),
    };
    const streams: StreamShape[] = [...applications.flatMap((one) => one.streams), { config: alone, consumers: [] }];
    for (const stream of streams) await this.client.ensure(stream);
  }

  async work(): Promise<void> {
    const day = this.#day++;
    await Promise.all([
      this.client.publish("AUDIT.entry", 5),
      ...applications.map((one) => one.work(this.client, day)),
    ]);
  }

  /** The applications do a day's work, and the agent backs that up. */
  async passDay(): Promise<void> {
    await Promise.all([sleep(dayMs), this.work().then(() => this.backedUp())]);
  }

  /** Waits for a backup that has begun after this call. */
  async backedUp(): Promise<void> {
    // The agent logs only the backups that find a change.
    const snapshots = async (): Promise<readonly string[]> =>
      (await readdir(join(this.repository, "snapshots"))).filter((name) => /^\d{8}T[\w.]+-\w+$/.test(name));
    const known = new Set(await snapshots());
    const countNew = async (): Promise<number> => (await snapshots()).filter((name) => !known.has(name)).length;
    await eventually(async () => assert.ok((await countNew()) >= 2, "the agent makes no backups"), 100);
  }

  /** Stops a server, does something to its disk, and starts it. */
  async restart(server: LocalServer, meanwhile?: () => Promise<unknown>): Promise<void> {
    await server.terminate("SIGTERM");
    await meanwhile?.();
    await server.launch();
    await this.ready();
    await this.client.api("INFO");
  }

  /** After any restore, a server of 2.10.26 may call a replica that works unhealthy: see docs/design/cluster-plan.md. */
  async ready(): Promise<void> {
    await eventually(() =>
      this.cluster?.ready(20_000).catch((error: Error) => assert.match(error.message, /monitor goroutine not running/)),
    );
  }

  async paste(command: string): Promise<RelightRun> {
    const variables = { RELIGHT_CONFIG: this.#file, NATS_SERVER: this.server.binary };
    const run = await pasteIntoShell(this.directory, `exec 2>&1\n${command}`, variables);
    this.story.push(`$ ${command.slice(0, 200)} => ${run.code}\n${run.stdout.trim().slice(-1_500)}`);
    return run;
  }

  async expect(code: number, command: string): Promise<string> {
    const run = await this.paste(command);
    assert.equal(run.code, code, `${command}\n${run.stdout}`);
    return run.stdout;
  }

  get #file(): string {
    return join(this.directory, "relight.yaml");
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#opened.disposeAsync();
  }
}
