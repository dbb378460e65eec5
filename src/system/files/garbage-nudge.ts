import { getHeapStatistics } from "node:v8";
import { runInNewContext } from "node:vm";
import { setV8Flag } from "../v8-flags.ts";

type Collect = (options: { readonly type: "minor" | "major" }) => void;

let collect: Collect | undefined;

const minorEvery = 4 * 1024 * 1024;
/** Buffers that outlived two minor collections wait for a major one. */
const majorEvery = 4;

/**
 * Keeps memory flat while gigabytes pass through. Messages are buffers outside of V8's heap. V8 collects them only
 * after some 64 MB have piled up several times, and frees them in the background when a core is free. On a busy
 * two-core machine with 0.5 GB of 64 KB messages the peak was 151 MB with minor and major collections that sweep in the
 * foreground, and 163 MB with only a major one every 16 MiB. A collection takes a few milliseconds, since the heap is
 * small.
 */
export class GarbageNudge {
  readonly #minorEvery: number;
  #bytes = 0;
  #collections = 0;

  /** `everyBytes`: bytes between two collections. A higher value saves CPU time and costs memory. Default 4 MiB. */
  constructor({ everyBytes = minorEvery }: { readonly everyBytes?: number } = {}) {
    this.#minorEvery = everyBytes;
  }

  /** Reports that buffers of this many bytes were used up. */
  used(bytes: number): void {
    this.#bytes += bytes;
    if (this.#bytes < this.#minorEvery) return;
    this.#bytes = 0;
    collect ??= loadCollector();
    collect({ type: this.#collections++ % majorEvery === 0 ? "major" : "minor" });
  }
}

/** Below this size, a forced collection costs more CPU time than the memory is worth. */
const largeHeapBytes = 64 * 1024 * 1024;

/**
 * Bounds the heap during a job with thousands of streams, where V8 would let it grow to several times its live size.
 * Returns a function to call once per stream. A small heap is left to V8.
 */
export function collectEvery(streams: number): () => void {
  const nudge = new GarbageNudge({ everyBytes: streams });
  return () => nudge.used(getHeapStatistics().used_heap_size > largeHeapBytes ? 1 : 0);
}

/** Frees all garbage now, so that the heap's size says what is in use. */
export function collectGarbage(): void {
  collect ??= loadCollector();
  collect({ type: "major" });
}

/** Node exposes the collector only in contexts that are created after the flag was set. */
function loadCollector(): Collect {
  try {
    setV8Flag("exposedCollector");
    setV8Flag("foregroundSweeping");
    const found: unknown = runInNewContext("typeof gc === 'function' ? gc : undefined");
    if (typeof found === "function") return found as Collect;
  } catch {
    // Other runtimes have no such flag and manage their memory alone.
  }
  return () => {};
}
