import { randomBytes } from "node:crypto";
import { ignoring, RelightError } from "../../errors.ts";
import { tryDelete } from "./deletions.ts";
import { putBrief, type Store } from "./store.ts";

export interface StoreAbilities {
  /** False if the store refuses to delete a new object. */
  readonly deletes: boolean;
  /** The store has no conditional writes. */
  readonly overwrites: boolean;
}

/** Tests a store with a small temporary object. Throws STORE_FAILED if it corrupts objects, and the store's own errors. */
export async function probeStore(store: Store): Promise<StoreAbilities> {
  const name = `check-${randomBytes(8).toString("hex")}`;
  const bytes = randomBytes(64);
  let overwrites: boolean;
  let deletes: boolean;
  try {
    await putBrief(store, name, bytes);
    if (!Buffer.from(await store.get(name)).equals(bytes)) {
      throw new RelightError(
        "STORE_FAILED",
        `read-back test failed: ${store.address} returned different data than was written`,
      );
    }
    overwrites = (await putBrief(store, name, randomBytes(64)).then(() => true, ignoring("OBJECT_EXISTS"))) ?? false;
  } finally {
    deletes = await tryDelete(store, name);
  }
  return { deletes, overwrites };
}
