import { computed, signal } from "@preact/signals";
import { useEffect, useMemo } from "preact/hooks";
import { hasContact } from "./contact.ts";

/** The browser's time, updated each second. Unlike the monotonic clock, it advances while a laptop sleeps. */
export const now = signal(Date.now());
setInterval(() => {
  now.value = Date.now();
}, 1_000);

/** Three refreshes have been missed. */
export const maxAgeMs = 90_000;

interface Source {
  readonly loadedAt: number;
  /** The last refresh failed, or the data is too old for its kind. */
  readonly isOutdated: boolean;
}

/** The self-refreshing documents on the screen. */
const sources = signal<readonly Source[]>([]);

/** When the oldest data on the screen was loaded. Undefined: there is none yet. */
export const updatedAt = computed(() =>
  sources.value.length > 0 ? Math.min(...sources.value.map(({ loadedAt }) => loadedAt)) : undefined,
);

/** Whether the data on the screen may no longer be true. Nothing is shown as OK then. */
export const isStale = computed(
  () =>
    !hasContact.value ||
    sources.value.some(({ loadedAt, isOutdated }) => isOutdated || now.value - loadedAt > maxAgeMs),
);

/** Counts a component's data towards the page's age. `loadedAt` undefined: it has no data. */
export function useFreshness(loadedAt: number | undefined, isOutdated: boolean): void {
  useEffect(() => {
    if (loadedAt === undefined) return;
    const source = { loadedAt, isOutdated };
    sources.value = [...sources.value, source];
    return () => {
      sources.value = sources.value.filter((other) => other !== source);
    };
  }, [loadedAt, isOutdated]);
}

/** Renders the component again when the answer changes, not each second. */
export function useIsOlderThan(time: number | undefined, ageMs: number): boolean {
  return useMemo(() => computed(() => time !== undefined && now.value - time > ageMs), [time, ageMs]).value;
}
