import { claimsOf } from "../../jetstream/accounts/account-jwt.ts";
import type { AccountNames } from "../../jetstream/accounts/account-names.ts";
import {
  getServerSettings,
  type Listener,
  type Remote,
  type ServerSettings,
} from "../../jetstream/accounts/server-settings.ts";
import type { SiteServer } from "../../jetstream/accounts/site.ts";
import { isAtLeast, parseServerVersion } from "../../jetstream/server-version.ts";
import type { RecordedSite } from "../../repository/sites/site-records.ts";
import { type Conf, Variable } from "./conf-text.ts";

/** A server of the old site, with what its connections to a hub need. */
export interface KnownServer extends Omit<SiteServer, "leaves"> {
  readonly links: readonly Link[];
  /** The ids of the accounts in its file. Undefined if it has an operator. */
  readonly fileAccounts: readonly string[] | undefined;
  /** Whether the server has told its name. */
  readonly isNamed: boolean;
}

export interface Link {
  /** On the leaf node. */
  readonly account: string;
  /** What its file of credentials is named after. */
  readonly name: string;
  readonly urls: readonly string[];
  readonly deny?: Remote["deny"];
  /** Undefined if it needs no `tls` block. */
  readonly tls: { readonly hasCertificate: boolean } | undefined;
}

const tlsFiles = { cert_file: "tls/server.pem", key_file: "tls/server-key.pem" };
const authority = { ca_file: "tls/ca.pem" };

/** A name as a part of a path or of a variable. */
export const plainName = (name: string): string => name.replace(/[^\w-]/g, "_");
export const formatHostPort = (host: string, port: number): string =>
  `${host.includes(":") ? `[${host}]` : host}:${port}`;

const unless = <Value>(usual: Value, value: Value | undefined): Value | undefined =>
  value === usual ? undefined : value;
const duration = (ns: number | undefined): string | undefined => (ns ? `${ns / 1e9}s` : undefined);
const listen = ({ host = "0.0.0.0", port }: Listener): string | undefined =>
  port ? formatHostPort(host, port) : undefined;

/** The configuration of one server. It names files and variables for the secrets, which no server tells. */
export class ServerConfig {
  /** What a person has to add, as sentences. */
  readonly lacks = new Set<string>();
  readonly conf: Conf;
  readonly #site: RecordedSite;
  readonly #names: AccountNames;
  readonly #server: KnownServer;
  readonly #settings: ServerSettings;

  constructor(site: RecordedSite, names: AccountNames, server: KnownServer) {
    this.#site = site;
    this.#names = names;
    this.#server = server;
    this.#settings = getServerSettings(server);
    this.conf = {
      ...this.#forClients(),
      jetstream: this.#jetStream(),
      cluster: this.#cluster(),
      gateway: this.#gateway(),
      leafnodes: this.#leafNodes(),
      websocket: this.#webSocket(),
      mqtt: this.#mqtt(),
      ...(server.fileAccounts ? this.#accounts(server.fileAccounts) : this.#trust()),
    };
  }

  #forClients(): Conf {
    const { name, tags, isNamed } = this.#server;
    const own = this.#settings;
    // A monitor must not become public because an older record lacks its address.
    const monitor = (port: number | undefined): string | undefined =>
      listen({ host: own.http_host ?? "127.0.0.1", port: port ?? 0 });
    const tls = own.tls_required || own.https_port ? this.#tls(own.tls_verify) : undefined;
    return {
      server_name: isNamed ? name : undefined,
      server_tags: tags.length > 0 ? tags : undefined,
      server_metadata: own.metadata,
      listen: listen(own),
      http: monitor(own.http_port),
      https: monitor(own.https_port),
      tls: tls && { ...tls, timeout: unless(2, own.tls_timeout) },
      authorization: (own.auth_timeout ?? 0) > 3 ? { timeout: own.auth_timeout } : undefined,
      max_payload: own.max_payload,
      max_pending: unless(64 * 2 ** 20, own.max_pending),
      max_control_line: unless(4096, own.max_control_line),
      max_connections: unless(65_536, own.max_connections),
      max_subscriptions: own.max_subscriptions,
      ping_interval: duration(unless(120e9, own.ping_interval)),
      ping_max: unless(2, own.ping_max),
      write_deadline: duration(unless(10e9, own.write_deadline)),
    };
  }

  #tls(verifies = false, isClient = false): Conf {
    this.lacks.add(`save the TLS certificate and key as ${tlsFiles.cert_file} and ${tlsFiles.key_file}`);
    return { ...tlsFiles, ...((verifies || isClient) && this.#authority()), verify: verifies || undefined };
  }

  #authority(): Conf {
    this.lacks.add(`save your CA certificate as ${authority.ca_file}`);
    return authority;
  }

  /** A server adds "jetstream" to the directory that it is given. */
  get #storeDirectory(): string {
    const told = this.#settings.jetstream?.store_dir?.replace(/[\\/]jetstream$/, "");
    return told || `store-${plainName(this.#server.name)}`;
  }

  #jetStream(): Conf | undefined {
    const { jetstream, domain, version } = this.#server;
    if (!jetstream && domain === null) return undefined;
    const { unique_tag, sync_interval, sync_always, strict, limits = {} } = this.#settings.jetstream ?? {};
    const parsed = parseServerVersion(version);
    const batch = withValues({
      max_inflight_per_stream: limits.max_batch_inflight_per_stream,
      max_inflight_total: limits.max_batch_inflight_total,
      max_msgs: limits.max_batch_size,
      timeout: duration(limits.max_batch_timeout),
    });
    return {
      store_dir: this.#storeDirectory,
      domain: domain ?? undefined,
      max_file_store: jetstream?.maxStorage,
      max_memory_store: jetstream?.maxMemory,
      unique_tag,
      sync_interval: sync_always ? "always" : duration(unless(120e9, sync_interval)),
      strict: parsed && isAtLeast(parsed, 2, 12) ? unless(true, strict ?? false) : unless(false, strict),
      limits: withValues({
        max_ack_pending: limits.max_ack_pending,
        max_request_batch: limits.max_request_batch,
        max_ha_assets: limits.max_ha_assets,
        default_max_consumers: limits.default_max_consumers,
        duplicate_window: duration(limits.max_duplicate_window),
        batch,
      }),
    };
  }

  #cluster(): Conf | undefined {
    const {
      name,
      addr: host = "0.0.0.0",
      cluster_port: port,
      urls,
      pool_size,
      tls_required,
    } = this.#settings.cluster ?? {};
    if (!port) return undefined;
    if (!tls_required) this.lacks.add("add the route password, if any, to the cluster block");
    return {
      name: name ?? this.#server.cluster ?? undefined,
      listen: listen({ host, port }),
      routes: urls?.map((url) => `nats://${url}`),
      pool_size: unless(3, pool_size),
      tls: tls_required ? this.#tls(false, true) : undefined,
    };
  }

  #gateway(): Conf | undefined {
    const own = this.#settings.gateway;
    if (!own?.port) return undefined;
    if (!own.tls_required) this.lacks.add("add the gateway password, if any, to the gateway block");
    return {
      name: own.name,
      listen: listen(own),
      advertise: own.advertise,
      reject_unknown: own.reject_unknown,
      gateways: own.gateways?.flatMap(({ name, urls }) =>
        urls ? { name, urls: urls.map((url) => `nats://${url}`) } : [],
      ),
      tls: own.tls_required ? this.#tls(false, true) : undefined,
    };
  }

  #leafNodes(): Conf | undefined {
    const own = this.#settings.leaf ?? {};
    const remotes = this.#server.links.map((link) => this.#remote(link));
    return withValues({
      listen: listen(own),
      tls: own.port && own.tls_required ? this.#tls(own.tls_verify) : undefined,
      remotes: remotes.length > 0 ? remotes : undefined,
    });
  }

  #remote({ account, name, urls, tls, deny }: Link): Conf {
    const credentials = this.#site.operators.length > 0 ? `creds/${plainName(name)}.creds` : undefined;
    this.lacks.add(
      credentials
        ? `save the leaf node credentials for account ${name} as ${credentials}`
        : "add the hub's username and password to the URLs of each leaf node remote",
    );
    return {
      urls,
      account: unless("$G", account),
      credentials,
      tls: tls && (tls.hasCertificate ? this.#tls(false, true) : this.#authority()),
      deny_imports: deny?.imports,
      deny_exports: deny?.exports,
    };
  }

  #webSocket(): Conf | undefined {
    const own = this.#settings.websocket;
    if (!own?.port) return undefined;
    const { no_tls, advertise, compression, same_origin, allowed_origins, jwt_cookie } = own;
    const tls = no_tls ? undefined : this.#tls();
    return { listen: listen(own), no_tls, tls, advertise, compression, same_origin, allowed_origins, jwt_cookie };
  }

  #mqtt(): Conf | undefined {
    const own = this.#settings.mqtt;
    if (!own?.port) return undefined;
    // Older servers do not tell whether MQTT has TLS.
    const hasTls = own.tls_cert_not_after !== undefined || own.port === 8883;
    const { js_domain, max_ack_pending, ack_wait } = own;
    const tls = hasTls ? this.#tls() : undefined;
    return { listen: listen(own), js_domain, max_ack_pending, ack_wait: duration(ack_wait), tls };
  }

  /** It is a full resolver whatever the old one was, because only that takes the accounts from a restore. */
  #trust(): Conf {
    const { operators: keys, system_account: system = this.#site.systemAccount ?? undefined } = this.#settings;
    const operators = this.#site.operators.filter((jwt) => keys?.includes(claimsOf(jwt).sub ?? "") ?? true);
    const jwt = this.#site.accounts.find(({ id }) => id === system)?.jwt;
    if (!jwt) this.lacks.add("add the system account JWT to resolver_preload");
    return {
      operator: operators.length === 1 ? operators[0] : operators,
      system_account: system,
      resolver: { type: "full", dir: `${this.#storeDirectory}/jwt`, allow_delete: true },
      resolver_preload: system && jwt ? { [system]: jwt } : undefined,
    };
  }

  /** Without users, the server would let anybody in. */
  #accounts(ids: readonly string[]): Conf {
    const { domain, jetstream } = this.#server;
    const system = this.#settings.system_account;
    const accounts = ids.map((id): [string, Conf] => {
      const served = this.#site.accounts.find((one) => one.id === id)?.domains;
      const hasJetStream = jetstream ? served?.some((one) => one.domain === domain) : domain !== null;
      const password = new Variable(`PASSWORD_${plainName(id).replaceAll("-", "_")}`);
      this.lacks.add(
        `add the users, limits, exports and imports of account ${this.#names.nameOf(id)}, or set ${password.name} to start with a placeholder user`,
      );
      return [id, { jetstream: hasJetStream ? "enabled" : undefined, users: [{ user: id, password }] }];
    });
    return { accounts: withValues(Object.fromEntries(accounts)), system_account: unless("$SYS", system) };
  }
}

const withValues = (conf: Conf): Conf | undefined =>
  Object.values(conf).some((value) => value !== undefined) ? conf : undefined;
