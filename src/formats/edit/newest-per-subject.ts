import type { EntryBatch } from "../archive/archive-sink.ts";
import type { DropReason } from "../directory/manifest.ts";
import { headerFields, isKeyMarker } from "../header-block.ts";
import { SubjectTable } from "../subjects/subject-table.ts";
import { moveRow } from "./move-row.ts";

export interface NewestOptions {
  /** How many messages of each subject to keep, at least 1. */
  readonly count: number;
  /** Drop keys whose newest message marks them as deleted. Only with `count` 1. */
  readonly dropRemovedKeys?: boolean;
}

/**
 * Keeps the newest messages of each subject. The first pass counts the messages that the other filters keep ({@link
 * count}); the second drops those with enough newer ones. Needs the bytes of each subject and about 40 more.
 */
export class NewestPerSubject {
  readonly #options: NewestOptions;
  readonly #subjects = new SubjectTable();
  /** Number of messages of each subject. */
  #total = new Float64Array(1024);
  /** How many of them the second pass has seen. */
  #passed = new Float64Array(1024);
  /** 1 if the newest message marks the key as deleted. */
  #gone = new Uint8Array(1024);
  #dropped = 0;

  constructor(options: NewestOptions) {
    if (!(Number.isSafeInteger(options.count) && options.count >= 1))
      throw new RangeError("at least one message per subject must be kept");
    this.#options = options;
  }

  /** The messages that the second pass dropped. */
  get dropped(): Partial<Record<DropReason, number>> {
    return this.#dropped === 0
      ? {}
      : { [this.#options.dropRemovedKeys ? "key-removed" : "per-subject"]: this.#dropped };
  }

  /** The first pass. */
  count({ kernels, rows, count }: EntryBatch): void {
    const { offset, nameLength, headerLength } = rows;
    const { bytes } = kernels;
    for (let row = 0; row < count; row++) {
      const at = offset[row] as number;
      const length = nameLength[row] as number;
      const number = this.#subjects.number(bytes, at, length);
      if (number >= this.#total.length) this.#grow();
      this.#total[number] = (this.#total[number] as number) + 1;
      if (!this.#options.dropRemovedKeys) continue;
      const headers = bytes.subarray(at + length, at + length + (headerLength[row] as number));
      this.#gone[number] = headers.length > 0 && isKeyMarker(headerFields(headers)) ? 1 : 0;
    }
  }

  /** The second pass: moves the kept rows to the front and returns their number. */
  keep({ kernels, rows, count }: EntryBatch): number {
    const { offset, nameLength } = rows;
    const { bytes } = kernels;
    let kept = 0;
    for (let row = 0; row < count; row++) {
      const number = this.#subjects.number(bytes, offset[row] as number, nameLength[row] as number);
      const passed = (this.#passed[number] as number) + 1;
      this.#passed[number] = passed;
      if (this.#gone[number] === 1 || passed + this.#options.count <= (this.#total[number] as number)) continue;
      moveRow(rows, row, kept++);
    }
    this.#dropped += count - kept;
    return kept;
  }

  #grow(): void {
    const size = this.#total.length * 2;
    const total = new Float64Array(size);
    const passed = new Float64Array(size);
    const gone = new Uint8Array(size);
    total.set(this.#total);
    gone.set(this.#gone);
    [this.#total, this.#passed, this.#gone] = [total, passed, gone];
  }
}
