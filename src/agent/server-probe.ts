import type { NatsConnection } from "@nats-io/nats-core";
import { asRelightError, isRelightError, type RelightError } from "../errors.ts";
import { announcedServers } from "../jetstream/connection/announced-servers.ts";
import { connect } from "../jetstream/connection/connect.ts";
import type { ConnectionSettings } from "../jetstream/connection/connection-settings.ts";
import { withAnnouncedServers } from "../jetstream/connection/with-announced-servers.ts";
import { endsWithin } from "../system/ends-within.ts";
import { userOf } from "./agent-logins.ts";
import { type Connections, resolveSite } from "./configuration/site.ts";

export type ProbeResult =
  /** `standaloneIds`: the ids of the connected servers that are in no cluster. A restart changes a server's id. */
  | { readonly kind: "answered"; readonly standaloneIds: readonly string[] }
  /** The login failed for another reason than an outage, such as a wrong password. Backups report that. */
  | { readonly kind: "refused" }
  | { readonly kind: "silent"; readonly error: RelightError };

/** After this time without a pong, new connections are tried too. */
const pongMs = 1_500;

/** Finds out whether any of the agent's servers answers. While the agent's own connections work, that takes one ping. */
export class ServerProbe implements AsyncDisposable {
  readonly #logins: Connections;
  readonly #openConnections: () => readonly NatsConnection[];
  /** The probe's own connection. It is kept only while no other answers, because accounts may limit connections. */
  #spare: NatsConnection | undefined;
  /** The cluster's other servers, which the configuration need not name. */
  #announced: readonly string[] = [];

  constructor(logins: Connections, openConnections: () => readonly NatsConnection[]) {
    this.#logins = logins;
    this.#openConnections = openConnections;
  }

  /** Never rejects. */
  async probe(signal: AbortSignal): Promise<ProbeResult> {
    const byServer = new Map(this.#openConnections().map((connection) => [connection.info?.server_id, connection]));
    const sessionPong = firstPong([...byServer.values()]);
    if (await answersInTime(sessionPong)) {
      await this.#closeSpare();
      return this.#answered([...byServer.values()]);
    }
    if (this.#spare && (await answersInTime(firstPong([this.#spare])))) return this.#answered([this.#spare]);
    await this.#closeSpare();
    const result = await this.#dial(signal);
    // On a saturated link, a pong may be late and a handshake may time out.
    const isLate = result.kind === "silent" && (await answersInTime(sessionPong, 0));
    return isLate ? this.#answered([...byServer.values()]) : result;
  }

  /** Tries all servers at once, so that the timeouts of frozen servers do not add up. */
  async #dial(signal: AbortSignal): Promise<ProbeResult> {
    const connected = new AbortController();
    const options = { dedicated: true, signal: AbortSignal.any([signal, connected.signal]) };
    try {
      const attempts = this.#eachServer().map(async (settings) => {
        const connection = await connect(settings, options);
        if (connected.signal.aborted) return await connection.close();
        this.#spare = connection;
        connected.abort();
      });
      const errors = (await Promise.allSettled(attempts)).flatMap((attempt) =>
        attempt.status === "rejected" ? asRelightError(attempt.reason) : [],
      );
      if (this.#spare) return this.#answered([this.#spare]);
      const [error] = errors;
      const isOutage = error !== undefined && errors.every((other) => isRelightError(other, "CONNECT_FAILED"));
      return isOutage ? { kind: "silent", error } : { kind: "refused" };
    } catch {
      // A context can no longer be read.
      return { kind: "refused" };
    }
  }

  /** The settings for one connection to each known server, the configured ones first. Throws CONTEXT_INVALID, USAGE. */
  #eachServer(): readonly ConnectionSettings[] {
    const { accounts, site } = this.#logins;
    const logins = site?.allAccounts ? [resolveSite(site).system] : accounts.map((user) => userOf(user).settings());
    const announced = logins.flatMap((settings) => withAnnouncedServers(settings, this.#announced) ?? []);
    const byAddress = new Map<string, ConnectionSettings>();
    for (const settings of [...logins, ...announced]) {
      for (const server of settings.servers) byAddress.getOrInsert(server.url, { ...settings, servers: [server] });
    }
    return [...byAddress.values()];
  }

  #answered(connections: readonly NatsConnection[]): ProbeResult {
    const announced = connections.flatMap((connection) => announcedServers(connection));
    if (announced.length > 0) this.#announced = [...new Set(announced)];
    const standaloneIds = connections.flatMap(({ info }) => (info && !info.cluster ? info.server_id : []));
    return { kind: "answered", standaloneIds };
  }

  async #closeSpare(): Promise<void> {
    const spare = this.#spare;
    this.#spare = undefined;
    await spare?.close();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#closeSpare();
  }
}

const firstPong = (connections: readonly NatsConnection[]): Promise<void> =>
  Promise.any(connections.map((connection) => connection.flush()));

const answersInTime = (pong: Promise<void>, ms = pongMs): Promise<boolean> => endsWithin(pong, ms).catch(() => false);
