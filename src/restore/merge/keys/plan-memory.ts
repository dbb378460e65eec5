import { totalmem } from "node:os";
import { getHeapStatistics } from "node:v8";
import { RelightError } from "../../../errors.ts";
import { collectGarbage } from "../../../system/files/garbage-nudge.ts";
import { countText } from "../../../text/text.ts";
import type { KeptKeys } from "./bucket-contents.ts";

const mebibyte = 2 ** 20;
/** The part of the heap that is reserved for the safety backup, the writes and the garbage collector. */
const reserveOf = (oldSpace: number): number => Math.max(0.4 * oldSpace, 48 * mebibyte);
/** The heap is looked at after about so many bytes of entries. */
const checkedEveryBytes = 2 * mebibyte;
/** The approximate heap size of an entry, without its name. */
const entryBytes = 300;
/** How much of a payload is assumed to stay in memory, as an object's metadata. */
const descriptionBytes = 8 * 1024;
/** Measured: the heap that planning adds for each key. */
const plannedKeyBytes = 310;
/** Measured: the total for a key with a long name. It sizes the heap that the error suggests. */
const wholeKeyBytes = 1_560;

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

  /** Wraps a filter so that reading throws RESTORE_REFUSED when the heap fills up. Without one, all keys are kept. */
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

  /** Throws RESTORE_REFUSED unless the heap has space to plan this many keys. Zero checks only the current usage. */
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
    // A lazy stack trace keeps the entries alive, and the run keeps its errors. Turning it into a string frees them.
    error.stack = String(error.stack);
    throw error;
  }
}

/** The size of V8's old space. V8 reports only a limit that includes the young generation, so flags take precedence. */
function oldSpaceBytes(): number {
  const flags = [process.env.NODE_OPTIONS, ...process.execArgv].join(" ");
  const flagValue = (flag: RegExp): number => Number([...flags.replaceAll("_", "-").matchAll(flag)].at(-1)?.[1] ?? 0);
  const memory = Math.min(totalmem(), process.constrainedMemory() || Number.POSITIVE_INFINITY);
  return (
    (flagValue(/--max-old-space-size-percentage[= ]([\d.]+)/g) / 100) * memory ||
    flagValue(/--max-old-space-size=(\d+)/g) * mebibyte ||
    0.9 * getHeapStatistics().heap_size_limit
  );
}
