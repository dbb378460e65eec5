import { setV8Flag } from "../system/v8-flags.ts";

/**
 * V8 doubles its space for new objects during a burst of work, up to 128 MB, and keeps it. This stops that for the
 * whole process, so only commands may call it.
 */
export function keepHeapSmall(): void {
  setV8Flag("smallYoungSpace");
}

/** V8 lets garbage grow to four times what is in use. That is too much beside the plans of thousands of streams or keys. */
export function collectSooner(): void {
  setV8Flag("earlyCollection");
}
