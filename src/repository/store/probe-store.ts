import { randomBytes } from "node:crypto";
import { ignoring, RelightError } from "../../errors.ts";
import type { Store } from "./store.ts";

/**
 * Tests a store with a small temporary object. `deletes` is false if the store refuses to delete it.
 *
 * Throws STORE_FAILED if the store overwrites or corrupts objects, and the store's own errors.
 */
export async function probeStore(store: Store): Promise<{ readonly deletes: boolean }> {
  const name = `check-${randomBytes(8).toString("hex")}`;
  const bytes = randomBytes(64);
  try {
    await store.put(name, bytes);
    if (!Buffer.from(await store.get(name)).equals(bytes)) {
      throw new RelightError("STORE_FAILED", `${store.address} returned different data than was written`);
    }
    if (await store.put(name, randomBytes(64)).then(() => true, ignoring("OBJECT_EXISTS"))) {
      const message = `${store.address} overwrites objects, so two runs could destroy a backup`;
      throw new RelightError("STORE_FAILED", message, {
        hint: "Use a server that supports conditional writes (If-None-Match).",
      });
    }
  } finally {
    await store.delete(name);
  }
  return { deletes: (await store.list(name)).length === 0 };
}
