import { isIP, connect as tcpDial } from "node:net";
import type { NatsConnection } from "@nats-io/nats-core";
import { systemClock } from "../../system/clock.ts";
import { greetingOf } from "./dial-wire.ts";
import type { ServerAddress } from "./server-url.ts";

const remembered = new WeakMap<NatsConnection, readonly string[]>();

/**
 * Returns the other servers of the cluster that a connection knows ("10.0.0.5:4222"). The client forgets them while it
 * is disconnected. With TLS it ignores everything that arrived before the encryption, and servers before 2.12 announce
 * them only then.
 */
export function announcedServers(connection: NatsConnection | undefined): readonly string[] {
  if (connection === undefined) return [];
  const told = connection.info?.connect_urls ?? [];
  if (told.length > 0) remembered.set(connection, told);
  return remembered.get(connection) ?? [];
}

/** Finds these servers once it is connected. Never throws. */
export async function learnServers(
  connection: NatsConnection,
  server: ServerAddress,
  timeoutMs: number,
): Promise<readonly string[]> {
  const { info } = connection;
  if (!info?.cluster) return [];
  // Servers from 2.12 on announce them again after their first answer.
  if (announcedServers(connection).length === 0) await connection.rtt().catch(() => {});
  if (announcedServers(connection).length === 0 && (info.tls_required || info.tls_available)) {
    remembered.set(connection, await announcedBeforeTls(server, timeoutMs));
  }
  return announcedServers(connection);
}

/**
 * Returns the servers announced before the encryption, as far as changing them gains an attacker nothing: addresses
 * whose certificates must match the given name, and names in the same domain.
 */
async function announcedBeforeTls(server: ServerAddress, timeoutMs: number): Promise<readonly string[]> {
  const { host, port } = server;
  const late = new AbortController();
  const { signal } = late;
  const cancelTimeout = systemClock.after(timeoutMs, () => late.abort());
  const socket = tcpDial({ host, port, signal });
  try {
    const { connect_urls: urls = [] } = await greetingOf(socket, signal);
    const domain = (name: string): string => name.slice(name.indexOf(".") + 1).toLowerCase();
    return urls.filter((url) => {
      const name = url.replace(/:\d+$/, "").replace(/^\[|\]$/g, "");
      return isIP(name) > 0 || (name.includes(".") && domain(name) === domain(host));
    });
  } catch {
    return [];
  } finally {
    cancelTimeout();
    socket.destroy();
  }
}
