import { isMissingSnapshot } from "../../repository/reports/missing-snapshots.ts";
import type { SnapshotName } from "../../repository/snapshots/catalogue.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { Damage } from "../../repository/verify/findings.ts";
import type { VerifiedRepository } from "../../repository/verify/verification-reports.ts";

/** Other streams may have whole segments in a damaged pack. */
const needs = (entry: StreamEntry, { object, streams }: Damage): boolean =>
  streams.includes(keyOf(entry)) && [entry.record.pack, ...entry.packs].some((pack) => object === `packs/${pack}`);

/**
 * A verification with the damage that needs somebody to act. Damage that only forgotten snapshots had does not. Accepted
 * damage does while a last backup needs it, and no backup has tried to store it again. `last`: each stream's last
 * backup. Pure.
 */
export function withPresentDamage(
  verified: VerifiedRepository,
  snapshots: readonly SnapshotName[],
  last: readonly StreamEntry[],
): VerifiedRepository {
  const present = new Set(snapshots.flatMap(({ id, name }) => [id, name]));
  const isInLast = (damage: Damage): boolean => last.some((entry) => needs(entry, damage));
  const isPresent = (damage: Damage): boolean => {
    // `readFoundDamage` has those that are still missing.
    if (isMissingSnapshot(damage)) return false;
    if (/^snapshots\/\d/.test(damage.object)) return present.has(damage.object);
    return damage.snapshots.length === 0 || damage.snapshots.some((id) => present.has(id)) || isInLast(damage);
  };
  const newest = snapshots.at(-1)?.time.toISOString() ?? "";
  const awaitingBackup = (verified.accepted ?? []).filter((damage) => newest < damage.since && isInLast(damage));
  return { ...verified, damages: [...verified.damages.filter(isPresent), ...awaitingBackup] };
}

interface DamageFacts {
  readonly newest: { readonly verification?: { readonly content: VerifiedRepository } | undefined };
  readonly foundDamage?: readonly Damage[] | undefined;
}

/** All damage that needs somebody to act, whichever command has found it. Pure. */
export const knownDamage = ({ newest, foundDamage = [] }: DamageFacts): readonly Damage[] => [
  ...(newest.verification?.content.damages ?? []),
  ...foundDamage,
];

/** The streams whose last backups need a damaged pack, as "ACCOUNT/STREAM". Pure. */
export const damagedLastBackups = (damages: readonly Damage[], last: readonly StreamEntry[]): readonly string[] =>
  damages.length === 0 ? [] : last.filter((entry) => damages.some((damage) => needs(entry, damage))).map(keyOf);

/** Whether later backups have stored again all that was damaged. Pure. */
export const isDamageRepaired = (damages: readonly Damage[], last: readonly StreamEntry[]): boolean =>
  damages.every(({ streams }) => streams.length > 0) && damagedLastBackups(damages, last).length === 0;
