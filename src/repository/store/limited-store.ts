import { type Clock, systemClock } from "../../system/clock.ts";
import { changedStore } from "./guarded-store.ts";
import { type Pace, putBrief, type Store } from "./store.ts";

/** In bytes per second. */
export interface StoreLimits {
  readonly upload?: number | undefined;
  readonly download?: number | undefined;
}

/** Timers fire late. A transfer may catch up on this much lost time. */
const caughtUpMs = 100;

/** Wraps a store and limits its upload and download rates. All requests share the limits. */
export function limitedStore(store: Store, { upload, download }: StoreLimits, clock = systemClock): Store {
  if (upload === undefined && download === undefined) return store;
  const [up, down] = [upload, download].map((limit) => limit && paceOf(limit, clock)) as [Pace?, Pace?];
  return changedStore(store, {
    get: (name, range) => store.get(name, range, down),
    put: (name, bytes) => store.put(name, bytes, up),
    putBrief: (name, bytes) => putBrief(store, name, bytes),
  });
}

function paceOf(bytesPerSecond: number, clock: Clock): Pace {
  /** The time at which all admitted bytes have been transferred. */
  let free = Number.NEGATIVE_INFINITY;
  return async (bytes) => {
    const now = clock.monotonic();
    const begin = Math.max(free, now - caughtUpMs);
    free = begin + (1000 * bytes) / bytesPerSecond;
    if (begin > now) await clock.sleep(begin - now);
  };
}
