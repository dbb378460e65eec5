// A server keeps two facts for each pending message: the time from which its `ack_wait` or `backoff` counts, and its
// number of redeliveries. A NAK with a delay moves that time ahead. Together they are the message's timer.

import type { ArchivedConsumer } from "../../formats/archive/archive-report.ts";
import type { ConsumerState } from "../../formats/filestore/consumer-state.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { systemClock } from "../../system/clock.ts";
import { dayMs } from "../../time/duration.ts";
import { Shifts } from "./shifts.ts";

export interface Timer {
  /** Nanoseconds since 1970. Undefined: the message is due at once, or has used up `max_deliver`. */
  readonly time?: bigint | undefined;
  readonly redeliveries: number;
}

/** By merged sequence. */
export type Timers = ReadonlyMap<number, Timer>;

const nsPerMs = 1_000_000n;

/** A delivery time so early that the first wait is over. */
export function overdueTime(config: ArchivedConsumer["config"]): bigint {
  const waitNs = Math.max(
    Number(config.ack_wait ?? 0),
    Array.isArray(config.backoff) ? Number(config.backoff[0] ?? 0) : 0,
  );
  return BigInt(Math.max(0, systemClock.now() - dayMs - Math.ceil(waitNs / 1e6))) * nsPerMs;
}

/**
 * The timers of a consumer's messages whose merged sequences are in `among`. A message that an earlier merge has listed
 * as overdue has none.
 */
export function readTimers(
  consumer: ArchivedConsumer | undefined,
  among: SequenceRanges,
  shifts = new Shifts(),
): Map<number, Timer> {
  const timers = new Map<number, Timer>();
  if (!consumer?.state) return timers;
  const { pending, redelivered } = consumer.state;
  for (const [row, original] of redelivered.stream.entries()) {
    const sequence = shifts.place(original);
    if (among.has(sequence)) timers.set(sequence, { redeliveries: redelivered.count[row] as number });
  }
  const overdue = overdueTime(consumer.config);
  for (const [row, original] of pending.stream.entries()) {
    const sequence = shifts.place(original);
    const time = pending.time[row] as bigint;
    const redeliveries = timers.get(sequence)?.redeliveries ?? 0;
    if (among.has(sequence) && (time > overdue || redeliveries > 0)) timers.set(sequence, { time, redeliveries });
  }
  return timers;
}

/**
 * The timers of restored or replayed messages. One that was merely in progress on its first attempt gets none, because
 * its worker has moved on.
 */
export function readDelays(consumer: ArchivedConsumer | undefined, restored: SequenceRanges, shifts?: Shifts): Timers {
  const timers = readTimers(consumer, restored, shifts);
  const backoff = consumer?.config.backoff;
  if (Array.isArray(backoff) && backoff.length > 0) return timers;
  const now = BigInt(systemClock.now()) * nsPerMs;
  return new Map(timers.entries().filter(([, { time = 0n, redeliveries }]) => time > now || redeliveries > 0));
}

/** The pending messages that have a timer. */
export function timedSequences(timers: Timers): SequenceRanges {
  const timed = new SequenceRanges();
  const sequences = Float64Array.from(timers.keys().filter((sequence) => timers.get(sequence)?.time !== undefined));
  for (const sequence of sequences.sort()) timed.append(sequence);
  return timed;
}

/**
 * Makes a renumbered message due at once if it takes the sequence of one that a worker is processing. That worker's
 * acknowledgement would otherwise remove it while it waits. A time in the future shows that the worker has postponed
 * its message, and will send no acknowledgement.
 */
export function withoutExposedTimers(timers: Timers, { pending }: ConsumerState, shifts: Shifts): Timers {
  if (shifts.last === 0) return timers;
  const now = BigInt(systemClock.now()) * nsPerMs;
  const safeTimers = new Map(timers);
  for (const [row, sequence] of pending.stream.entries()) {
    const exposed = timers.get(sequence);
    const mayBeAcknowledged = shifts.place(sequence) !== sequence && (pending.time[row] as bigint) <= now;
    if (exposed && mayBeAcknowledged) safeTimers.set(sequence, { redeliveries: exposed.redeliveries });
  }
  return safeTimers;
}

/** Whether a state has every pending message of `timers` with its time. */
export function keepsTimers(state: ConsumerState | undefined, timers: Timers): boolean {
  const kept = state?.pending.stream.filter((sequence, row) => timers.get(sequence)?.time === state.pending.time[row]);
  return (kept?.length ?? 0) === timedSequences(timers).count;
}
