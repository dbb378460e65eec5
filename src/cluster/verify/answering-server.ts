/** One server's trace of a message, as far as it is needed. Source: nats-server `server/msgtrace.go`. */
export interface MessageTrace {
  readonly server: { readonly name: string };
  /** The number of further servers that it was sent to. They send traces too. */
  readonly hops?: number;
  /** "in": received. "eg": delivered to a client or another server. "js": stored. */
  readonly events: readonly { readonly type: string }[];
}

/**
 * The server that answered a request: the one that neither forwarded nor stored it. Undefined while traces are missing.
 * Null if it cannot be determined, for example if a client subscribes to all requests. Pure.
 */
export function answeringServer(traces: readonly MessageTrace[]): string | null | undefined {
  const told = 1 + traces.reduce((sum, { hops = 0 }) => sum + hops, 0);
  if (traces.length < told) return undefined;
  const ends = traces.filter(({ events }) => events.every(({ type }) => type !== "eg" && type !== "js"));
  return ends.length === 1 && ends[0] ? ends[0].server.name : null;
}
