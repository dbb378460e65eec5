import type { RelightError } from "../errors.ts";
import type { Lease } from "../repository/leases/lease.ts";
import { isWithheld, type Store } from "../repository/store/store.ts";

export type AgentLease = Pick<Lease, "ask" | "confirm" | "holder" | "release" | "waitMs">;

/**
 * Lets the agent work without the lease while only the folder of leases is closed to it. The lease saves double work,
 * and the data is safe without it: commands take none. `onWaived` is called each time that this begins.
 */
export function optionalLease(
  lease: AgentLease,
  store: Pick<Store, "now">,
  onWaived: (error: RelightError) => void,
): AgentLease {
  let isWaived = false;
  const waive = async (error: unknown): Promise<true> => {
    if (!isWithheld(error)) throw error;
    // Reading the store's clock takes a write, so this throws if the whole repository is closed.
    await store.now();
    if (!isWaived) onWaived(error);
    isWaived = true;
    return true;
  };
  return {
    ask: () =>
      lease.ask().then((isHeld) => {
        isWaived = false;
        return isHeld;
      }, waive),
    confirm: async () => void (isWaived || (await lease.confirm().catch(waive))),
    get waitMs(): number {
      return lease.waitMs;
    },
    holder: () => lease.holder(),
    release: () => lease.release(),
  };
}
