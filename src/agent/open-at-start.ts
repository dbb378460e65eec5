import { ignoring, isRelightError, type RelightError } from "../errors.ts";
import { listKeyFiles } from "../repository/keys/key-files.ts";
import type { Store } from "../repository/store/store.ts";
import { listTrustRecords } from "../repository/trust-records.ts";
import type { AgentContext } from "./job-context.ts";
import { storeFaults } from "./store-faults.ts";

const pollMs = 2_000;
/** Opening derives a key and may run a password command, so it is repeated only this often unless something changes. */
const reopenMs = 60_000;

/**
 * Yields the reason why the agent cannot start every few seconds, until `open` succeeds or the signal is aborted. It
 * waits for a failing store, and for a substituted repository to be confirmed or put back. `wasReplaced`: the agent was
 * working before, so a key that no longer fits is no configuration error. Throws the other errors of `open`.
 */
export async function* openingFaults(
  context: AgentContext,
  openStore: () => Promise<Store>,
  open: () => Promise<void>,
  wasReplaced: boolean,
): AsyncGenerator<RelightError> {
  const { signal, clock } = context;
  let isWaiting = wasReplaced;
  while (!signal.aborted) {
    // The store of a directory refuses to read another repository than the first one that it has seen.
    const store = await openStore();
    yield* storeFaults(context, store);
    if (signal.aborted) return;
    const reopenAt = clock.monotonic() + reopenMs;
    const stateBefore = isWaiting ? await readState(store) : undefined;
    try {
      return await open();
    } catch (error) {
      // Once it waits, a half-copied repository or a store that fails again must not end the agent either.
      isWaiting ||= isRelightError(error, "NOT_ENCRYPTED", "REPOSITORY_CHANGED");
      if (!isWaiting || !isRelightError(error)) throw error;
      do {
        yield error;
        await clock.sleep(pollMs, signal);
      } while (!signal.aborted && clock.monotonic() < reopenAt && (await readState(store)) === stateBefore);
    }
  }
}

/** Changes when the operator confirms a repository, or when other keys appear at the location. */
async function readState(store: Store): Promise<string> {
  const keyFiles = await listKeyFiles(store).catch(ignoring());
  return JSON.stringify([keyFiles?.inUse.map(({ name }) => name), await listTrustRecords()]);
}
