import { AsyncLocalStorage } from "node:async_hooks";
import { subscribe } from "node:diagnostics_channel";
import { isIP, type Socket } from "node:net";
import { checkServerIdentity } from "node:tls";
import {
  type Auth,
  type ConnectionOptions,
  type NatsConnection,
  type Server,
  type TlsOptions,
  wsconnect,
} from "@nats-io/nats-core";
import { connect as tcpConnect } from "@nats-io/transport-node";
import { identityFields } from "../client-language.ts";
import { learnServers } from "./announced-servers.ts";
import type { ConnectionSettings } from "./connection-settings.ts";
import { DialAttempts } from "./dial-attempts.ts";
import type { Dialling } from "./dialling.ts";
import type { LoadedTls } from "./load-tls.ts";
import { isWebSocket, type ServerAddress } from "./server-url.ts";

/**
 * Connects to one server. Throws the errors of the NATS client.
 *
 * Two rules of the `nats` CLI are added, which the JavaScript client does not have. If the server was given by its IP
 * address, the certificate must be valid for that address. The client compares it with "localhost", and still does so
 * for a nats:// address without TLS settings, where an attacker could answer without TLS anyway. And if a nats://
 * address only offers TLS and its certificate is not trusted, the connection is made without TLS.
 */
export async function dial(server: ServerAddress, dialling: Dialling): Promise<NatsConnection> {
  const { settings, tls } = dialling;
  const kind = isWebSocket(server) ? "websocket" : "tcp";
  const attempt = async (tlsOptions: LoadedTls | undefined | null): Promise<NatsConnection> => {
    const giveUp = new AbortController();
    const onAbort = (): void => giveUp.abort();
    dialling.signal?.addEventListener("abort", onAbort, { once: true });
    try {
      return await takingTurns(kind, () =>
        destroyingSockets(giveUp.signal, async () => {
          const attempts = new DialAttempts(dialling);
          const options = connectionOptions(server, dialling, { tls: tlsOptions, attempts, signal: giveUp.signal });
          const connection = await (kind === "websocket" ? wsconnect(options) : tcpConnect(options));
          if (dialling.dedicated) return connection;
          attempts.follow(connection);
          await allowReconnect(connection, server, settings);
          dialling.credentials.renewUntil?.(connection.closed());
          return connection;
        }),
      );
    } catch (error) {
      giveUp.abort();
      throw error;
    } finally {
      dialling.signal?.removeEventListener("abort", onAbort);
    }
  };
  if (kind === "websocket" || tls !== undefined) return attempt(tls);
  try {
    return await attempt(undefined);
  } catch (error) {
    if (!isCertificateProblem(error)) throw error;
    // Without TLS options the client uses its own comparison. Empty options require TLS and use ours.
    const asIp = isIP(server.host) > 0 ? await attempt({}).catch(() => undefined) : undefined;
    if (asIp) return asIp;
    // null means no TLS. That fails at once if the server requires TLS.
    return attempt(null).catch(() => {
      throw error;
    });
  }
}

interface OneDial {
  /** Null means no TLS. */
  readonly tls: LoadedTls | undefined | null;
  readonly attempts: DialAttempts;
  readonly signal: AbortSignal;
}

function connectionOptions(
  server: ServerAddress,
  { settings, credentials, dedicated, reloadTls }: Dialling,
  { tls, attempts, signal }: OneDial,
): ConnectionOptions {
  // The client calls this handler before each attempt, also to reconnect, which shows the next server.
  let target: Server | undefined;
  const expectedName = (): string => {
    const { hostname = server.host, port = server.port } = target ?? {};
    const given = settings.servers.some((one) => one.host === hostname && one.port === port && !one.tlsName);
    const { tlsName = server.host } = server;
    // Servers that the cluster announces by address have certificates for their common host name.
    return given || isIP(hostname) === 0 || isIP(tlsName) > 0 ? hostname : tlsName;
  };
  const userInfo = (): ServerAddress["userInfo"] => {
    const known = settings.servers.find((one) => one.host === target?.hostname && one.port === target.port);
    return (known ?? server).userInfo;
  };
  const nodeTls = {
    checkServerIdentity: (_name: string, certificate: Parameters<typeof checkServerIdentity>[1]) =>
      checkServerIdentity(expectedName(), certificate),
    // Destroys a TLS socket that is still connecting, which Node may not announce. One that wraps a TCP socket
    // ends with that, and a second error would find no listener.
    ...(tls?.handshakeFirst ? { signal } : {}),
  };
  // The client reads this object at each handshake, so an update applies to the next attempt.
  const tlsOptions = tls && ({ ...tls, ...nodeTls } as TlsOptions);
  return {
    servers: [clientAddress(server)],
    name: settings.name,
    timeout: settings.timeoutMs,
    authenticator: (nonce?: string): Auth =>
      ({ ...credentials.authenticate(nonce, userInfo()), ...identityFields() }) as Auth,
    reconnectToServer: ([next]) => {
      const isReconnect = target !== undefined;
      if (isReconnect && tlsOptions) Object.assign(tlsOptions, reloadTls?.());
      target = next;
      return next ? { server: next, delay: attempts.begin() } : null;
    },
    ...(settings.inboxPrefix === undefined ? {} : { inboxPrefix: settings.inboxPrefix }),
    ...(tlsOptions === undefined ? {} : { tls: tlsOptions }),
    // Off while connecting: a client that may reconnect waits for the time-out if the server hangs up, and loses the
    // reason.
    reconnect: false,
    ...attempts.options,
    // The next attempt has a new user.
    ignoreAuthErrorAbort: credentials.renewUntil !== undefined,
    ignoreClusterUpdates: dedicated,
    // Pings queue behind data, so a slow link needs time. A dead connection is noticed after two minutes.
    pingInterval: 30_000,
    // The client would build two stack traces for each request, a twentieth of a restore of many streams.
    noAsyncTraces: true,
    maxPingOut: 4,
  };
}

/** Lets the connection reconnect, to any server that was given or that the cluster announces. */
async function allowReconnect(
  connection: NatsConnection,
  server: ServerAddress,
  settings: ConnectionSettings,
): Promise<void> {
  const others = settings.servers.filter((other) => other !== server);
  const told = isWebSocket(server) ? [] : await learnServers(connection, server, settings.timeoutMs);
  const all = new Set([...[server, ...others].map(clientAddress), ...told]);
  if (all.size > 1) connection.setServers([...all]);
  const { options } = connection as { readonly options?: ConnectionOptions };
  if (options) options.reconnect = true;
}

/** The client mistakes a password in a URL for a port, so the URL has none. */
function clientAddress(server: ServerAddress): string {
  if (isWebSocket(server)) return server.url;
  return server.host.includes(":") ? `[${server.host}]:${server.port}` : `${server.host}:${server.port}`;
}

function isCertificateProblem(error: unknown): boolean {
  const code = (error as { readonly code?: unknown } | undefined)?.code;
  return typeof code === "string" && /CERT|SELF_SIGNED|UNABLE_TO_VERIFY|ERR_TLS/.test(code);
}

type TransportKind = "tcp" | "websocket";

let current: TransportKind = "tcp";
const running = new Set<Promise<unknown>>();

/**
 * Runs `dial` while no connection of another kind is being made. The NATS client keeps the kind of transport for new
 * connections in one global variable, so parallel attempts of two kinds would disturb each other.
 *
 * This also affects reconnects: a process that uses both kinds should not rely on them.
 */
async function takingTurns<T>(kind: TransportKind, dial: () => Promise<T>): Promise<T> {
  while (kind !== current && running.size > 0) await Promise.allSettled(running);
  current = kind;
  const promise = dial();
  running.add(promise);
  try {
    return await promise;
  } finally {
    running.delete(promise);
  }
}

/**
 * The sockets of one attempt to connect. `open` ends with the attempt, since everything that a connection does later
 * runs in the same context.
 */
interface Attempt {
  open: boolean;
  readonly sockets: Set<Socket>;
}

const storage = new AsyncLocalStorage<Attempt>();
let subscribed = false;

/**
 * Runs `attempt`, which connects, and destroys the TCP sockets that it opened when `giveUp` is aborted.
 *
 * After a time-out the NATS client does not close the socket that is still connecting, and gives no access to it. If a
 * host drops packets, that socket would keep the process alive for two minutes. Node announces each client socket on a
 * diagnostics channel, in the asynchronous context of the code that opens it.
 */
async function destroyingSockets<T>(giveUp: AbortSignal, attempt: () => Promise<T>): Promise<T> {
  if (!subscribed) {
    subscribed = true;
    subscribe("net.client.socket", (message) => {
      const current = storage.getStore();
      if (current?.open) current.sockets.add((message as { readonly socket: Socket }).socket);
    });
  }
  giveUp.throwIfAborted();
  const current: Attempt = { open: true, sockets: new Set() };
  const destroy = (): void => {
    for (const socket of current.sockets) {
      // Its owner may no longer listen, and an unhandled error would end the process.
      socket.on("error", () => {});
      socket.destroy();
    }
  };
  giveUp.addEventListener("abort", destroy, { once: true });
  const result = await storage.run(current, attempt);
  giveUp.removeEventListener("abort", destroy);
  current.open = false;
  current.sockets.clear();
  return result;
}
