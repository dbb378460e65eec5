import { withoutUsers } from "../../agent/configuration/accounts.ts";
import { loadContext } from "../../jetstream/connection/nats-context.ts";
import type { ConnectionFlags } from "../../jetstream/connection/resolve-connection-settings.ts";

/**
 * The URL and TLS settings of the system context, without its user. They replace the default address for the other
 * accounts. Undefined also for a context that cannot be read, which fails later with its reason.
 */
export function serverOfSystemContext(systemContext: string | undefined): ConnectionFlags | undefined {
  try {
    if (!systemContext) return undefined;
    const { url, ca, cert, key, tls_first: tlsfirst } = loadContext(systemContext, process.env).fields;
    if (!url) return undefined;
    const settings = { server: withoutUsers(url), tlsca: ca, tlscert: cert, tlskey: key, tlsfirst };
    return Object.fromEntries(Object.entries(settings).filter(([, value]) => value));
  } catch {
    return undefined;
  }
}
