import type { MessageSource } from "../archive/read/message-source.ts";
import type { EntryBatch } from "../formats/archive/archive-sink.ts";
import { MessageFilter, type MessageSelection } from "../formats/edit/message-filter.ts";
import type { SequenceRanges } from "../formats/sequence-ranges.ts";

/** What this needs of a `StreamReader`. */
interface Reader {
  read(take: (batch: EntryBatch) => void, range: MessageSelection, only?: SequenceRanges): AsyncGenerator<unknown>;
}

/** Reads any selection of a reader's messages, or of those with some sequences. */
export const selectedFrom = (reader: Reader, only?: SequenceRanges): MessageSource["read"] =>
  async function* (take, { select = {}, signal }) {
    const range = only ? { firstSequence: only.first, lastSequence: only.last } : select;
    const filter = new MessageFilter(select);
    const takeSelected = (batch: EntryBatch): void => {
      const count = filter.keep(batch);
      if (count > 0) take({ ...batch, count });
    };
    for await (const _segment of reader.read(takeSelected, range, only)) {
      signal?.throwIfAborted();
      yield;
    }
  };
