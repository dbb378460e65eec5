import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePorts } from "../../src/drill/servers/free-ports.ts";
import { LocalServer } from "../../src/drill/servers/local-server.ts";
import { commandsIn } from "../../src/hints/read-hint.ts";
import { Repository } from "../../src/repository/repository.ts";
import { DiskStore } from "../../src/repository/store/disk/disk-store.ts";
import { eventually } from "./eventually.ts";
import { MqttClient } from "./mqtt-client.ts";
import { pasteIntoShell, type RelightRun, runRelight } from "./relight-process.ts";

const devices = [1, 2] as const;
const queued = ["a", "b", "c"];

/** One or three servers with MQTT, a repository, and two devices with persistent sessions of QoS 1 and 2. */
export class MqttSite implements AsyncDisposable {
  readonly directory: string;
  /** Of each server: for NATS, for MQTT and for routes. */
  readonly #ports: readonly (readonly number[])[];
  readonly #servers: LocalServer[] = [];
  #version: string;

  private constructor(directory: string, version: string, ports: readonly (readonly number[])[]) {
    this.directory = directory;
    this.#version = version;
    this.#ports = ports;
  }

  static async start(version: string, size: 1 | 3 = 1): Promise<MqttSite> {
    const ports = await Array.fromAsync({ length: size }, () => freePorts(3));
    const site = new MqttSite(await mkdtemp(join(tmpdir(), "relight-mqtt-")), version, ports);
    await Repository.init(new DiskStore(join(site.directory, "repository")), undefined);
    await site.restart();
    return site;
  }

  get url(): string {
    return this.#servers[0]?.url ?? "";
  }

  /** Stops all servers, and starts them again. */
  async restart({ mqtt = true, loseDisks = false, version = this.#version } = {}): Promise<void> {
    await Promise.all(this.#servers.splice(0).map((server) => server.stop()));
    if (loseDisks) await rm(join(this.directory, "stores"), { recursive: true });
    this.#version = version;
    const routes = this.#ports.map(([, , route]) => `nats://127.0.0.1:${route}`);
    for (const [at, [port, mqttPort, route]] of this.#ports.entries()) {
      const config = [
        mqtt ? `mqtt { listen: "127.0.0.1:${mqttPort}", stream_replicas: ${routes.length} }` : "",
        routes.length > 1 ? `cluster { name: C, listen: "127.0.0.1:${route}", routes: ${JSON.stringify(routes)} }` : "",
      ].join("\n");
      const storeDirectory = join(this.directory, "stores", String(at));
      this.#servers.push(
        await LocalServer.start({ version, name: `n${at}`, port, storeDirectory, config, monitor: true }),
      );
    }
    // The first device makes the servers create MQTT's streams, which needs a complete cluster.
    for (const { monitorUrl } of this.#servers)
      await eventually(async () => assert.equal((await fetch(`${monitorUrl}/healthz`)).status, 200));
  }

  /** Waits until all servers store the same number of messages. */
  async awaitReplicas(): Promise<void> {
    const countMessages = async ({ monitorUrl }: LocalServer): Promise<number> =>
      ((await (await fetch(`${monitorUrl}/jsz`)).json()) as { readonly messages: number }).messages;
    await eventually(async () => {
      const counts = await Promise.all(this.#servers.map(countMessages));
      assert.equal(new Set(counts).size, 1, `the servers have ${counts} messages`);
    });
  }

  connect(id: string, options?: { readonly clean: boolean }): Promise<MqttClient> {
    return MqttClient.connect(this.#ports[0]?.[1] as number, id, options);
  }

  /** The devices subscribe and leave, as they also do after a loss. */
  async subscribeDevices(): Promise<void> {
    for (const qos of devices) {
      await using device = await this.connect(`device${qos}`, { clean: false });
      await device.subscribe(`commands/${qos}`, qos);
    }
  }

  /** Each device has messages waiting, and one message is retained. */
  async fill(): Promise<void> {
    await this.subscribeDevices();
    await using sender = await this.connect("sender", { clean: false });
    for (const qos of devices) for (const payload of queued) await sender.publish(`commands/${qos}`, payload, qos);
    await sender.publish("settings", "retained", 1, { retain: true });
  }

  /** The devices get what was waiting for them and what comes now, without subscribing again. */
  async assertWorks(): Promise<void> {
    await using sender = await this.connect("sender", { clean: false });
    for (const qos of devices) {
      await using device = await this.connect(`device${qos}`, { clean: false });
      await sender.publish(`commands/${qos}`, "new", qos);
      await eventually(() => assert.deepEqual(device.received, [...queued, "new"]));
    }
    await eventually(async () => {
      await using reader = await this.connect("reader");
      await reader.subscribe("settings", 1);
      await reader.publish("other", "", 1);
      assert.deepEqual(reader.received, ["retained"]);
    }, 1_200);
  }

  /** Returns all that the command prints. */
  async relight(code: number, ...args: readonly string[]): Promise<string> {
    const server = ["status", "drill"].includes(args[0] ?? "") ? [] : ["-s", this.url];
    const run = await runRelight(this.directory, [...args, ...server, "-r", join(this.directory, "repository")]);
    return printed(run, code);
  }

  /** Pastes the last command of a text into a shell. */
  async paste(code: number, text: string): Promise<string> {
    const command = commandsIn(text).findLast((one) => one.includes("--if-exists replace"));
    assert.ok(command, text);
    return printed(await pasteIntoShell(this.directory, command, {}), code);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#servers.map((server) => server.stop()));
    await rm(this.directory, { recursive: true, force: true, maxRetries: 3 });
  }
}

function printed({ code, stdout, stderr }: RelightRun, expected: number): string {
  assert.equal(code, expected, stdout + stderr);
  return stdout + stderr;
}
