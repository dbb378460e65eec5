// Spreads repacking, which rewrites packs that hold deleted messages, over the backup runs of a period.

import type { StoredObject } from "../../repository/store/store.ts";

/** The time that a run covers, in ms by the store's clock. */
export interface RepackTurn {
  /** When the run before it looked at the streams. */
  readonly since: number;
  readonly now: number;
  /** The period: a deleted message must be out of new snapshots within this time. 0: every pack is due. */
  readonly withinMs: number;
  /** Packs that are due in any case, because the operator has asked for their repack. */
  readonly asked?: ReadonlySet<string> | undefined;
}

/**
 * Each pack is checked this often per period, but is rewritten only when two checks remain. So a busy stream is
 * rewritten about once per period, short-lived messages never, and one check may fail.
 */
const checksPerPeriod = 14;
const spareChecks = 2;

/** A run writes this much again for each ms that it covers, so that new messages are not committed late. */
const bytesPerMs = 2 ** 30 / 300_000;
const minBudgetBytes = 256 * 1024 * 1024;

/** Whether the run checks a pack. Its random id sets the phase of its schedule, so no state is needed. Pure. */
export function hasTurn(pack: string, { since, now, withinMs }: RepackTurn): boolean {
  if (withinMs === 0) return true;
  const phase = Number.parseInt(pack.slice(0, 8), 16) / 2 ** 32;
  const checkNumberAt = (time: number): number => Math.floor(time / (withinMs / checksPerPeriod) - phase);
  return checkNumberAt(now) > checkNumberAt(since);
}

/** Whether a pack is old enough to be written again. One from a clock that was ahead does not wait for that time. Pure. */
export function isOldEnough({ modified }: Pick<StoredObject, "modified">, { now, withinMs }: RepackTurn): boolean {
  return Math.abs(now - modified.getTime()) >= (withinMs * (checksPerPeriod - spareChecks)) / checksPerPeriod;
}

/** How many stored bytes the run may write again. Pure. */
export const repackBudget = ({ since, now, withinMs }: RepackTurn): number =>
  withinMs === 0 ? Number.POSITIVE_INFINITY : Math.max(minBudgetBytes, (now - since) * bytesPerMs);
