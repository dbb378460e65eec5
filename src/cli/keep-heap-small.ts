import { getHeapSpaceStatistics } from "node:v8";
import { systemClock } from "../system/clock.ts";
import { setV8Flag } from "../system/v8-flags.ts";

/**
 * V8 doubles its space for new objects during a burst of work, up to 128 MB, and keeps it. This stops that for the
 * whole process, so only commands may call it.
 */
export function keepHeapSmall(): void {
  setV8Flag("smallYoungSpace");
}

/** The space takes twice this much memory, because V8 copies between two halves. */
const youngSpaceCapBytes = 8 * 1024 * 1024;

/**
 * Like {@link keepHeapSmall}, but first lets the space grow to a moderate size. V8 has no flag for that at run time.
 * With the initial size, a restore of many small streams wastes CPU time on minor collections.
 */
export function keepHeapModerate(): void {
  const stopPolling = systemClock.every(20, () => {
    const youngSpace = getHeapSpaceStatistics().find(({ space_name }) => space_name === "new_space");
    if (youngSpace && youngSpace.space_size < youngSpaceCapBytes) return;
    stopPolling();
    keepHeapSmall();
  });
}

/** V8 lets garbage grow to four times what is in use. That is too much beside the plans of thousands of streams or keys. */
export function collectSooner(): void {
  setV8Flag("earlyCollection");
}
