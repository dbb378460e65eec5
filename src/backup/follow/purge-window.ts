import { isDeepStrictEqual } from "node:util";
import { type AuditEvent, joinSubjects } from "../../repository/snapshots/audit-event.ts";
import { isLargeLoss } from "../loss/loss-threshold.ts";

/** Consecutive purges of one client. Times are by the monotonic clock. */
interface Batch {
  readonly first: AuditEvent;
  readonly startedAt: number;
  endedAt: number;
  messages: number;
  subjects: AuditEvent["subjects"];
}

/** Small purges add up for this long. */
export const purgeWindowMs = 10_000;
const batchMs = 1_000;
/** A client's purges belong to one loop if they are at most this far apart. */
export const loopGapMs = 2_000;
/** Small purges count as the rest of a loop for this long. After that they are routine. */
const maxLoopMs = 30_000;
const maxBatches = 64;

/** The recent purges of one stream that have not been recorded, in bounded memory. */
export class PurgeWindow {
  #batches: Batch[] = [];
  #recorded: { readonly last: Batch; readonly largeAt: number } | undefined;
  /** What the last check has found small, and the stream's size then. It counts while those purges are in the window. */
  #routine: { readonly messages: number; readonly remaining: number; readonly last: Batch } | undefined;

  get messages(): number {
    return this.#batches.reduce((sum, { messages }) => sum + messages, 0);
  }

  add(purge: AuditEvent, now: number): void {
    const messages = purge.messages ?? 0;
    const last = this.#batches.at(-1);
    const continuesLast = last && now - last.startedAt < batchMs && isDeepStrictEqual(last.first.client, purge.client);
    if (last && (continuesLast || this.#batches.length >= maxBatches)) {
      last.messages = Math.min(last.messages + messages, Number.MAX_SAFE_INTEGER);
      last.subjects = joinSubjects([last, purge]);
      last.endedAt = now;
    } else this.#batches.push({ first: purge, startedAt: now, endedAt: now, messages, subjects: purge.subjects });
  }

  /** Forgets the purges that are too old to add up with one at this time. */
  expire(now: number): void {
    this.#batches = this.#batches.filter(({ endedAt }) => now - endedAt <= purgeWindowMs);
  }

  /** Whether the purges are the rest of a loop that has been recorded. An undo must cover them, however small. */
  get continuesLoss(): boolean {
    const [first] = this.#batches;
    if (!first || !this.#recorded || first.startedAt - this.#recorded.largeAt > maxLoopMs) return false;
    return isSameLoop(this.#recorded.last, first);
  }

  /**
   * Empties the window and returns its purges, if they are a loss. `remaining`: the messages that the stream still has.
   *
   * The first event's time decides which state an undo restores. So an earlier routine purge is left out if a later
   * purge is large by itself, unless both are part of one loop.
   */
  takeLoss(remaining: number): readonly AuditEvent[] {
    const { continuesLoss, messages } = this;
    const batches = this.#batches;
    const last = batches.at(-1);
    const total = this.#sizeBeforePurges(remaining);
    const isLarge = isLargeLoss(messages, total);
    if (!last) return [];
    if (!isLarge && !continuesLoss) {
      this.#routine = { messages, remaining, last };
      return [];
    }
    const firstLarge = batches.findIndex((batch) => isLargeLoss(batch.messages, total));
    let start = continuesLoss ? 0 : Math.max(firstLarge, 0);
    while (isSameLoop(batches[start - 1], batches[start])) start--;
    this.#batches = [];
    this.#recorded = { last, largeAt: isLarge ? last.endedAt : (this.#recorded?.largeAt ?? 0) };
    return batches.slice(start).map(toEvent);
  }

  /**
   * A routine purge is checked seconds later, when workers may have drained the queue. It would then look like a purge
   * of everything. So purges that are no larger than the last routine ones are compared with the size at that check.
   */
  #sizeBeforePurges(remaining: number): number {
    const routine = this.#routine;
    const isRoutine =
      routine !== undefined &&
      this.#batches.includes(routine.last) &&
      this.#batches.every(({ messages }) => messages <= routine.messages);
    return Math.max(remaining, isRoutine ? routine.remaining : 0) + this.messages;
  }
}

function toEvent({ first: { subjects: _ofFirst, ...first }, messages, subjects }: Batch): AuditEvent {
  return { ...first, messages, ...(subjects && { subjects }) };
}

function isSameLoop(earlier: Batch | undefined, later: Batch | undefined): boolean {
  if (!earlier || !later) return false;
  return later.startedAt - earlier.endedAt <= loopGapMs && isDeepStrictEqual(earlier.first.client, later.first.client);
}
