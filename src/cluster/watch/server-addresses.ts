import type { NatsConnection } from "@nats-io/nats-core";
import { type Context, clockOf } from "../../system/context.ts";
import type { ListeningAddress } from "./server-liveness.ts";

interface ServerAnswer<Data> {
  readonly server: { readonly name: string };
  readonly data?: Data;
}
interface Varz {
  readonly port?: number;
  readonly http_port?: number;
}
interface Routez {
  readonly routes?: readonly { readonly remote_name?: string; readonly ip?: string }[] | null;
}

/** The interval between queries and the time to wait for answers, in ms. */
const everyMs = 60_000;
const answerMs = 2_000;
const silenceMs = 700;

/**
 * The addresses where servers listen. Servers report their own ports, and their hosts come from the other servers'
 * routes. Addresses of dead servers are kept.
 */
export class ServerAddresses {
  readonly #ports = new Map<string, Varz>();
  readonly #hosts = new Map<string, ReadonlySet<string>>();
  #askedAt = Number.NEGATIVE_INFINITY;

  /** Queries all servers, at most once a minute. Servers that do not answer keep their known addresses. */
  async learn(context: Context, system: NatsConnection): Promise<void> {
    if (clockOf(context).monotonic() - this.#askedAt < everyMs) return;
    this.#askedAt = clockOf(context).monotonic();
    const [ports, routes] = await Promise.all([askAll<Varz>(system, "VARZ"), askAll<Routez>(system, "ROUTEZ")]);
    for (const { server, data } of ports) if (data) this.#ports.set(server.name, data);
    const hosts = new Map<string, Set<string>>();
    for (const { data } of routes) {
      for (const { remote_name: name, ip } of data?.routes ?? []) {
        if (name && ip) hosts.set(name, (hosts.get(name) ?? new Set()).add(ip));
      }
    }
    for (const [name, known] of hosts) this.#hosts.set(name, known);
  }

  of(server: string): readonly ListeningAddress[] {
    const { port = 0, http_port: monitor = 0 } = this.#ports.get(server) ?? {};
    return [...(this.#hosts.get(server) ?? [])].flatMap((host): readonly ListeningAddress[] => [
      ...(port > 0 ? [{ host, port, kind: "client" } as const] : []),
      ...(monitor > 0 ? [{ host, port: monitor, kind: "monitor" } as const] : []),
    ]);
  }
}

async function askAll<Data>(system: NatsConnection, what: "VARZ" | "ROUTEZ"): Promise<readonly ServerAnswer<Data>[]> {
  const answers: ServerAnswer<Data>[] = [];
  try {
    const options = { strategy: "stall", maxWait: answerMs, stall: silenceMs } as const;
    for await (const reply of await system.requestMany(`$SYS.REQ.SERVER.PING.${what}`, "", options)) {
      answers.push(reply.json<ServerAnswer<Data>>());
    }
  } catch {
    // The connection was just lost. The known addresses remain.
  }
  return answers;
}
