import type { Context } from "../../system/context.ts";
import type { ConnectionSettings } from "./connection-settings.ts";
import type { LoadedCredentials } from "./load-credentials.ts";
import type { LoadedTls } from "./load-tls.ts";

/** The data of one attempt to connect, with all files read. */
export interface Dialling extends Context {
  readonly settings: ConnectionSettings;
  readonly credentials: LoadedCredentials;
  readonly tls: LoadedTls | undefined;
  /** The current content of the TLS files, or undefined while they are unusable. */
  readonly reloadTls?: () => LoadedTls | undefined;
  /** For one snapshot or restore: never reconnects, since neither survives that. */
  readonly dedicated: boolean;
}
