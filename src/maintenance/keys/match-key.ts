import type { ListedKey } from "../../repository/keys/key-files.ts";
import type { KeyLink } from "../../repository/keys/key-links.ts";

export interface LinkedKeys {
  readonly keys: readonly Pick<ListedKey, "id" | "opens" | "withdrawn">[];
  readonly links: readonly KeyLink[];
}

export interface KeyMatch {
  /** The keys for the same password or age key. */
  readonly matches: readonly string[];
  /** Set if there is no evidence either way: the keys that might be for it. */
  readonly candidates: readonly string[];
}

/**
 * Finds the keys of `other` that correspond to the key `id` of `own`. `remaining`: keys of `other` that are known to be
 * for a password that stays. Pure.
 */
export function matchKey(id: string, own: LinkedKeys, other: LinkedKeys, remaining: readonly string[]): KeyMatch {
  const linkedTo = (isWanted: (keyId: string) => boolean): ReadonlySet<string> => {
    const links = new Set(own.links.filter(({ keyId }) => isWanted(keyId)).map(({ link }) => link));
    return new Set(other.links.filter(({ link }) => links.has(link)).map(({ keyId }) => keyId));
  };
  const linked = linkedTo((keyId) => keyId === id);
  if (linked.size > 0) {
    // One password can have two keys in `own`. Its key in `other` goes with the last of them.
    const stays = linkedTo((keyId) => keyId !== id && own.keys.some((key) => key.id === keyId && !key.withdrawn));
    const matches = other.keys.map((key) => key.id).filter((keyId) => linked.has(keyId) && !stays.has(keyId));
    return { matches, candidates: [] };
  }
  const explained = linkedTo(() => true).union(new Set(remaining));
  const kind = own.keys.find((key) => key.id === id)?.opens;
  const mayBeSameKind = (opens: ListedKey["opens"]): boolean =>
    opens === kind || [opens, kind].includes("unknown: not readable");
  const candidates = other.keys.filter((key) => !key.withdrawn && !explained.has(key.id) && mayBeSameKind(key.opens));
  return { matches: [], candidates: candidates.map((key) => key.id) };
}
