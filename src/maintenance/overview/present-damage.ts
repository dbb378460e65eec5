import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { Damage } from "../../repository/verify/findings.ts";
import type { VerifiedRepository } from "../../repository/verify/verification-reports.ts";

/** Other streams may have whole segments in a damaged pack. */
const needs = (entry: StreamEntry, { object, streams }: Damage): boolean =>
  streams.includes(keyOf(entry)) && [entry.record.pack, ...entry.packs].some((pack) => object === `packs/${pack}`);

/** A verification without the damage that only forgotten snapshots had. `last`: each stream's last backup. Pure. */
export function withoutForgotten(
  verified: VerifiedRepository,
  snapshots: readonly { readonly id: string; readonly name: string }[],
  last: readonly StreamEntry[],
): VerifiedRepository {
  const present = new Set(snapshots.flatMap(({ id, name }) => [id, name]));
  const isPresent = (damage: Damage): boolean => {
    if (/^snapshots\/\d/.test(damage.object)) return present.has(damage.object);
    const isNeeded = damage.snapshots.some((id) => present.has(id)) || last.some((entry) => needs(entry, damage));
    return damage.snapshots.length === 0 || isNeeded;
  };
  return { ...verified, damages: verified.damages.filter(isPresent) };
}

/** The streams whose last backups need a damaged pack, as "ACCOUNT/STREAM". Pure. */
export const damagedLastBackups = (damages: readonly Damage[], last: readonly StreamEntry[]): readonly string[] =>
  damages.length === 0 ? [] : last.filter((entry) => damages.some((damage) => needs(entry, damage))).map(keyOf);

/** Whether later backups have stored again all that was damaged. Pure. */
export const isRepaired = (damages: readonly Damage[], last: readonly StreamEntry[]): boolean =>
  damages.every(({ streams }) => streams.length > 0) && damagedLastBackups(damages, last).length === 0;
