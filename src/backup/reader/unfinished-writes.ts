import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import { batchPlaceOf, headerFields, type PlaceInBatch } from "../../formats/header-block.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { ObjectVersions } from "./object-versions.ts";

const outsideBatch: PlaceInBatch = { position: 1, isOpen: false };

/** Watches a reading for writes that it may have caught halfway: atomic batches, objects and overwritten keys. */
export class UnfinishedWrites {
  readonly #hasBatches: boolean;
  /** Undefined if the stream is not an object store. */
  readonly objects: ObjectVersions | undefined;
  /** The last message that arrived. */
  last: PlaceInBatch & { readonly sequence: number } = { sequence: 0, ...outsideBatch };
  /** The subjects that arrived since this was set. */
  subjects: Set<string> | undefined;

  constructor(config: StreamConfig) {
    this.#hasBatches = config.allow_atomic === true;
    this.objects = ObjectVersions.of(config);
  }

  messages(batch: EntryBatch): void {
    const { kernels, rows, count } = batch;
    if (count === 0) return;
    this.objects?.messages(batch);
    for (let row = 0; this.subjects && row < count; row++) {
      this.subjects.add(Buffer.from(kernels.bytes.buffer, rows.offset[row], rows.nameLength[row]).toString());
    }
    const place = this.#hasBatches ? placeInBatch(batch, count - 1) : outsideBatch;
    this.last = { sequence: rows.sequence[count - 1] as number, ...place };
  }
}

export function placeInBatch({ kernels, rows }: EntryBatch, row: number): PlaceInBatch {
  const at = (rows.offset[row] as number) + (rows.nameLength[row] as number);
  return batchPlaceOf(headerFields(kernels.bytes.subarray(at, at + (rows.headerLength[row] as number))));
}
