import type { StreamRestoreEvent } from "../plan/restore-plan.ts";

/** How far a whole run is. It counts only the streams that it is to restore. Bytes are those of the backups. */
export interface JobProgress {
  readonly streams: number;
  readonly totalStreams: number;
  readonly bytes: number;
  readonly totalBytes: number;
}

/** Adds up how far the streams of a run are. Streams that it was not given do not count. */
export class JobMeter {
  readonly #left: Map<string, { readonly total: number; sent: number }>;
  readonly #onProgress: ((progress: JobProgress) => void) | undefined;
  readonly #progress;

  /** `sizes`: the bytes of each stream that is to be restored, by a key. */
  constructor(
    sizes: readonly (readonly [string, number])[],
    onProgress: ((progress: JobProgress) => void) | undefined,
  ) {
    this.#left = new Map(sizes.map(([key, total]) => [key, { total, sent: 0 }]));
    this.#onProgress = onProgress;
    const totalBytes = sizes.reduce((sum, [, bytes]) => sum + bytes, 0);
    this.#progress = { streams: 0, totalStreams: sizes.length, bytes: 0, totalBytes };
  }

  see(key: string, event: StreamRestoreEvent): void {
    if (event.kind === "sending") this.#advance(key, event.bytes / Math.max(1, event.totalBytes));
    // The time left grows while a replacement is verified.
    else if (event.kind === "checking") this.#advance(key, 0);
  }

  finish(key: string): void {
    if (this.#left.has(key)) this.#progress.streams++;
    this.#advance(key, 1);
    this.#left.delete(key);
  }

  #advance(key: string, part: number): void {
    const one = this.#left.get(key);
    if (!one) return;
    const sent = Math.max(one.sent, Math.round(one.total * Math.min(1, part)));
    this.#progress.bytes += sent - one.sent;
    one.sent = sent;
    this.#onProgress?.({ ...this.#progress });
  }
}
