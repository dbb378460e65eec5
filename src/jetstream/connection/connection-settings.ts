import type { JetStreamApiOptions } from "../jetstream-api.ts";
import type { Sourced } from "./file-reference.ts";
import type { ServerAddress } from "./server-url.ts";

/**
 * The credentials as they were given. `creds` and `nkey` hold a path or a reference (`file://`, `env://`,
 * `data:;base64,`), the others the secret itself or such a reference. `connect` reads them.
 */
export type Credentials =
  | { readonly kind: "none" }
  | { readonly kind: "user"; readonly user: Sourced<string>; readonly password: Sourced<string> }
  | { readonly kind: "creds"; readonly file: Sourced<string> }
  | { readonly kind: "nkey"; readonly file: Sourced<string> }
  | { readonly kind: "jwt"; readonly jwt: Sourced<string>; readonly seed?: Sourced<string> | undefined }
  /** A new user for each connection, and again before it expires. `dedicated`: for one snapshot or restore. */
  | { readonly kind: "issued"; issue(dedicated: boolean, signal?: AbortSignal): Promise<Credentials> };

/** Paths of PEM files, and whether TLS starts before the server's greeting. */
export interface TlsSettings {
  readonly cert?: Sourced<string> | undefined;
  readonly key?: Sourced<string> | undefined;
  readonly ca?: Sourced<string> | undefined;
  readonly handshakeFirst: boolean;
}

/** All settings of a connection, as plain data. `resolveConnectionSettings` makes them, `connect` uses them. */
export interface ConnectionSettings {
  /** At least one. Tried in random order, as NATS clients do. */
  readonly servers: readonly ServerAddress[];
  /** Where the servers came from: "--server", "$NATS_URL", `context "prod"` or "default". */
  readonly serversOrigin: string;
  readonly credentials: Credentials;
  /** Sent together with the credentials, as the nats CLI does. */
  readonly token?: Sourced<string> | undefined;
  readonly tls: TlsSettings;
  /** Time limit for connecting to one address, and later for each request, in milliseconds. */
  readonly timeoutMs: number;
  readonly inboxPrefix?: string | undefined;
  /** The connection's name as the server shows it. */
  readonly name: string;
  readonly jsDomain?: string | undefined;
  readonly jsApiPrefix?: string | undefined;
  /** The account that the user is meant for. `logIn` has the server confirm it. */
  readonly account?: string | undefined;
  /** The context that was used, if any. */
  readonly contextName?: string | undefined;
  /** The context supplies the servers, the credentials and the domain, and nothing overrides them. */
  readonly isOnlyContext?: true | undefined;
  /** Warnings for stderr: settings that have no effect, and why. */
  readonly warnings: readonly string[];
}

/** Returns how to address the JetStream API with these settings. */
export function jetStreamApiOptions(settings: ConnectionSettings): JetStreamApiOptions {
  return {
    ...(settings.jsApiPrefix === undefined ? {} : { prefix: settings.jsApiPrefix }),
    ...(settings.jsDomain === undefined ? {} : { domain: settings.jsDomain }),
    ...(settings.inboxPrefix === undefined ? {} : { inboxPrefix: settings.inboxPrefix }),
    ...(settings.account === undefined ? {} : { account: settings.account }),
    timeoutMs: settings.timeoutMs,
  };
}
