import { setFlagsFromString } from "node:v8";

/**
 * V8 doubles its space for new objects during a burst of work, up to 128 MB, and keeps it. This stops that for the
 * whole process, so only commands may call it.
 */
export function keepHeapSmall(): void {
  setFlagsFromString("--semi-space-growth-factor=1");
}

/** V8 lets garbage grow to four times what is in use. That is too much beside the plans of thousands of streams. */
export function collectSooner(): void {
  setFlagsFromString("--heap-growing-percent=40");
}
