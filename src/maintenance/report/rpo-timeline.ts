// Decides, for every instant of a period, whether one stream was within its RPO. Pure. Times are in ms since 1970.
//
// Invariant: "met" needs a recorded backup that is young enough, and "missed" needs proof that no other one existed.
// Everything else is "unknown".
import { type FollowedSpan, followedRecordMs, RunState } from "../../repository/daily/daily-record.ts";
import { followedBelowMs } from "../../repository/reports/targets.ts";
import { hourMs } from "../../time/duration.ts";
import type { Interval, JudgedInterval, Verdict } from "./period-report.ts";

/** What a sweep needs to know about a run. */
export interface SweptRun {
  readonly started: number;
  readonly finished: number;
  /** The run before it is recorded too, so no backup is unknown in between. */
  readonly isChained: boolean;
}

/** From `since` on. `rpoMs` is undefined while the stream is excluded. */
export interface DatedRpo {
  readonly since: number;
  readonly rpoMs: number | undefined;
}

const never = Number.NEGATIVE_INFINITY;

/** Feed it the stream's runs in order, and then call `end`. */
export class RpoTimeline {
  readonly #period: Interval;
  /** Newest first, so that the next one is popped. */
  readonly #rpoChanges: DatedRpo[];
  readonly #spans: FollowedSpan[];
  readonly #intervals: { from: number; until: number; verdict: Verdict }[] = [];
  #rpoMs: number | undefined;
  /** Everything up to here is judged. */
  #time = never;
  #state: RunState | undefined;
  /** The newest recovery point that is known. */
  #point = never;
  /** An unrecorded recovery point may be as new as this. */
  #possiblePoint = never;
  /** The same for the follower. Undefined before the first span. */
  #possibleFollowedPoint: number | undefined;

  /** `rpos` and `spans`: oldest first. The first RPO also applies before its `since`. */
  constructor(period: Interval, rpos: readonly DatedRpo[], spans: readonly FollowedSpan[]) {
    this.#period = period;
    this.#rpoMs = rpos[0]?.rpoMs;
    this.#rpoChanges = rpos.slice(1).reverse();
    this.#spans = spans.toReversed();
  }

  addRun({ started, finished, isChained }: SweptRun, state: RunState): void {
    const exists = state !== RunState.absent;
    const existed = this.#state !== undefined && this.#state !== RunState.absent;
    // If the stream was created or deleted since the last run, it had data at risk for an unknown part of that interval.
    if (!isChained || !exists || !existed) this.#possiblePoint = Math.max(this.#possiblePoint, finished);
    if (existed || this.#state === undefined) this.#judgeUntil(finished);
    else this.#skipUntil(finished, exists);
    this.#state = state;
    if (state !== RunState.backedUp) return;
    this.#point = Math.max(this.#point, started);
    this.#possiblePoint = never;
  }

  /**
   * Call it after a run that has backed the stream up, if all runs up to `last` have too, and none of them came more than
   * `maxAgeMs` after the start of the one before. Returns false if they must be added one by one. A month has millions.
   */
  skipTo(last: SweptRun, maxAgeMs: number): boolean {
    const rpoMs = this.#rpoMs ?? Number.POSITIVE_INFINITY;
    const isWithinRpo = maxAgeMs <= rpoMs || last.finished <= this.#point + rpoMs;
    if (!isWithinRpo || last.finished >= this.#nextRpoAt) return false;
    // As with a span, the last point stands for all of them.
    this.#point = Math.max(this.#point, last.started);
    return true;
  }

  /** `knownUntil`: no backup is unrecorded between the last run and this time. */
  end(knownUntil: number): readonly JudgedInterval[] {
    if (this.#state === RunState.absent) return this.#intervals;
    if (this.#state !== undefined) this.#judgeUntil(Math.min(knownUntil, this.#period.until));
    this.#possiblePoint = Number.POSITIVE_INFINITY;
    this.#judgeUntil(this.#period.until);
    return this.#intervals;
  }

  get #nextRpoAt(): number {
    return this.#rpoChanges.at(-1)?.since ?? Number.POSITIVE_INFINITY;
  }

  /** The stream did not exist at the last run. If it does now, it was created at some time since. */
  #skipUntil(time: number, exists: boolean): void {
    const from = this.#time;
    while (this.#nextRpoAt < time) this.#rpoMs = this.#rpoChanges.pop()?.rpoMs;
    this.#time = Math.max(from, time);
    if (!exists || this.#rpoMs === undefined) return;
    // A follower backs up a new stream at once, however long ago its last snapshot was.
    const graceMs = this.#rpoMs < followedBelowMs ? hourMs : this.#rpoMs;
    this.#add(from + graceMs, time, "unknown");
  }

  #judgeUntil(end: number): void {
    while (this.#time < end) {
      const span = this.#spans.at(-1);
      if (this.#nextRpoAt <= this.#time) this.#rpoMs = this.#rpoChanges.pop()?.rpoMs;
      else if (span && span.from <= this.#time) this.#takeSpan(this.#spans.pop() as FollowedSpan);
      else this.#judge(Math.min(end, this.#nextRpoAt, span?.from ?? end));
    }
  }

  #takeSpan({ until, maxLagMs, isClosed }: FollowedSpan): void {
    // A span is a chain of recovery points, so its end stands for all of them.
    if (maxLagMs <= (this.#rpoMs ?? 0)) this.#point = Math.max(this.#point, until);
    // A killed follower has not stored its last minutes.
    this.#possibleFollowedPoint = isClosed ? until : until + followedRecordMs;
  }

  #judge(until: number): void {
    const from = this.#time;
    const rpoMs = this.#rpoMs;
    this.#time = until;
    if (rpoMs === undefined) return;
    // Without any span, a follower of an earlier release may have been at work.
    const ofFollower = this.#possibleFollowedPoint ?? (rpoMs < followedBelowMs ? until : never);
    const possible = Math.max(this.#possiblePoint, ofFollower);
    const lateAt = Math.min(Math.max(from, this.#point + rpoMs), until);
    const provenLateAt = Math.min(Math.max(lateAt, possible + rpoMs), until);
    this.#add(from, lateAt, "met");
    this.#add(lateAt, provenLateAt, "unknown");
    this.#add(provenLateAt, until, "missed");
  }

  #add(start: number, end: number, verdict: Verdict): void {
    const from = Math.max(start, this.#period.from);
    const until = Math.min(end, this.#period.until);
    if (from >= until) return;
    const last = this.#intervals.at(-1);
    if (last?.verdict === verdict && last.until === from) last.until = until;
    else this.#intervals.push({ from, until, verdict });
  }
}
