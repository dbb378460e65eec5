import { isRelightError } from "../errors.ts";
import { type Context, clockOf } from "../system/context.ts";
import type { Wire } from "./wire/wire.ts";

/** Connections that this process can do without. They are process-wide, because a server's limit spans its accounts. */
const spareConnections = new Set<Wire>();
/** A server needs a moment to notice a closed connection. */
const releaseMs = 250;

/** Lets {@link withSpareSlots} close this connection when a connection limit rejects another one. */
export function markAsSpare(connection: Wire): void {
  spareConnections.add(connection);
  void connection.closed().then(() => spareConnections.delete(connection));
}

/** Connects. If that fails, it closes the spare connections and tries once more. */
export async function withSpareSlots<Connection>(
  context: Context,
  connect: () => Promise<Connection>,
): Promise<Connection> {
  // A concurrent attempt may close them first.
  const hadSpare = spareConnections.size > 0;
  try {
    return await connect();
  } catch (error) {
    // A server at its limit may close the socket before the client has read the reason.
    const mayBeAtLimit = isRelightError(error, "CONNECT_FAILED");
    if (!mayBeAtLimit || (!hadSpare && spareConnections.size === 0)) throw error;
    await Promise.allSettled([...spareConnections].map((connection) => connection.close()));
    await clockOf(context).sleep(releaseMs, context.signal);
    return await connect();
  }
}
