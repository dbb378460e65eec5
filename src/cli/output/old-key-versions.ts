import type { OldVersions } from "../../maintenance/rotate-keys.ts";
import { printWarning } from "./print-text.ts";

/** `opened`: a sentence that says what the removed keys can read. */
export function warnOfOldVersions(ids: OldVersions, opened: string): void {
  if (ids?.length === 0) return;
  const kept = ids
    ? `the bucket keeps old versions of ${ids.map((id) => `keys/${id}`).join(", ")}`
    : "this user cannot see whether the bucket keeps old versions in keys/";
  const cure = "Delete those versions with the store's own tools, once no lock keeps them.";
  printWarning(`${kept}. Whoever may read those can still use a removed key. ${opened} ${cure}\n`);
}

export const oldVersionsJson = (ids: OldVersions): OldVersions | undefined => (ids?.length === 0 ? undefined : ids);
