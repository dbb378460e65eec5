import { setFlagsFromString } from "node:v8";

/**
 * V8 doubles its space for new objects during a burst of work, up to 128 MB, and keeps it. This stops that for the
 * whole process, so only commands may call it.
 */
export function keepHeapSmall(): void {
  setFlagsFromString("--semi-space-growth-factor=1");
}
