import { logExtent } from "../repository/log/log-names.ts";
import type { Repository } from "../repository/repository.ts";
import { hourMs } from "../time/duration.ts";
import type { JobContext } from "./job-context.ts";

/** A listing takes one request per 1,000 objects. */
const intervalMs = hourMs;

type MeterContext = Pick<JobContext, "repository" | "view" | "clock" | "signal">;

/** Keeps `view.storedBytes` up to date, so that a scrape needs no request to the store. */
export class SizeMeter {
  readonly #context: MeterContext;
  /** By `clock.monotonic()`. */
  #dueAt = Number.NEGATIVE_INFINITY;
  #isMeasuring = false;

  constructor(context: MeterContext) {
    this.#context = context;
  }

  /** Makes the next `refresh` measure again. */
  invalidate(): void {
    this.#dueAt = Number.NEGATIVE_INFINITY;
  }

  /** Measures the size if that is due. Never rejects: the jobs report a failing store. */
  async refresh(): Promise<void> {
    const { view, clock } = this.#context;
    // A measurement before the first backup would show 0 for a whole interval.
    const hasBackups = view.facts.streams.length > 0;
    if (!hasBackups || this.#isMeasuring || clock.monotonic() < this.#dueAt) return;
    this.#dueAt = clock.monotonic() + intervalMs;
    this.#isMeasuring = true;
    await this.#measure().catch(() => {});
    this.#isMeasuring = false;
  }

  async #measure(): Promise<void> {
    const { repository, view, signal } = this.#context;
    const bytes = await measureStoredBytes(repository);
    if (!signal.aborted) view.storedBytes = bytes;
  }
}

/** The size of the packs and the log. Throws the store's errors. */
export async function measureStoredBytes(repository: Repository): Promise<number> {
  const packBytes = (await repository.packs()).reduce((sum, { bytes }) => sum + bytes, 0);
  const log = await logExtent(repository.store);
  return packBytes + (log?.bytes ?? 0);
}
