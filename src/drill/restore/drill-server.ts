import { isRelightError } from "../../errors.ts";
import { resolveConnectionSettings } from "../../jetstream/connection/resolve-connection-settings.ts";
import { openSettingsSession } from "../../jetstream/connection/settings-session.ts";
import { parseServerVersion } from "../../jetstream/server-version.ts";
import type { Session } from "../../jetstream/session.ts";
import { type FoundServer, findServer } from "../servers/find-server.ts";
import { LocalServer } from "../servers/local-server.ts";

const password = "drill";

/** Starts an empty server with these accounts. Throws SERVER_NOT_FOUND, SERVER_START_FAILED. */
export async function startDrillServer(binary: string, accounts: number): Promise<LocalServer> {
  return await LocalServer.start({
    binary,
    accounts: Array.from({ length: accounts }, (_, index) => {
      return { name: `ACCOUNT${index}`, users: [{ user: userOf(index), password }] };
    }),
    // Large enough for every reservation and message.
    maxFileStore: Number.MAX_SAFE_INTEGER,
    maxMemoryStore: Number.MAX_SAFE_INTEGER,
    maxPayload: 64 * 1024 * 1024,
  });
}

/** Connects to one of the accounts. Ignores the environment. */
export async function openDrillSession(server: LocalServer, account: number, signal: AbortSignal): Promise<Session> {
  const environment = {};
  const flags = { server: server.url, context: false as const, user: userOf(account), password };
  return await openSettingsSession(resolveConnectionSettings(flags, environment), { environment, signal });
}

/**
 * Finds the server that the backup came from, or another patch of it where that exact one is not to be had. `wanted`:
 * this one instead. Throws USAGE, SERVER_NOT_FOUND.
 */
export async function findDrillServer(
  backedUpFrom: string | undefined,
  wanted: string | undefined,
  onStep: (text: string) => void,
): Promise<FoundServer> {
  const from = backedUpFrom === undefined ? undefined : parseServerVersion(backedUpFrom);
  if (wanted !== undefined || from === undefined) return await findServer({ version: wanted, onStep });
  try {
    return await findServer({ version: `${from.major}.${from.minor}.${from.patch}`, onStep });
  } catch (error) {
    if (!isRelightError(error, "SERVER_NOT_FOUND")) throw error;
    return await findServer({ version: `${from.major}.${from.minor}`, onStep });
  }
}

const userOf = (account: number): string => `drill${account}`;
