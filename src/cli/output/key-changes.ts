import { type KeyChange, type KeyGroup, type KeyMember, locationLabel } from "../../maintenance/keys/key-member.ts";
import type { KeyChangesJson } from "../../results/summary-json.ts";
import { oldVersionsJson } from "./old-key-versions.ts";
import { printText } from "./print-text.ts";

/** A configured repository that a key change does not apply to. */
export interface SkippedLocation {
  /** Undefined for the main repository. */
  readonly copy: string | undefined;
  readonly address: string;
  readonly reason: string;
}

export interface KeyOutcome {
  readonly group: KeyGroup;
  readonly changes: readonly KeyChange[];
  readonly skipped: readonly SkippedLocation[];
}

/** " to copy offsite". Empty for a repository that no configuration file names. */
export const locationClause = (preposition: string, { location }: KeyMember): string =>
  location ? ` ${preposition} ${locationLabel(location.copy)}` : "";

export function printSkipped({ skipped }: KeyOutcome): void {
  for (const { copy, reason } of skipped) printText(`Skipped ${locationLabel(copy)} (${reason})\n`);
}

export function keyChangesJson({ changes, skipped }: KeyOutcome): KeyChangesJson["repositories"] {
  if (changes.length + skipped.length === 1) return undefined;
  return [
    ...changes.map(({ member, id, removed, oldVersions }) => ({
      repository: member.repository.store.address,
      copy: member.location?.copy,
      id: id ?? undefined,
      removed,
      old_versions: oldVersionsJson(oldVersions),
    })),
    ...skipped.map(({ copy, address, reason }) => ({ repository: address, copy, skipped: reason })),
  ];
}
