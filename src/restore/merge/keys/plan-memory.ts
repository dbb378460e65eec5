import { getHeapStatistics } from "node:v8";
import { RelightError } from "../../../errors.ts";
import { Flag } from "../../../hints/flag.ts";
import { countText, formatBytes } from "../../../text/text.ts";
import type { ComparedKeys } from "./key-comparison.ts";

/** Measured with short names: what a plan and its writes keep for each key, and for each live entry beside that. */
const [keyBytes, liveEntryBytes] = [700, 300];
/** The rest of the heap is for the program and the garbage collector. */
const shareOfPlan = 0.8;

/**
 * Throws RESTORE_REFUSED if the plan for these keys cannot fit into V8's heap. The process would otherwise die, and no
 * other stream of the run would come back.
 */
export function requirePlanMemory(stream: string, { all, live }: ComparedKeys["differing"]): void {
  const needed = all * keyBytes + live * liveEntryBytes;
  if (needed <= shareOfPlan * oldSpaceOf(getHeapStatistics().heap_size_limit)) return;
  const mebibytes = 512 * Math.ceil((2 * needed) / 2 ** 29);
  throw new RelightError(
    "RESTORE_REFUSED",
    `${countText(all, "key")} of "${stream}" differ from the backup; planning their writes takes about ${formatBytes(needed)}, which this process lacks`,
    {
      context: { stream },
      hint:
        `Run it where ${formatBytes(mebibytes * 2 ** 20)} of memory are free, with NODE_OPTIONS=--max-old-space-size=${mebibytes}. ` +
        `Or write a part at a time with ${Flag.key}. A restore with ${Flag.ifExists} replace needs little memory, but drops what was written since the backup.`,
    },
  );
}

/** The limit includes the space for new objects, which is up to 192 MiB and which nothing stays in. */
const oldSpaceOf = (limit: number): number => Math.max(limit / 2, limit - 192 * 2 ** 20);
