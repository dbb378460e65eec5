import { RelightError } from "../errors.ts";
import { systemClock } from "../system/clock.ts";
import { type ApiAddress, maxPayloadOf, messageGetBytes } from "./link-limit.ts";
import type { Wire } from "./wire/wire.ts";

/** Every message of a server with the default `max_payload` fits into this. */
const bytesPerTimeout = 2 * 1024 * 1024;
/** A frozen server must be noticed, also with a `max_payload` of 64 MB. */
const maxTimeouts = 6;

type Api = ApiAddress & { readonly connection: Wire; readonly timeoutMs: number };

/** How long a message may take to cross the link. Default: the largest that the server can send. Pure. */
export const transferMs = (api: Api, bytes = messageGetBytes(maxPayloadOf(api))): number =>
  api.timeoutMs * Math.min(maxTimeouts, Math.max(1, Math.ceil(bytes / bytesPerTimeout)));

/**
 * Resolves when all has arrived that the server has queued for the connection, or the connection is lost. This tells a
 * silent stream from a large message that is still on its way, because the answer to a ping waits behind that.
 */
export async function drained(connection: Wire): Promise<void> {
  await connection.rtt().catch(() => {});
}

/**
 * Sends a request with `send`, which gets the longest time to wait. Throws what that throws, and TIMEOUT once
 * the timeout has passed and the answer is not on its way.
 */
export function requestOverLink<Answer>(
  api: Api,
  { subject, timeoutMs = api.timeoutMs }: { readonly subject: string; readonly timeoutMs?: number | undefined },
  send: (timeoutMs: number) => Promise<Answer>,
): Promise<Answer> {
  const longestMs = transferMs(api);
  // A caller with a shorter timeout only probes, and expects silence.
  if (timeoutMs < api.timeoutMs || timeoutMs >= longestMs) return send(timeoutMs);
  return new Promise((resolve, reject) => {
    const answer = send(longestMs);
    const giveUp = (): void =>
      reject(new RelightError("TIMEOUT", `request to ${subject} timed out`, { context: { subject } }));
    // An answer that arrives together with that of the ping needs a moment to resolve its promise.
    const cancel = systemClock.after(timeoutMs, () => void drained(api.connection).then(() => setImmediate(giveUp)));
    void answer.then(resolve, reject).then(cancel);
  });
}
