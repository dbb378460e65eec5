import { marginMs } from "../../repository/log/change.ts";
import type { MergeNote } from "../../repository/restores/merge-notes.ts";
import { continuesIncident } from "../../repository/snapshots/loss-record.ts";
import { changesSequences, type FoundAccident, inTimeOrder, isLaterLimit, isNoted, isSameStart } from "./accident.ts";

// Pure rules that combine the accidents of one stream. All lists are newest first.

/** The operator has already asked to undo the losses of an interrupted merge, so they join the latest loss. */
export function combineInterrupted(
  losses: FoundAccident[],
  merges: readonly (MergeNote | undefined)[],
): FoundAccident[] {
  const wasRequested = (loss: FoundAccident): boolean => merges.some((merge) => merge && isNoted(loss, merge));
  return joinNewest(losses, losses.findLastIndex(wasRequested) + 1);
}

/**
 * Joins all losses of a live bucket if one is a rollback. Separate undos would write outdated values or repeat a mass
 * deletion. The next undo would then take those writes for the application's, and keep them.
 */
export const combineRollbackOfBucket = (losses: FoundAccident[]): FoundAccident[] =>
  losses.some(({ kind }) => kind === "went-back") ? joinNewest(losses, losses.length) : losses;

/**
 * Joins the latest loss with the earlier ones of its incident. In a bucket, the undo of only that loss would take the
 * values that were written in the middle of the incident for the good ones. In a queue, it would rewrite the counters
 * that are the only evidence of the earlier purges.
 */
export function combineIncident(losses: readonly FoundAccident[]): FoundAccident[] {
  const first = losses.findIndex((loss, index) => !continuesIncident(losses[index + 1]?.seenAt, loss.backup));
  const incident = combineAll(losses.slice(0, first + 1));
  return incident ? [incident, ...losses.slice(first + 1)] : [];
}

/** One accident that begins with the first of these, and leaves the stream as the last one has. */
export function combineAll(losses: readonly FoundAccident[]): FoundAccident | undefined {
  const [last, first] = [losses[0], losses.at(-1)];
  if (!last || !first || last === first) return last;
  const isOfOneKind = losses.every(({ audit }) => audit?.kind === first.audit?.kind);
  const sum = (counts: readonly (number | undefined)[]): number | undefined =>
    counts.includes(undefined) ? undefined : (counts as number[]).reduce((total, count) => total + count);
  const audit = isOfOneKind ? first.audit : undefined;
  return {
    ...last,
    backup: first.backup,
    messages: first.messages,
    deleted: sum(losses.map(({ deleted }) => deleted)),
    audit: audit && { ...audit, messages: sum(losses.map((loss) => loss.audit?.messages)), isRepeated: true },
    states: inTimeOrder(losses.flatMap(({ states }) => states)),
  };
}

function joinNewest(losses: FoundAccident[], count: number): FoundAccident[] {
  if (count < 2) return losses;
  const states = inTimeOrder(losses.slice(0, count).flatMap((loss) => loss.states));
  return [{ ...(losses[0] as FoundAccident), states }, ...losses.slice(count)];
}

/**
 * Drops purges that are already reported. An audit event may name another state of the follower's log than the counters.
 */
export function withoutReported(
  purges: readonly FoundAccident[],
  reported: readonly FoundAccident[],
): readonly FoundAccident[] {
  const toleranceMs = ({ kind, isCountedPurge }: FoundAccident): number =>
    kind === "purged" && !isCountedPurge ? marginMs : 0;
  const isSamePurge = (purge: FoundAccident, loss: FoundAccident): boolean =>
    isSameStart(purge, loss) ||
    loss.states.some(
      ({ entry }) => Math.abs(Date.parse(purge.backup) - Date.parse(entry.takenAt)) <= toleranceMs(loss),
    );
  return purges.filter((purge) => !reported.some((loss) => isSamePurge(purge, loss)));
}

/** Adds a lowered limit to the accidents of a stream. It normally comes last. */
export function withLoweredLimit(
  accidents: readonly FoundAccident[],
  lowered: FoundAccident | undefined,
): readonly FoundAccident[] {
  if (!lowered) return accidents;
  const [latest, ...older] = accidents;
  if (!latest) return [lowered];
  const removals = lowered.removals && { removals: lowered.removals };
  if (latest.kind === "unfinished") {
    const wasUndoingLimit = isSameStart(latest, lowered);
    return wasUndoingLimit ? [{ ...latest, limits: lowered.limits, ...removals }, ...older] : [...accidents, lowered];
  }
  const isRaisedAgain = Object.keys(lowered.limits ?? {}).length === 0;
  if (!isRaisedAgain || !isLaterLimit(lowered, accidents)) return [...accidents, lowered];
  // Undo both together. Otherwise the earlier loss's messages could take the sequences of those that the limit removed.
  return [{ ...latest, states: inTimeOrder([...lowered.states, ...latest.states]), ...removals }, ...older];
}

/**
 * Adds the purges of a queue that no backup has recorded. Those that only counters show form incidents. After a loss
 * that has reset the sequences, `purges` must be later than that loss.
 */
export function withPurges(losses: readonly FoundAccident[], purges: readonly FoundAccident[]): FoundAccident[] {
  const unrecorded = withoutReported(purges, losses);
  if (losses.some(changesSequences)) return [...combineIncident(unrecorded), ...losses];
  if (!losses.every(({ isCountedPurge }) => isCountedPurge)) return withinAuditedLosses(losses, unrecorded);
  return combineIncident([...unrecorded, ...losses].sort((a, b) => b.backup.localeCompare(a.backup)));
}

/**
 * A backup in the middle of an audited loop of purges has jobs that the backup before the loop lacks. The counters show
 * the rest of the loop as a purge after that backup, which joins the audited loss. Other purges come last.
 */
function withinAuditedLosses(losses: readonly FoundAccident[], purges: readonly FoundAccident[]): FoundAccident[] {
  const isWithin = (purge: FoundAccident, { audit, backup, seenAt }: FoundAccident): boolean =>
    audit?.isRepeated === true && seenAt !== undefined && purge.seenAt === seenAt && purge.backup > backup;
  const joined = losses.map((loss) => {
    const parts = purges.filter((purge) => isWithin(purge, loss));
    if (parts.length === 0) return loss;
    return { ...loss, states: inTimeOrder([loss, ...parts].flatMap(({ states }) => states)) };
  });
  return [...joined, ...purges.filter((purge) => !losses.some((loss) => isWithin(purge, loss)))];
}

/** Adds the removals that are only warnings. They come last, unless an interrupted undo was restoring them. */
export function withRemoval(accidents: readonly FoundAccident[], removal: FoundAccident | undefined) {
  const [latest, ...older] = accidents;
  if (!removal) return accidents;
  const wasUndoingRemoval = latest?.kind === "unfinished" && isSameStart(latest, removal);
  return wasUndoingRemoval ? [{ ...latest, removals: removal.removals }, ...older] : [...accidents, removal];
}
