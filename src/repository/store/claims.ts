import { createHash } from "node:crypto";
import { ignoring } from "../../errors.ts";
import type { Clock } from "../../system/clock.ts";
import { tryDelete, withdrawalOf } from "./deletions.ts";
import { putBrief, type Store, type StoredObject } from "./store.ts";

/** What follows the prefix in the name of a claim, or of its withdrawal. */
export const claimSuffix = "[0-9a-f]{16}(?:-withdrawn)?";

/** How often and how long the first of several claims waits for the others to be withdrawn. */
const looks = 8;
const pauseMs = 250;

/** `unique` must differ for every claim of every process. Pure. */
export const claimName = (prefix: string, unique: Uint8Array): string =>
  prefix + createHash("sha256").update(unique).digest("hex").slice(0, 16);

type ClaimStore = Pick<Store, "put" | "putBrief" | "delete">;

export interface Claim {
  /** From `claimName`. */
  readonly name: string;
  readonly content: Uint8Array;
  /** Lists the store, and returns the open claims of others. Returns undefined if there is nothing left to win. */
  readonly rivals: () => Promise<readonly StoredObject[] | undefined>;
}

/**
 * A lock that needs no conditional write: write a claim, then list. Of two processes, the one that lists last sees the
 * other's claim, so at most one wins. If both see each other, the lower name wins once the other is withdrawn.
 *
 * Returns whether the claim has won, and withdraws it otherwise. Throws the store's errors.
 */
export async function winClaim(
  store: ClaimStore,
  { name, content, rivals }: Claim,
  clock: Pick<Clock, "sleep">,
): Promise<boolean> {
  try {
    await putBrief(store, name, content);
    for (let look = 0; look < looks; look++) {
      const others = await rivals();
      if (others?.length === 0) return true;
      if (others === undefined || others.some((other) => other.name < name)) break;
      await clock.sleep(pauseMs);
    }
  } catch (error) {
    // Best effort: the first error tells more.
    await withdrawClaim(store, name).catch(() => {});
    throw error;
  }
  await withdrawClaim(store, name);
  return false;
}

/** Promises that nothing is done under this claim any more. Throws the store's errors. */
export async function withdrawClaim(store: ClaimStore, name: string): Promise<void> {
  if (await tryDelete(store, name).catch(ignoring("FILE_SYSTEM", "STORE_DENIED"))) return;
  await putBrief(store, withdrawalOf(name), new Uint8Array()).catch(ignoring("OBJECT_EXISTS"));
}
