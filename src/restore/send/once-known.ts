import { ApiErrorCode } from "../../jetstream/api-error-codes.ts";
import type { Session } from "../../jetstream/session.ts";
import { tryFor } from "../../jetstream/try-for.ts";

/**
 * Sends requests about a stream that was just restored. A server of the cluster that lags behind may still answer
 * "stream not found", so they are repeated for a while.
 */
export function onceKnown<T>({ api }: Session, requests: () => Promise<T>): Promise<T> {
  return tryFor(api.connection.info?.cluster ? 10_000 : 0, [ApiErrorCode.streamNotFound], requests);
}
