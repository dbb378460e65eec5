import type { SiteServer } from "./site.ts";

/** Where a server listens for other servers. */
export interface Listener {
  readonly host?: string;
  readonly port?: number;
  readonly tls_required?: boolean;
  readonly tls_verify?: boolean;
}

/** A leaf node's connection to its hub. */
export interface Remote {
  readonly local_account?: string;
  /** "host:port". */
  readonly urls?: readonly string[];
  /** Set only if it has a `tls` block. */
  readonly tls_timeout?: number;
  readonly deny?: { readonly imports?: readonly string[]; readonly exports?: readonly string[] };
}

/** `SiteServer.settings`. Older servers and older records lack some. Times are nanoseconds, but timeouts seconds. */
export interface ServerSettings extends Listener {
  readonly http_host?: string;
  readonly http_port?: number;
  readonly https_port?: number;
  readonly metadata?: Readonly<Record<string, string>>;
  readonly max_connections?: number;
  readonly max_subscriptions?: number;
  readonly max_control_line?: number;
  readonly max_payload?: number;
  readonly max_pending?: number;
  readonly ping_interval?: number;
  readonly ping_max?: number;
  readonly write_deadline?: number;
  readonly auth_timeout?: number;
  readonly tls_timeout?: number;
  readonly system_account?: string;
  /** The public keys of its operators. */
  readonly operators?: readonly string[];
  /** The accounts in its file, if it has no operator. */
  readonly accounts?: readonly string[];
  readonly cluster?: Listener & {
    readonly name?: string;
    readonly addr?: string;
    readonly cluster_port?: number;
    readonly urls?: readonly string[];
    readonly pool_size?: number;
  };
  readonly gateway?: Listener & {
    readonly name?: string;
    readonly advertise?: string;
    readonly reject_unknown?: boolean;
    readonly gateways?: readonly { readonly name: string; readonly urls?: readonly string[] }[];
  };
  readonly leaf?: Listener & { readonly remotes?: readonly Remote[] };
  readonly websocket?: Listener & {
    readonly no_tls?: boolean;
    readonly advertise?: string;
    readonly compression?: boolean;
    readonly same_origin?: boolean;
    readonly allowed_origins?: readonly string[];
    readonly jwt_cookie?: string;
  };
  readonly mqtt?: Listener & {
    readonly js_domain?: string;
    readonly ack_wait?: number;
    readonly max_ack_pending?: number;
    readonly tls_cert_not_after?: string;
  };
  readonly jetstream?: {
    readonly store_dir?: string;
    readonly unique_tag?: string;
    readonly sync_interval?: number;
    readonly sync_always?: boolean;
    readonly strict?: boolean;
    readonly limits?: Readonly<Record<string, number | undefined>>;
  };
}

export const getServerSettings = ({ settings }: Pick<SiteServer, "settings">): ServerSettings =>
  settings as ServerSettings;
