import { type Lifecycle, readLifecycle } from "../../repository/store/lifecycle.ts";
import type { Store } from "../../repository/store/store.ts";

/** A new rule deletes the objects of an old repository within a day, so the daily verification would see it too late. */
const readEveryMs = 3_600_000;

interface Verification {
  readonly at: string;
  readonly content: { readonly lifecycle?: Lifecycle | undefined };
}

/** Follows the lifecycle rules of a repository's bucket. It reads them each hour, and after each verification. */
export class LifecycleReader {
  readonly #store: Store;
  #last:
    | { readonly at: number; readonly verifiedAt?: string | undefined; readonly found?: Lifecycle | undefined }
    | undefined;

  constructor(store: Store) {
    this.#store = store;
  }

  /** `verification`: the newest one, whose user may see more than this one. Undefined for a directory. Never throws. */
  async read(verification: Verification | undefined, now: Date): Promise<Lifecycle | undefined> {
    const last = this.#last?.verifiedAt === verification?.at ? this.#last : undefined;
    if (last && Math.abs(now.getTime() - last.at) < readEveryMs) return last.found;
    const found = await readLifecycle(this.#store, last ? last.found : verification?.content.lifecycle);
    this.#last = { at: now.getTime(), verifiedAt: verification?.at, found };
    return found;
  }
}
