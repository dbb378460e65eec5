import assert from "node:assert/strict";
import { mkdtemp, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import type { LocalServer } from "../../../src/drill/servers/local-server.ts";
import { eventually } from "../eventually.ts";
import type { Facts } from "./failures.ts";
import type { Installation } from "./installation.ts";
import type { Handwork } from "./wording.ts";

export interface Order {
  readonly servers: readonly string[];
  readonly script: string | undefined;
  readonly isOneAtATime: boolean;
}

const newName = "nats-4";

/** What an operator does on the servers' hosts. What is done already, or does not fit the facts, is left out. */
export class Hands {
  hasEmptiedStore = false;
  readonly #installation: Installation;
  readonly #facts: Facts;
  readonly #lostDisks: Set<string>;

  constructor(installation: Installation, facts: Facts) {
    this.#installation = installation;
    this.#facts = facts;
    this.#lostDisks = new Set(facts.lostDisks);
  }

  async do(work: Handwork, { servers: names, script, isOneAtATime }: Order): Promise<void> {
    const { cluster } = this.#installation;
    const { isNameLost, lostDisks = [] } = this.#facts;
    const servers = cluster.servers.filter(
      ({ name }) => names.includes(name) && !(isNameLost && lostDisks.includes(name)),
    );
    const stopped = servers.filter(({ running }) => !running);
    const works: Record<Handwork, () => Promise<unknown>> = {
      "free the disk": () => this.#freeDisk(servers),
      stop: () => Promise.all(servers.map((server) => this.#stop(server))),
      "run its script": () => this.#runScript(script ?? ""),
      start: () => Promise.all(stopped.filter(({ name }) => !this.#lostDisks.has(name)).map((one) => this.#start(one))),
      "start empty": () => this.#startEmpty(stopped, isOneAtATime),
      "add a server": () => this.#addServer(),
    };
    await works[work]();
  }

  /** The servers are left stopped, as the first half of their restart. */
  async #freeDisk(servers: readonly LocalServer[]): Promise<void> {
    const { ballast } = this.#facts;
    if (ballast === undefined) return;
    this.#note("frees the disk");
    await rm(ballast, { force: true });
    for (const server of servers) await this.#stop(server);
  }

  async #stop(server: LocalServer): Promise<void> {
    this.#note(`stops ${server.name}`);
    await server.terminate("SIGTERM");
  }

  async #start(server: LocalServer): Promise<void> {
    this.#note(`starts ${server.name}`);
    await server.launch().catch((error: Error) => this.#note(`sees that ${server.name} does not start`, error.message));
  }

  async #startEmpty(servers: readonly LocalServer[], isOneAtATime: boolean): Promise<void> {
    const startEmpty = async (server: LocalServer): Promise<void> => {
      await this.#moveAside(server);
      this.#lostDisks.delete(server.name);
      this.hasEmptiedStore = true;
      await this.#start(server);
    };
    if (!isOneAtATime) return void (await Promise.all(servers.map(startEmpty)));
    for (const server of servers) {
      await startEmpty(server);
      await eventually(() => assertCaughtUp(server), 1_000).catch(({ message }: Error) =>
        this.#note(`gives up: ${message}`),
      );
    }
  }

  async #moveAside({ name, storeDirectory }: LocalServer): Promise<void> {
    this.#note(`moves the store directory of ${name} aside`);
    await rename(storeDirectory, join(await mkdtemp(`${storeDirectory}-aside-`), "store"));
  }

  async #runScript(script: string): Promise<void> {
    const { code, stdout } = await this.#installation.paste(script);
    this.#note(`runs ${script}: exit code ${code}`, stdout);
  }

  async #addServer(): Promise<void> {
    const { cluster } = this.#installation;
    if (cluster.servers.some(({ name }) => name === newName)) return;
    this.#note(`adds ${newName}`);
    await cluster.add(newName);
  }

  #note(what: string, text?: string): void {
    this.#installation.transcript.note(`the operator ${what}`, text);
  }
}

interface Jsz {
  readonly account_details?: readonly {
    readonly stream_detail?: readonly {
      readonly config: { readonly num_replicas: number };
      readonly state: { readonly last_seq: number };
    }[];
  }[];
}

/** A server that has just started calls itself healthy before it knows of any stream. */
async function assertCaughtUp({ name, monitorUrl }: LocalServer): Promise<void> {
  const { account_details: accounts = [] } = (await (
    await fetch(`${monitorUrl}/jsz?streams=true&config=true`)
  ).json()) as Jsz;
  const replicas = accounts.flatMap((one) => one.stream_detail ?? []).filter(({ config }) => config.num_replicas > 1);
  assert.ok(replicas.length > 0 && replicas.every(({ state }) => state.last_seq > 0), `${name} has not caught up`);
  const health = await fetch(`${monitorUrl}/healthz`);
  assert.ok(health.ok, `${name} is not healthy: ${await health.text()}`);
}
