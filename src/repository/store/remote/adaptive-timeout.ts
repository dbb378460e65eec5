/** A healthy store answers a small request much sooner. */
const leastMs = 1_500;
const mebibyte = 1024 * 1024;
/** To transfer more than this twice would cost a slow link too much. */
const maxBytes = 4 * mebibyte;
/** Until an upload of its size has been answered, the link is taken to carry only this many bytes a second. */
const slowLink = 64 * 1024;

/** Uploads of about the same size take about the same time. */
const sizeClass = (bytes: number): number => Math.ceil(Math.log2(Math.max(1, bytes / slowLink)));

/** Learns how long a store is silent before it answers, so that a slow link is not taken for a lost request. */
export class AdaptiveTimeout {
  /** By size class: the longest recent silence. */
  readonly #usualMs = new Map<number, number>();

  /** The silence after which a request is sent again. Undefined if it has sent or received too much for that. */
  msFor(sentBytes: number, receivedBytes: number): number | undefined {
    const bytes = sentBytes + receivedBytes;
    if (bytes > maxBytes) return undefined;
    const usualMs = this.#usualMs.get(sizeClass(sentBytes));
    if (usualMs === undefined) return leastMs + (1000 * bytes) / slowLink;
    return Math.max(leastMs + (1000 * bytes) / mebibyte, 3 * usualMs);
  }

  /** Call it for each answered request, with its longest silence. */
  learn(sentBytes: number, silentMs: number): void {
    const usualMs = this.#usualMs.get(sizeClass(sentBytes)) ?? 0;
    this.#usualMs.set(sizeClass(sentBytes), Math.max(silentMs, 0.8 * usualMs));
  }
}
