import { type Context, uncancelled } from "../system/context.ts";
import { retry } from "../system/until.ts";
import { hasErrCode } from "./api-error.ts";
import { ApiErrorCode } from "./api-error-codes.ts";
import { mayBeClustered } from "./clustering.ts";
import type { JetStreamApi } from "./jetstream-api.ts";
import { timings } from "./timings.ts";

/**
 * Sends requests about a stream that was just restored. A server of the cluster that lags behind may still answer
 * "stream not found", so they are repeated for a while.
 */
export function retryUntilFound<T>(api: JetStreamApi, requests: () => Promise<T>, context: Context = {}): Promise<T> {
  if (!mayBeClustered(api)) return requests();
  return retry(uncancelled(context), timings.assignment, requests, hasErrCode(ApiErrorCode.streamNotFound));
}
