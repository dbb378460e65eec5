import { openSettingsSession } from "../../src/jetstream/connection/connect.ts";
import { resolveConnectionSettings } from "../../src/jetstream/connection/resolve-connection-settings.ts";
import type { Session } from "../../src/jetstream/session.ts";

/** Opens a session like the command line, but only with a server's address: no environment and no contexts. */
export function openTestSession(url: string, timeout = "20s"): Promise<Session> {
  const environment = {};
  const settings = resolveConnectionSettings({ server: url, context: false, timeout }, environment);
  return openSettingsSession(settings, { environment });
}
