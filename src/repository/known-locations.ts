import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { mkdir, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { findStatePath, stateDirectory } from "../system/state-directory.ts";
import type { Store } from "./store/store.ts";

const markerPath = ({ address }: Store): string =>
  join(stateDirectory(), "repositories", createHash("sha256").update(address).digest("hex"));

/** Records on this host that the location has a repository. Never throws. */
export async function rememberLocation(store: Store): Promise<void> {
  try {
    await mkdir(dirname(markerPath(store)), { recursive: true });
    await writeFile(markerPath(store), "");
  } catch {
    // A host may have no home, or a read-only one.
  }
}

/** Whether the location was remembered. Nothing else tells an unmounted volume from a new or mistyped location. */
export const isKnownLocation = (store: Store): boolean =>
  findStatePath("repositories") !== undefined && existsSync(markerPath(store));
