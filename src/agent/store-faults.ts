import { asRelightError, type ErrorCode, RelightError } from "../errors.ts";
import { isKnownLocation } from "../repository/known-locations.ts";
import { Repository } from "../repository/repository.ts";
import { fateOf, lostRepository } from "../repository/repository-config.ts";
import type { Store } from "../repository/store/store.ts";
import { type Context, clockOf } from "../system/context.ts";
import { endsWithin } from "../system/ends-within.ts";

const answerMs = 10_000;
const againMs = 5_000;

/** Faults of the store, which may end without a change to the configuration. */
const passing: readonly ErrorCode[] = ["STORE_FAILED", "STORE_DENIED", "FILE_SYSTEM", "TIMEOUT"];

/**
 * Yields the store's fault every few seconds, and ends when the store answers or the signal is aborted. A wrong address
 * counts as an answer: opening the repository then throws the error for it.
 */
export async function* storeFaults(context: Context, store: Store): AsyncGenerator<RelightError> {
  const { signal } = context;
  let fault: RelightError | undefined;
  while (!signal?.aborted) {
    const reading = Repository.readConfig(store).then(() => undefined, asRelightError);
    while (!(await endsWithin(reading, answerMs, context))) {
      if (signal?.aborted) return;
      yield fault ?? silentStore(store);
    }
    fault = lastingFault(store, await reading);
    if (fault === undefined) return;
    yield fault;
    await clockOf(context).sleep(againMs, signal);
  }
}

export const silentStore = ({ address }: Store): RelightError =>
  new RelightError("TIMEOUT", `${address} did not respond`, {
    hint: "Check that the storage backend is running and reachable from this host.",
  });

function lastingFault(store: Store, error: RelightError | undefined): RelightError | undefined {
  if (error?.code !== "REPOSITORY_NOT_FOUND") return error && passing.includes(error.code) ? error : undefined;
  return isKnownLocation(store) ? lostRepository(store, undefined, fateOf(error)) : undefined;
}
