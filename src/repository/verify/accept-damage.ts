import type { Damage } from "./findings.ts";

/** Damage that a person has accepted. It raises no alarm, and the snapshots that need the object stay. */
export interface AcceptedDamage extends Damage {
  /** When it was accepted; RFC 3339, by the store's clock. */
  readonly since: string;
}

export interface Acceptance {
  /** What was accepted before. */
  readonly earlier: readonly AcceptedDamage[];
  /** Set if a person accepts damage now. `seen`: only what a verification has shown before can be meant. */
  readonly now?: { readonly at: string; readonly seen: readonly Damage[] } | undefined;
}

/** Splits what a verification has found. An acceptance ends when its object is whole, or is damaged further. Pure. */
export function acceptDamage(
  found: readonly Damage[],
  { earlier, now }: Acceptance,
): { readonly damages: readonly Damage[]; readonly accepted: readonly AcceptedDamage[] } {
  const before = Map.groupBy(earlier, ({ object }) => object);
  const seen = Map.groupBy(now?.seen ?? [], ({ object }) => object);
  const acceptedSince = (damage: Damage): string | undefined => {
    // Somebody else writes to the store, and the object can be put back.
    if (damage.code === "OBJECT_OVERWRITTEN") return undefined;
    const known = before.get(damage.object) ?? [];
    if (covers(known, damage)) return known[0]?.since;
    return covers(seen.get(damage.object) ?? [], damage) ? now?.at : undefined;
  };
  const damages: Damage[] = [];
  const accepted: AcceptedDamage[] = [];
  for (const damage of found) {
    const since = acceptedSince(damage);
    if (since === undefined) damages.push(damage);
    else accepted.push({ ...damage, since });
  }
  return { damages, accepted };
}

/** `known`: damage of the same object. Without offsets, the whole object counts as damaged. Pure. */
export function covers(known: readonly Damage[], { offsets }: Damage): boolean {
  if (known.some((one) => one.offsets === undefined)) return true;
  const knownOffsets = new Set(known.flatMap((one) => one.offsets ?? []));
  return offsets?.every((offset) => knownOffsets.has(offset)) ?? false;
}
