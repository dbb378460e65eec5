import { shellCommand } from "../../hints/shell-command.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { Unexpected } from "../../repository/snapshots/snapshot.ts";

export interface FoundLoss extends Pick<Unexpected, "account" | "stream"> {
  readonly code: string;
  /** When a backup found it; RFC 3339. */
  readonly at: string;
}

/** What a lost disk does to a stream. A purge is none of these. */
const ofWholeStreams: readonly string[] = ["vanished", "created-anew", "went-back"] satisfies Unexpected["code"][];

/** Shards and accounts are backed up at different moments, so they find one accident at different times. */
const togetherMs = 15 * 60_000;

/** A longer command would not fit into an alarm. */
const mostNamed = 40;

/**
 * Finds streams that were lost together, and gives for each of their losses the sentences with the one command that
 * brings them all back. `isWholeSite`: a restore can take several accounts. Pure.
 */
export function hintsOfLostTogether<Loss extends FoundLoss>(
  losses: readonly Loss[],
  isWholeSite: boolean,
): ReadonlyMap<Loss, string> {
  const whole = losses.filter(({ code }) => ofWholeStreams.includes(code)).sort((a, b) => a.at.localeCompare(b.at));
  const hints = new Map<Loss, string>();
  for (const ofAccount of Map.groupBy(whole, ({ account }) => (isWholeSite ? "" : account)).values()) {
    for (const group of byMoment(ofAccount)) {
      const keys = [...new Set(group.map(keyOf))].sort();
      if (keys.length < 2) continue;
      const hint = hintOf(keys, isWholeSite ? ["--all-accounts"] : []);
      for (const loss of group) hints.set(loss, hint);
    }
  }
  return hints;
}

function byMoment<Loss extends FoundLoss>(sorted: readonly Loss[]): readonly (readonly Loss[])[] {
  const groups: Loss[][] = [];
  let end = Number.NEGATIVE_INFINITY;
  for (const loss of sorted) {
    if (Date.parse(loss.at) > end) {
      groups.push([]);
      end = Date.parse(loss.at) + togetherMs;
    }
    groups.at(-1)?.push(loss);
  }
  return groups;
}

function hintOf(keys: readonly string[], typed: readonly string[]): string {
  // Without names the merge undoes other losses too, so a person has to see its plan.
  const command =
    keys.length > mostNamed
      ? shellCommand`relight restore latest --if-exists merge ${{ typed }}`
      : shellCommand`relight restore latest ${keys} --if-exists merge --yes ${{ typed }}`;
  return (
    `${keys.length} streams were lost together, as when a server returns with an empty disk. ` +
    `Bring them back, and keep their newer messages, with \`${command}\`.`
  );
}
