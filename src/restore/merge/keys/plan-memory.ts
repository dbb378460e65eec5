import { getHeapStatistics } from "node:v8";
import { RelightError } from "../../../errors.ts";
import { Flag } from "../../../hints/flag.ts";
import { collectGarbage } from "../../../system/files/garbage-nudge.ts";
import { countText } from "../../../text/text.ts";
import type { KeptKeys } from "./bucket-contents.ts";

const mebibyte = 2 ** 20;
/** The rest of the heap is for the safety backup, the writes and the garbage collector. */
const shareOfPlans = 0.6;
/** So few entries take about 3 MiB. */
const checkedEvery = 10_000;
/** Measured: what a plan adds to the entries for each key, and what a key with a long name can take in all. */
const [plannedKeyBytes, wholeKeyBytes] = [250, 1_500];

/**
 * Refuses a bucket whose plan does not fit into V8's heap. The process would otherwise die, and no other stream of the run
 * would come back. It looks at the heap itself, because the plans of other buckets are there too.
 */
export class PlanMemory {
  /** How many keys differ, once that is known. */
  keys: number | undefined;
  readonly #stream: string;
  #entries = 0;

  constructor(stream: string) {
    this.#stream = stream;
  }

  /** Keeps what `kept` keeps, or everything, and throws RESTORE_REFUSED when the heap gets full. */
  watching(kept: KeptKeys | undefined): KeptKeys {
    return {
      keeps: (message, isLater) => {
        if (kept?.keeps(message, isLater) === false) return false;
        if (++this.#entries % checkedEvery === 0) this.requireRoom(0);
        return true;
      },
      get leftOut() {
        return kept?.leftOut ?? 0;
      },
    };
  }

  /** Throws RESTORE_REFUSED unless a plan for so many keys fits. */
  requireRoom(plannedKeys: number): void {
    const oldSpace = oldSpaceBytes();
    const used = (): number => getHeapStatistics().used_heap_size;
    const fits = (): boolean => used() + plannedKeys * plannedKeyBytes <= shareOfPlans * oldSpace;
    if (this.#entries === 0 || fits()) return;
    collectGarbage();
    if (fits()) return;
    const wanted = Math.max(2 * oldSpace, (used() + (this.keys ?? this.#entries) * wholeKeyBytes) / shareOfPlans);
    const mebibytes = 512 * Math.ceil(wanted / (512 * mebibyte));
    const what = this.keys === undefined ? "the objects" : `the ${countText(this.keys, "key")} that differ`;
    throw new RelightError(
      "RESTORE_REFUSED",
      `"${this.#stream}": this process lacks the memory for a plan of ${what}`,
      {
        context: { stream: this.#stream },
        hint:
          `Run the command again where it may use ${mebibytes} MiB, with NODE_OPTIONS=--max-old-space-size=${mebibytes}. ` +
          `A restore with ${Flag.ifExists} replace needs little memory, but drops what was written since the backup.`,
      },
    );
  }
}

/** The part of the heap that lasting objects can have. V8 tells only a limit that includes the space for new ones. */
function oldSpaceBytes(): number {
  const flags = [process.env.NODE_OPTIONS, ...process.execArgv].join(" ");
  const given = [...flags.matchAll(/--max[-_]old[-_]space[-_]size=([1-9]\d*)/g)].at(-1)?.[1];
  return given ? Number(given) * mebibyte : 0.9 * getHeapStatistics().heap_size_limit;
}
