import { totalmem } from "node:os";
import { getHeapStatistics } from "node:v8";
import { RelightError } from "../../../errors.ts";
import { collectGarbage } from "../../../system/files/garbage-nudge.ts";
import { countText } from "../../../text/text.ts";
import type { KeptKeys } from "./bucket-contents.ts";

const mebibyte = 2 ** 20;
/** Plans leave so much of the heap to the safety backup, the writes and the garbage collector. */
const reserveOf = (oldSpace: number): number => Math.max(0.4 * oldSpace, 48 * mebibyte);
/** The heap is looked at after about so many bytes of entries. */
const checkedEveryBytes = 2 * mebibyte;
/** Roughly what an entry takes beside its name, and how much of a payload may stay as an object's description. */
const entryBytes = 300;
const descriptionBytes = 8 * 1024;
/** Measured: what a plan adds to the entries for each key, and what a key with a long name can take in all. */
const plannedKeyBytes = 250;
const wholeKeyBytes = 1_500;

/**
 * Refuses a bucket whose plan does not fit into V8's heap. The process would otherwise die, and no other stream of the run
 * would come back. It looks at the heap itself, because the plans of other buckets are there too.
 */
export class PlanMemory {
  /** How many keys differ, once that is known. */
  keys: number | undefined;
  readonly #stream: string;
  #entries = 0;
  #uncheckedBytes = 0;

  constructor(stream: string) {
    this.#stream = stream;
  }

  /** Keeps what `kept` keeps, or everything, and throws RESTORE_REFUSED when the heap gets full. */
  watching(kept: KeptKeys | undefined): KeptKeys {
    return {
      keeps: (message, isLater) => {
        if (kept?.keeps(message, isLater) === false) return false;
        this.#entries++;
        this.#uncheckedBytes +=
          entryBytes + message.subject.length + Math.min(message.payload.length, descriptionBytes);
        if (this.#uncheckedBytes >= checkedEveryBytes) this.requireRoom(0);
        return true;
      },
      get leftOut() {
        return kept?.leftOut ?? 0;
      },
    };
  }

  /** Throws RESTORE_REFUSED unless a plan for so many keys fits. */
  requireRoom(plannedKeys: number): void {
    this.#uncheckedBytes = 0;
    const oldSpace = oldSpaceBytes();
    const used = (): number => getHeapStatistics().used_heap_size;
    const fits = (): boolean => used() + plannedKeys * plannedKeyBytes <= oldSpace - reserveOf(oldSpace);
    if (this.#entries === 0 || fits()) return;
    collectGarbage();
    if (fits()) return;
    const wanted = 2 * Math.max(oldSpace, used() + (this.keys ?? this.#entries) * wholeKeyBytes);
    const mebibytes = 512 * Math.ceil(wanted / (512 * mebibyte));
    const what = this.keys === undefined ? "the objects" : countText(this.keys, "changed key");
    const error = new RelightError(
      "RESTORE_REFUSED",
      `not enough memory to plan the restore of ${what} in "${this.#stream}"`,
      {
        context: { stream: this.#stream },
        hint: `Make ${mebibytes} MiB of memory available and retry with NODE_OPTIONS=--max-old-space-size=${mebibytes}`,
      },
    );
    // Until it is text, a stack refers to the entries that were read, and the run keeps its errors.
    error.stack = String(error.stack);
    throw error;
  }
}

/** The part of the heap that lasting objects can have. V8 tells only a limit that includes the space for new ones. */
function oldSpaceBytes(): number {
  const flags = [process.env.NODE_OPTIONS, ...process.execArgv].join(" ");
  const given = (flag: RegExp): number => Number([...flags.replaceAll("_", "-").matchAll(flag)].at(-1)?.[1] ?? 0);
  const memory = Math.min(totalmem(), process.constrainedMemory() || Number.POSITIVE_INFINITY);
  return (
    (given(/--max-old-space-size-percentage[= ]([\d.]+)/g) / 100) * memory ||
    given(/--max-old-space-size=(\d+)/g) * mebibyte ||
    0.9 * getHeapStatistics().heap_size_limit
  );
}
