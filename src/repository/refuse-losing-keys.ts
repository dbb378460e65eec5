import { isRelightError, RelightError } from "../errors.ts";
import { readAhead } from "../in-parallel.ts";
import type { Catalogue } from "./catalogue.ts";

/** Snapshots that are read in parallel. */
const atOnce = 8;

/**
 * Call this before removing a key. After an interrupted rotation, another key file may hold keys that ours lacks.
 * Throws WRONG_KEY if a snapshot needs those keys.
 */
export async function refuseLosingKeys(catalogue: Pick<Catalogue, "snapshots" | "readSnapshot">): Promise<void> {
  const names = await catalogue.snapshots();
  const opens = readAhead(names, atOnce, async (name) => {
    try {
      await catalogue.readSnapshot(name);
    } catch (error) {
      if (!isRelightError(error, "WRONG_KEY")) return;
      throw new RelightError("WRONG_KEY", `the keys have been rotated: ${name.name} opens only with a newer key`, {
        cause: error,
        hint: "Open the repository with the key that was added last. `relight key list` shows when.",
      });
    }
  });
  for await (const _ of opens);
}
