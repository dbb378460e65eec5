import { isDeepStrictEqual } from "node:util";
import type { AuditEvent } from "../../repository/snapshots/audit-event.ts";
import { isLargeLoss } from "../loss/loss-threshold.ts";

/** Consecutive purges of one client. Times are by the monotonic clock. */
interface Batch {
  readonly first: AuditEvent;
  readonly startedAt: number;
  endedAt: number;
  messages: number;
}

/** Small purges add up for this long. */
export const purgeWindowMs = 10_000;
const batchMs = 1_000;
/** A client's purges belong to one loop if they are at most this far apart. */
const loopGapMs = 2_000;
const maxBatches = 64;

const sumOf = (batches: readonly Batch[]): number =>
  Math.min(
    batches.reduce((sum, { messages }) => sum + messages, 0),
    Number.MAX_SAFE_INTEGER,
  );

/** The recent purges of one stream that have not been recorded, in bounded memory. */
export class PurgeWindow {
  #batches: Batch[] = [];

  get messages(): number {
    return sumOf(this.#batches);
  }

  add(purge: AuditEvent, now: number): void {
    const messages = purge.messages ?? 0;
    const last = this.#batches.at(-1);
    const continuesLast = last && now - last.startedAt < batchMs && isDeepStrictEqual(last.first.client, purge.client);
    if (last && (continuesLast || this.#batches.length >= maxBatches)) {
      last.messages += messages;
      last.endedAt = now;
    } else this.#batches.push({ first: purge, startedAt: now, endedAt: now, messages });
  }

  /** Forgets the purges that are too old to add up with one at this time. */
  expire(now: number): void {
    this.#batches = this.#batches.filter(({ endedAt }) => now - endedAt <= purgeWindowMs);
  }

  /**
   * Empties the window and returns its purges as one event, if they are a large loss. `remaining`: the messages that the
   * stream still has.
   *
   * The event's time decides which state an undo restores. So an earlier routine purge is left out if a later purge is
   * large by itself, unless both are part of one loop.
   */
  takeLargeLoss(remaining: number): AuditEvent | undefined {
    const batches = this.#batches;
    const total = remaining + this.messages;
    if (!isLargeLoss(this.messages, total)) return undefined;
    const firstLarge = batches.findIndex(({ messages }) => isLargeLoss(messages, total));
    let start = Math.max(firstLarge, 0);
    while (isSameLoop(batches[start - 1], batches[start])) start--;
    const loss = batches.slice(start);
    this.#batches = [];
    return loss[0] && { ...loss[0].first, messages: sumOf(loss) };
  }
}

function isSameLoop(earlier: Batch | undefined, later: Batch | undefined): boolean {
  if (!earlier || !later) return false;
  return later.startedAt - earlier.endedAt <= loopGapMs && isDeepStrictEqual(earlier.first.client, later.first.client);
}
