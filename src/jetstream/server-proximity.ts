import type { NatsConnection } from "@nats-io/nats-core";
import { until } from "../system/until.ts";
import { farAwayMs } from "./restore.ts";
import type { Session } from "./session.ts";
import type { Wire } from "./wire/wire.ts";

/** How long to wait for a quick answer: usually two round trips of a tunnel. */
const patience = { withinMs: 100, everyMs: 0 };

/**
 * Whether a session's server runs on this machine, judged by its address and the round-trip time. A server behind a
 * tunnel (kubectl port-forward, ssh -L) does not.
 */
export async function isNear({ api }: Session): Promise<boolean> {
  const server = (api.connection as Partial<NatsConnection>).getServer?.() ?? "";
  if (!/^(127\.|localhost(:|$)|\[?::1(\]|$))/.test(server)) return false;
  // On a busy machine most answers are late for other reasons, so try several times.
  return await until({}, patience, async () => (await api.connection.rtt()) <= farAwayMs);
}

/** The same for a connection that is dedicated to one restore. */
export async function isWireNear(wire: Wire): Promise<boolean> {
  return (wire.local ?? false) && (wire.roundTripMs ?? (await wire.rtt())) <= farAwayMs;
}
