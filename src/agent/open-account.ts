import { resolveConnectionSettings } from "../jetstream/connection/resolve-connection-settings.ts";
import { openSettingsSession } from "../jetstream/connection/settings-session.ts";
import type { Session } from "../jetstream/session.ts";
import { type AccountSettings, accountEnvironment } from "./configuration/settings.ts";

/**
 * Reads contexts and credentials anew each time, as they may have changed. Throws what `resolveConnectionSettings` and
 * `connect` throw.
 */
export async function openAccount({ connection }: AccountSettings, signal: AbortSignal): Promise<Session> {
  const settings = resolveConnectionSettings({ ...connection, connectionName: "relight-agent" }, accountEnvironment());
  return await openSettingsSession(settings, { signal });
}
