import { shellCommand } from "../../shell-command.ts";
import type { StreamHealth } from "../diagnose/stream-health.ts";
import { restoredUpTo } from "../state/pending-restores.ts";
import type { Blocker } from "./cluster-plan.ts";
import { type Coverage, coverageOf } from "./coverage.ts";
import type { Loss } from "./find-losses.ts";
import type { View } from "./view.ts";

/** The backup that a lost stream could be restored from, and what it lacks. */
export function coverageOfLoss(view: View, { account, name, anew, shownBy }: Loss): Coverage {
  const coverage = coverageOf(view, account, name, anew ? "lost" : "last");
  if (shownBy === undefined || (coverage.backup === shownBy && coverage.covered)) return coverage;
  // The ledger knows only the stream that took the place of the lost one, so it cannot judge the backup.
  return coverageOf(
    { ...view, memory: new Map(), backups: new Map([[name, [{ ...shownBy, account }]]]) },
    account,
    name,
  );
}

/** Why the stream may not be restored yet. */
export const blockersOf = (view: View, loss: Loss, coverage: Coverage): readonly Blocker[] => [
  ...loss.blockers,
  ...lackBlockers(view, coverage, loss),
  ...cutOffBlockers(loss, coverage),
];

/** A dead stream does not tell its placement, but its backup does. */
export const placed = ({ health }: Loss, { backup }: Coverage): StreamHealth | null =>
  health && { ...health, settings: health.settings ?? backup?.settings ?? null };

/** A restore that was cut off leaves no more than the backup has. If there is more, a person has to decide about it. */
function cutOffBlockers({ key, health, cutOff }: Loss, { backup }: Coverage): readonly Blocker[] {
  const last = health?.state?.lastSeq ?? 0;
  const meanwhile = health?.remembered?.owed?.meanwhile ?? [];
  if (!cutOff || backup === null || last <= restoredUpTo({ lastSeq: backup.lastSeq, meanwhile })) return [];
  const text = `a restore of ${key} was cut off, and new messages have arrived since: the stream ends at ${last}, the backup at ${backup.lastSeq}`;
  const hint = `Check that all its messages and consumers are there; or back it up, and pass ${shellCommand`--restore ${key}`}.`;
  return [{ code: "written-since", text, cure: hint }];
}

function lackBlockers(view: View, coverage: Coverage, { key, health, cutOff }: Loss): readonly Blocker[] {
  // If neither the cluster nor the ledger knows the stream, the backup is all there is, even after a restore that was
  // cut off.
  const known = view.memory.get(key);
  const unknown = known === undefined ? health === null : known.counters === null && cutOff !== undefined;
  if (coverage.covered || coverage.unsure || coverage.released || unknown) return [];
  return [
    {
      code: "r1-uncovered",
      text: coverage.text,
      cure: `Give a backup that reaches further, or release ${key} if you can lose what is missing.`,
    },
  ];
}
