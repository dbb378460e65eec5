import type { StoredObject } from "../../repository/store/store.ts";

/** The time that a run covers, in ms by the store's clock. */
export interface RepackTurn {
  /** When the run before it looked at the streams. */
  readonly since: number;
  readonly now: number;
  /** No snapshot needs the bytes of a message that was deleted this long before it. 0: every pack is due. */
  readonly withinMs: number;
  /** Packs that are due in any case, because a person has asked for their repack. */
  readonly asked?: ReadonlySet<string> | undefined;
}

/**
 * Each pack is looked at this often within the time, and is left alone until only two looks remain. So a busy stream is
 * written again about once in that time, short-lived messages never, and one look may fail.
 */
const looks = 14;
const spareLooks = 2;

/** A run writes this much again for each ms that it covers, so that new messages are not committed late. */
const bytesPerMs = 2 ** 30 / 300_000;
const leastBytes = 256 * 1024 * 1024;

/** Whether the run looks at a pack. Its random id gives it a fixed time, so the work is spread and needs no state. Pure. */
export function hasTurn(pack: string, { since, now, withinMs }: RepackTurn): boolean {
  if (withinMs === 0) return true;
  const place = Number.parseInt(pack.slice(0, 8), 16) / 2 ** 32;
  const lookAt = (time: number): number => Math.floor(time / (withinMs / looks) - place);
  return lookAt(now) > lookAt(since);
}

/** Whether a pack is old enough to be written again. One from a clock that was ahead does not wait for that time. Pure. */
export function isOldEnough({ modified }: Pick<StoredObject, "modified">, { now, withinMs }: RepackTurn): boolean {
  return Math.abs(now - modified.getTime()) >= (withinMs * (looks - spareLooks)) / looks;
}

/** How many stored bytes the run may write again. Pure. */
export const repackBudget = ({ since, now, withinMs }: RepackTurn): number =>
  withinMs === 0 ? Number.POSITIVE_INFINITY : Math.max(leastBytes, (now - since) * bytesPerMs);
