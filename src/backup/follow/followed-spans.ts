import { dayOf, type FollowedSpan, followedRecordMs } from "../../repository/daily/daily-record.ts";
import { addToDailyRecord } from "../../repository/daily/update-daily-records.ts";
import type { Catalogue } from "../../repository/snapshots/catalogue.ts";
import { splitKey } from "../../repository/snapshots/latest-entries.ts";
import type { ConfirmedStream } from "./follower-options.ts";

/** A flapping stream must not rewrite the daily record every second. */
const minPauseMs = 60_000;

/**
 * Keeps the evidence that followed streams were current, because the log expires within days and shows nothing of quiet
 * streams. All times are in ms, by the store's clock.
 */
export class FollowedSpans {
  readonly #catalogue: Catalogue;
  readonly #toleratedLagMs: (key: string) => number;
  readonly #open = new Map<string, FollowedSpan>();
  /** Ended spans that are not stored yet. */
  #ended: FollowedSpan[] = [];
  #hasNewSpan = false;
  #storedAt = 0;
  #storing: Promise<void> | undefined;

  /** A span ends when its stream lags by more than `toleratedLagMs`. */
  constructor(catalogue: Catalogue, toleratedLagMs: (key: string) => number) {
    this.#catalogue = catalogue;
    this.#toleratedLagMs = toleratedLagMs;
  }

  /** `streams`: all that are followed, as far as they are durable at `now`. It stores the spans in the background. */
  observe(streams: readonly ConfirmedStream[], now: number): void {
    for (const { key, at } of streams) this.#extend(key, Date.parse(at), now);
    for (const [key, span] of this.#open) if (now - span.until > this.#toleratedLagMs(key)) this.#close(key, span);
    const isDue = now - this.#storedAt >= (this.#hasNewSpan ? minPauseMs : followedRecordMs);
    if (!isDue || this.#storing) return;
    this.#storing = this.#store(now).finally(() => {
      this.#storing = undefined;
    });
  }

  /** Stores all spans as ended. Never rejects. */
  async end(streams: readonly ConfirmedStream[], now: number): Promise<void> {
    for (const { key, at } of streams) this.#extend(key, Date.parse(at), now);
    await this.#storing;
    for (const [key, span] of this.#open) this.#close(key, span);
    await this.#store(now);
  }

  #extend(key: string, until: number, now: number): void {
    const span = this.#open.get(key);
    const lagMs = now - (span?.until ?? until);
    if (span && until <= span.until) return;
    if (span && lagMs <= this.#toleratedLagMs(key)) {
      // A day's record must stand on its own.
      const isNewDay = dayOf(until) !== dayOf(span.until);
      if (isNewDay) this.#ended.push(span);
      const start = isNewDay ? { from: span.until, maxLagMs: lagMs } : { maxLagMs: Math.max(span.maxLagMs, lagMs) };
      this.#open.set(key, { ...span, ...start, until });
      return;
    }
    if (span) this.#close(key, span);
    if (now - until > this.#toleratedLagMs(key)) return;
    this.#open.set(key, { ...splitKey(key), from: until, until, maxLagMs: now - until });
    this.#hasNewSpan = true;
  }

  #close(key: string, span: FollowedSpan): void {
    this.#open.delete(key);
    this.#ended.push({ ...span, isClosed: true });
  }

  async #store(now: number): Promise<void> {
    const ended = this.#ended.splice(0);
    const spans = [...ended, ...this.#open.values()];
    if (spans.length === 0) return;
    this.#storedAt = now;
    this.#hasNewSpan = false;
    for (const [day, followed] of Map.groupBy(spans, ({ until }) => dayOf(until))) {
      const isStored = await addToDailyRecord(this.#catalogue, { day, record: { followed } });
      if (!isStored) this.#ended = this.#ended.concat(ended.filter(({ until }) => dayOf(until) === day));
    }
  }
}
