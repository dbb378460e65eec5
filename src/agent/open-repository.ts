import { type ErrorCode, isRelightError, RelightError } from "../errors.ts";
import { resolveConnectionSettings } from "../jetstream/connection/resolve-connection-settings.ts";
import { openSettingsSession } from "../jetstream/connection/settings-session.ts";
import type { Session } from "../jetstream/session.ts";
import type { Repository } from "../repository/repository.ts";
import type { Store } from "../repository/store/store.ts";
import { shellCommand } from "../shell-command.ts";
import type { AgentHost } from "./agent-host.ts";
import { type AccountSettings, accountEnvironment, type RepositorySettings } from "./configuration/settings.ts";

/** The catalogue's hints name flags, which the agent does not take. */
const hints: Partial<Record<ErrorCode, (address: string) => string>> = {
  REPOSITORY_NOT_FOUND: (address) =>
    `Correct the address, or make the repository: ${shellCommand`relight init -r ${address}`}`,
  WRONG_KEY: () => "Correct its `password file`, `password command` or `identity`, or $RELIGHT_PASSWORD.",
};

/**
 * Opens a repository that the configuration names. `wrap` sees all requests to the store. Throws what opening it
 * throws.
 */
export async function openConfigured(
  host: AgentHost,
  settings: RepositorySettings,
  wrap?: (store: Store) => Store,
): Promise<Repository> {
  try {
    return await host.openRepository(settings, wrap);
  } catch (error) {
    const hint = isRelightError(error) ? hints[error.code]?.(settings.repository) : undefined;
    if (!isRelightError(error) || hint === undefined) throw error;
    throw new RelightError(error.code, error.message, { context: error.context, cause: error, hint });
  }
}

/**
 * Reads contexts and credentials anew each time, as they may have changed. Throws what `resolveConnectionSettings` and
 * `connect` throw.
 */
export async function openAccount({ connection }: AccountSettings, signal: AbortSignal): Promise<Session> {
  const settings = resolveConnectionSettings({ ...connection, connectionName: "relight-agent" }, accountEnvironment());
  return await openSettingsSession(settings, { signal });
}
