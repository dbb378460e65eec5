import type { NatsConnection } from "@nats-io/nats-core";
import { RelightError } from "../../errors.ts";
import type { Context } from "../../system/context.ts";
import { logRequest } from "../../system/request-log.ts";
import { AccountGuard } from "../account-guard.ts";
import type { Witness } from "../landing.ts";
import { openSession, type Session } from "../session.ts";
import { withSpareSlots } from "../spare-connections.ts";
import { userName } from "../used-tokens.ts";
import type { Wire } from "../wire/wire.ts";
import { announcedServers } from "./announced-servers.ts";
import { connectError, type DialFailure } from "./connect-error.ts";
import { type ConnectionSettings, jetStreamApiOptions } from "./connection-settings.ts";
import { dial } from "./dial.ts";
import { dialWire } from "./dial-wire.ts";
import type { Dialling } from "./dialling.ts";
import type { Environment } from "./file-reference.ts";
import { type LoadedCredentials, loadCredentials } from "./load-credentials.ts";
import { loadTls, reloadTls } from "./load-tls.ts";
import { loggingRequests } from "./log-requests.ts";
import { loginIds } from "./login-ids.ts";
import { renewingCredentials } from "./renew-credentials.ts";
import type { ServerAddress } from "./server-url.ts";
import { orAnnouncedServers } from "./with-announced-servers.ts";

/** Its signal cancels the attempt with CANCELLED, and has no effect once connected. */
export interface ConnectOptions extends Context {
  /**
   * For one snapshot or restore only. Such a connection does not reconnect, since neither survives a reconnect. Other
   * connections retry a few times. Default false.
   */
  readonly dedicated?: boolean;
  /** Resolves `~`, `$NAME` and `env://NAME` in the settings. Default `process.env`. */
  readonly environment?: Environment;
}

/**
 * Connects with the settings of `resolveConnectionSettings`: reads the credentials and TLS files, then tries the
 * servers in random order, each for at most `settings.timeoutMs`. The caller closes the connection.
 *
 * Throws CREDENTIALS_INVALID (a file is missing, unreadable or wrong), AUTH_FAILED (a server refused the credentials),
 * CONNECT_FAILED (with each address and why it failed), USAGE (TLS settings for a WebSocket), CANCELLED. No message
 * shows a password, token, seed or JWT.
 *
 * @example
 * const connection = await connect(resolveConnectionSettings(), { dedicated: true });
 * try {
 *   const snapshot = await snapshotStream(connection, "ORDERS");
 * } finally {
 *   await connection.close();
 * }
 */
export async function connect(settings: ConnectionSettings, options: ConnectOptions = {}): Promise<NatsConnection> {
  return connectPrepared(await prepareDialling(settings, options));
}

/** Like {@link connect}, with credentials and files that were already read. */
export async function connectPrepared(dialling: Dialling): Promise<NatsConnection> {
  return await withSpareSlots(dialling, () => connectToAny(dialling));
}

async function connectToAny(dialling: Dialling): Promise<NatsConnection> {
  const { settings, signal } = dialling;
  const failures: DialFailure[] = [];
  for (const server of shuffled(settings.servers)) {
    throwIfCancelled(signal);
    try {
      const peer = peerOf(server);
      const connecting = logRequest(
        peer,
        "connect",
        () => dial(server, dialling),
        ({ info }) => `nats-server ${info?.version}`,
      );
      return loggingRequests(await orCancelled(connecting, signal, (late) => late.close()), peer);
    } catch (error) {
      if (error instanceof RelightError) throw error;
      failures.push({ server, error });
    }
  }
  throw await connectError(failures, dialling);
}

/** Reads the files and variables that the settings name. Throws CREDENTIALS_INVALID, USAGE, CANCELLED. */
export async function prepareDialling(settings: ConnectionSettings, options: ConnectOptions): Promise<Dialling> {
  const { signal, clock, dedicated = false, environment = process.env } = options;
  throwIfCancelled(signal);
  const { credentials } = settings;
  const load = async (until?: AbortSignal): Promise<LoadedCredentials> => {
    const issued = credentials.kind === "issued" ? await credentials.issue(dedicated, until) : credentials;
    return await loadCredentials({ ...settings, credentials: issued }, environment);
  };
  return {
    settings,
    credentials: await (credentials.kind === "issued" ? renewingCredentials(load, signal) : load()),
    tls: await loadTls(settings, environment),
    reloadTls: () => reloadTls(settings, environment),
    dedicated,
    signal,
    clock,
  };
}

/** Returns the result, or throws CANCELLED as soon as the signal is aborted. `onLate` gets a result after that. */
async function orCancelled<Result>(
  work: Promise<Result>,
  signal: AbortSignal | undefined,
  onLate: (result: Result) => unknown = () => {},
): Promise<Result> {
  if (!signal) return work;
  const aborted = Promise.withResolvers<never>();
  const onAbort = (): void => aborted.reject(cancelled(signal));
  if (signal.aborted) onAbort();
  signal.addEventListener("abort", onAbort, { once: true });
  try {
    return await Promise.race([aborted.promise, work]);
  } catch (error) {
    if (signal.aborted) work.then(onLate, () => {});
    throw error;
  } finally {
    signal.removeEventListener("abort", onAbort);
  }
}

function throwIfCancelled(signal: AbortSignal | undefined): void {
  if (signal?.aborted) throw cancelled(signal);
}

function cancelled(signal: AbortSignal): RelightError {
  return new RelightError("CANCELLED", "the connection attempt was cancelled", { cause: signal.reason });
}

/** Shuffles servers, as NATS clients try them in random order. */
export function shuffled<T>(items: readonly T[]): T[] {
  const result = [...items];
  for (let i = result.length - 1; i > 0; i--) {
    const j = Math.floor(Math.random() * (i + 1));
    [result[i], result[j]] = [result[j] as T, result[i] as T];
  }
  return result;
}

/** Its signal cancels only the first connection, as cleaning up after a cancellation needs further ones. */
export interface GuardOptions extends Pick<ConnectOptions, "environment" | "signal"> {
  readonly witness?: Witness | undefined;
}

/** Like {@link connect}, but the connection closes if a reconnect lands in another account. */
export async function connectGuarded(
  settings: ConnectionSettings,
  { witness, ...options }: GuardOptions,
): Promise<{ readonly connection: NatsConnection; readonly guard: AccountGuard }> {
  const dialling = await prepareDialling(settings, options);
  const connection = await connectPrepared(dialling);
  const search = {
    timeoutMs: settings.timeoutMs,
    witness,
    get jwt() {
      return dialling.credentials.jwt;
    },
  };
  try {
    return { connection, guard: await orCancelled(AccountGuard.of(connection, search), options.signal) };
  } catch (error) {
    await connection.close();
    throw error;
  }
}

/**
 * Opens a session with the settings of `resolveConnectionSettings`. All its connections are in one account. Throws the
 * errors of {@link connect}.
 */
export async function openSettingsSession(settings: ConnectionSettings, options: GuardOptions = {}): Promise<Session> {
  const { connection, guard } = await connectGuarded(settings, options);
  const { signal: _, witness: __, ...later } = options;
  // In its own domain a server tells more, such as whether the streams are in a cluster.
  const isAtHome =
    settings.account !== undefined &&
    settings.jsDomain === (connection.info as { domain?: string } | undefined)?.domain;
  return await openSession({
    ...jetStreamApiOptions(isAtHome ? { ...settings, jsDomain: undefined } : settings),
    connect: async () => connection,
    logins: loginIds(settings, userName(guard.landing.told?.user)),
    // The given servers may be down, but the session's own connection knows others.
    dedicate: () =>
      orAnnouncedServers(
        settings,
        () => announcedServers(connection),
        async (to) => {
          const dialling = await prepareDialling(to, { ...later, dedicated: true });
          const wire = await dedicate(dialling);
          await guard.requireSame(wire, dialling.credentials.jwt).catch(async (error: unknown) => {
            await wire.close();
            throw error;
          });
          return wire;
        },
      ),
  });
}

/**
 * Returns a connection for one snapshot or restore: a {@link WireConnection} if possible, else one of the NATS client.
 */
async function dedicate(dialling: Dialling): Promise<Wire> {
  for (const server of shuffled(dialling.settings.servers)) {
    const wire = await dialWire(server, dialling);
    if (wire) return loggingRequests(wire, peerOf(server));
  }
  return connectPrepared(dialling);
}

const peerOf = ({ host, port }: ServerAddress): string => `${host}:${port}`;
