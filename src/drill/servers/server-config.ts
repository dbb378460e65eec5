import { randomBytes } from "node:crypto";
import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import type { Certificate } from "./loopback-certificate.ts";

/** For {@link ServerConfig.secret}. It is safe in a URL. */
export const randomSecret = (): string => randomBytes(24).toString("hex");

/** The configuration of a local server. The defaults suit tests. */
export interface ServerConfig {
  /**
   * Keeps other users of the host out, who can reach loopback too. Every drill must set it. It is the password of the
   * routes and of the users app and sys, and the base path of the monitoring port, which has no login. Clients without
   * credentials are rejected. It is written only to the private configuration file.
   */
  readonly secret?: string | undefined;
  /** Default: a name that the server chooses. */
  readonly name?: string | undefined;
  /** The port for clients. Default: 0, a free one. */
  readonly port?: number | undefined;
  readonly domain?: string | undefined;
  /** Bytes. Default: the server's, 1 MiB. */
  readonly maxPayload?: number | undefined;
  /** Encrypts the store with this key. */
  readonly encryptionKey?: string | undefined;
  /** Default: "chachapoly". */
  readonly cipher?: "chachapoly" | "aes" | undefined;
  /** How often the store is flushed to disk: "always" or a time such as "2m". Needs 2.10 or newer. */
  readonly syncInterval?: string | undefined;
  /** The limit for all streams on disk, in bytes. Default: the server's. */
  readonly maxFileStore?: number | undefined;
  /** The limit for all streams in memory, in bytes. Default: the server's. */
  readonly maxMemoryStore?: number | undefined;
  /** Default: true. */
  readonly jetStreamEnabled?: boolean | undefined;
  /** Further lines inside `jetstream { }`. */
  readonly jetstream?: string | undefined;
  readonly accounts?: readonly AccountConfig[] | undefined;
  /**
   * Adds the system account SYS (user sys, password sys). Without `accounts` it also adds the account APP (user app,
   * password app), which clients without credentials use. `secret` replaces both passwords.
   */
  readonly systemAccount?: boolean | undefined;
  /** Further users of SYS. */
  readonly systemUsers?: readonly UserConfig[] | undefined;
  /** Runs in operator mode. `accounts` and `systemAccount` do not count then. */
  readonly operator?: OperatorConfig | undefined;
  /** The user for clients without credentials. */
  readonly noAuthUser?: string | undefined;
  readonly tls?: TlsConfig | undefined;
  /** Listens for WebSocket clients, without TLS. */
  readonly webSocket?: boolean | undefined;
  /** Listens for monitoring over HTTP. */
  readonly monitor?: boolean | undefined;
  readonly tags?: readonly string[] | undefined;
  readonly cluster?: ClusterConfig | undefined;
  /** Further lines of configuration. */
  readonly config?: string | undefined;
}

/** The server gets a full resolver inside its store directory, so that a wiped store is an empty resolver too. */
export interface OperatorConfig {
  /** Of the operators that it trusts. */
  readonly jwts: readonly string[];
  /** The public key of the system account. */
  readonly systemAccount: string;
  /** The JWTs that the resolver starts with, by public key. The system account must be among them. */
  readonly preload: Readonly<Record<string, string>>;
}

export interface AccountConfig {
  readonly name: string;
  readonly users: readonly UserConfig[];
  /** Default: true. An object sets limits: bytes and counts. */
  readonly jetstream?: boolean | AccountLimits;
}

export interface AccountLimits {
  readonly max_file?: number;
  readonly max_mem?: number;
  readonly max_streams?: number;
  readonly max_consumers?: number;
}

export interface UserConfig {
  readonly user: string;
  readonly password: string;
  readonly permissions?: Readonly<Partial<Record<"publish" | "subscribe", Permission>>>;
}

export interface Permission {
  readonly allow?: readonly string[];
  readonly deny?: readonly string[];
}

/** Paths of PEM files. */
export interface TlsConfig {
  readonly cert: string;
  readonly key: string;
  readonly ca?: string;
  /** Requires a certificate from clients. */
  readonly verify?: boolean;
}

export interface ClusterConfig {
  readonly name: string;
  readonly port: number;
  /** The route ports of all first nodes, including this one, or of proxies to them. */
  readonly routes: readonly number[];
  /** Does not advertise its address, so that other nodes use only their configured routes. */
  readonly unadvertised?: boolean | undefined;
  /**
   * Shared by all nodes, for mutual TLS on the routes. Any local user can bind the port of a node that is down or still
   * starting, and its peers would send that user the `secret`.
   */
  readonly certificate?: Certificate | undefined;
}

/** The ports of a server; 0 means a free one. */
export interface ServerPorts {
  readonly client: number;
  readonly webSocket: number;
  readonly monitor: number;
}

const value = (text: string): string => JSON.stringify(text);
const onLoopback = (port: number): string => value(`127.0.0.1:${port === 0 ? -1 : port}`);

/** Renders the configuration file of a server that listens only on loopback. `routePem`: the file of the cluster's certificate and key. */
export function serverConfigText(
  config: ServerConfig,
  ports: ServerPorts,
  storeDirectory: string,
  routePem?: string,
): string {
  return [
    `listen: ${onLoopback(ports.client)}`,
    ...(config.name ? [`server_name: ${value(config.name)}`] : []),
    ...(config.maxPayload ? [`max_payload: ${config.maxPayload}`] : []),
    ...(config.monitor ? [`http: ${onLoopback(ports.monitor)}`] : []),
    ...(config.monitor && config.secret ? [`http_base_path: ${value(`/${config.secret}`)}`] : []),
    ...(config.webSocket ? [`websocket { listen: ${onLoopback(ports.webSocket)}, no_tls: true }`] : []),
    ...(config.tags?.length ? [`server_tags: ${JSON.stringify(config.tags)}`] : []),
    ...(config.tls ? [tlsText(config.tls)] : []),
    ...(config.cluster ? [clusterText(config.cluster, config.secret, routePem)] : []),
    ...(config.operator ? operatorText(config.operator, storeDirectory) : accountsText(config)),
    ...(config.jetStreamEnabled === false ? [] : jetStreamText(config, storeDirectory)),
    ...(config.config ? [config.config] : []),
    "",
  ].join("\n");
}

function jetStreamText(config: ServerConfig, storeDirectory: string): readonly string[] {
  const { domain, encryptionKey, cipher = "chachapoly", syncInterval, maxFileStore, maxMemoryStore } = config;
  return [
    "jetstream {",
    `  store_dir: ${value(storeDirectory)}`,
    ...(domain ? [`  domain: ${value(domain)}`] : []),
    ...(encryptionKey ? [`  cipher: ${cipher}`, `  key: ${value(encryptionKey)}`] : []),
    ...(syncInterval ? [`  sync_interval: ${syncInterval}`] : []),
    ...(maxFileStore === undefined ? [] : [`  max_file_store: ${maxFileStore}`]),
    ...(maxMemoryStore === undefined ? [] : [`  max_memory_store: ${maxMemoryStore}`]),
    ...(config.jetstream ? [config.jetstream] : []),
    "}",
  ];
}

function accountsText(config: ServerConfig): readonly string[] {
  const { systemAccount = false, systemUsers = [], accounts = [], secret } = config;
  const app: AccountConfig = { name: "APP", users: [{ user: "app", password: secret ?? "app" }] };
  const sys: AccountConfig = {
    name: "SYS",
    users: [{ user: "sys", password: secret ?? "sys" }, ...systemUsers],
    jetstream: false,
  };
  const own = accounts.length === 0 && (systemAccount || secret) ? [app] : accounts;
  const all = systemAccount ? [...own, sys] : own;
  const noAuthUser = config.noAuthUser ?? (own[0] === app && !secret ? "app" : undefined);
  if (all.length === 0) return [];
  const texts = all.map(({ name, users, jetstream = true }) => {
    const limits = jetstream === true ? "enabled" : JSON.stringify(jetstream);
    const rights = jetstream === false ? "" : `jetstream: ${limits}, `;
    return `  ${name} { ${rights}users: ${JSON.stringify(users)} }`;
  });
  return [
    "accounts {",
    ...texts,
    "}",
    // By default a client has 2 s to say who it is, which is too short on a busy machine.
    "authorization { timeout: 60 }",
    ...(systemAccount ? ["system_account: SYS"] : []),
    ...(noAuthUser ? [`no_auth_user: ${value(noAuthUser)}`] : []),
  ];
}

function operatorText({ jwts, systemAccount, preload }: OperatorConfig, storeDirectory: string): readonly string[] {
  return [
    `operator: ${JSON.stringify(jwts)}`,
    `system_account: ${value(systemAccount)}`,
    // Without a resolver of its own, the server would ask the account server that the operator's JWT names.
    `resolver { type: full, dir: ${value(join(storeDirectory, "resolver"))} }`,
    `resolver_preload: ${JSON.stringify(preload)}`,
    "authorization { timeout: 60 }",
  ];
}

function tlsText({ cert, key, ca, verify }: TlsConfig): string {
  const trusted = ca ? `, ca_file: ${value(ca)}` : "";
  // By default a server gives a client 2 s for the handshake, which is too short on a busy machine.
  return `tls { timeout: 60, cert_file: ${value(cert)}, key_file: ${value(key)}${trusted}${verify ? ", verify: true" : ""} }`;
}

function clusterText(
  { name, port, routes, unadvertised }: ClusterConfig,
  secret: string | undefined,
  pem: string | undefined,
): string {
  const urls = routes.map((route) => `nats://${secret ? `route:${secret}@` : ""}127.0.0.1:${route}`);
  const login = secret ? `, authorization { user: route, password: ${value(secret)}, timeout: 60 }` : "";
  // `no_advertise` hides the address only from clients. The other nodes get one where nobody listens.
  const hidden = unadvertised ? `, no_advertise: true, cluster_advertise: "127.0.0.1:9"` : "";
  const tls = pem ? `, ${tlsText({ cert: pem, key: pem, ca: pem })}` : "";
  return `cluster { name: ${value(name)}, listen: ${onLoopback(port)}, routes: ${JSON.stringify(urls)}${hidden}${login}${tls} }`;
}

/**
 * Reads the ports of a server. nats-server writes the file when JetStream has recovered and it listens; until then the
 * result is undefined. Source: nats-server `server/server.go` (`PortsInfo`, `logPorts`).
 */
export async function readPortsFile(directory: string): Promise<ServerPorts | undefined> {
  const name = (await readdir(directory)).find((entry) => entry.endsWith(".ports"));
  if (name === undefined) return undefined;
  try {
    const file = JSON.parse(await readFile(join(directory, name), "utf8")) as Readonly<Record<string, string[]>>;
    const client = portOf(file.nats);
    return client === 0 ? undefined : { client, webSocket: portOf(file.websocket), monitor: portOf(file.monitoring) };
  } catch (error) {
    if (error instanceof SyntaxError) return undefined; // not yet written completely
    throw error;
  }
}

/** 0 when the server does not listen for this protocol. */
function portOf(urls: readonly string[] | undefined): number {
  const [url] = urls ?? [];
  return url === undefined ? 0 : Number(new URL(url).port);
}
