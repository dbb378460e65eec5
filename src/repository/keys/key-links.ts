// Each repository has its own key files, so one password has another id in each, and nothing in the files shows that they
// belong together. A link records it while that is known: keys with the same link are for the same password or age key.
// Links outlast their keys, so that an interrupted removal can be finished.
import { randomBytes } from "node:crypto";
import { isRelightError } from "../../errors.ts";
import type { Catalogue } from "../snapshots/catalogue.ts";
import { isUnreadable } from "../snapshots/latest-entries.ts";
import { listOwn } from "../store/object-names.ts";

export const newKeyLink = (): string => randomBytes(8).toString("hex");

/** Throws the store's errors. */
export async function writeKeyLink(catalogue: Catalogue, keyId: string, link: string): Promise<void> {
  await catalogue.writeNote(`key-info/${keyId}-link-${link}`, {});
}

export interface KeyLink {
  readonly keyId: string;
  readonly link: string;
}

/** Links decide deletions, so only those count that a holder of a key has written. Throws the store's errors. */
export async function readKeyLinks(catalogue: Catalogue): Promise<readonly KeyLink[]> {
  const links: KeyLink[] = [];
  for (const { name } of await listOwn(catalogue.store, "key-info/")) {
    const [, keyId, link] = /\/(\w+)-link-(\w+)$/.exec(name) ?? [];
    if (keyId === undefined || link === undefined) continue;
    try {
      await catalogue.readNote(name);
      links.push({ keyId, link });
    } catch (error) {
      if (!isUnreadable(error) && !isRelightError(error, "WRONG_KEY")) throw error;
    }
  }
  return links;
}
