import type { StreamConfig } from "../api-types.ts";

/** Whether a stream is a mirror or has sources. Pure. */
export const isCopy = ({ mirror, sources }: StreamConfig): boolean => Boolean(mirror || sources?.length);
