import type { OldVersions } from "../../maintenance/keys/key-member.ts";
import { printWarning } from "./print-text.ts";

/** `opened`: a sentence that says what the removed keys can read. */
export function warnOfOldVersions(ids: OldVersions, opened: string): void {
  if (ids?.length === 0) return;
  const kept = ids
    ? `the bucket still contains old versions of ${ids.map((id) => `keys/${id}`).join(", ")}`
    : "cannot check whether the bucket contains old object versions in keys/ (access denied)";
  const cure = "Delete the old versions with your storage provider's tools after any object locks expire.";
  printWarning(`${kept}. Anyone who can read the old versions can still use a removed key. ${opened} ${cure}\n`);
}

export const oldVersionsJson = (ids: OldVersions): OldVersions | undefined => (ids?.length === 0 ? undefined : ids);
