import { MessageFilter } from "../../formats/edit/message-filter.ts";
import type { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { keyOf } from "../../repository/latest-entries.ts";
import type { Repository } from "../../repository/repository.ts";
import type { MessageSource } from "../archive-read/message-source.ts";
import type { StreamState } from "../repository-restore/choose-state.ts";
import { StreamReader } from "../repository-restore/stream-reader.ts";

/** Presents a stream at one moment to code that also reads archives. Throws the repository's read errors. */
export const streamSource = async (repository: Repository, state: StreamState): Promise<MessageSource> =>
  sourceOf(await StreamReader.open(repository, state));

/** The messages of a reader, or only those with some sequences. */
export function sourceOf(reader: StreamReader, only?: SequenceRanges): MessageSource {
  return {
    name: keyOf(reader.record),
    config: reader.record.config,
    async *read(take, { select = {}, signal }) {
      const range = only ? { firstSequence: only.first, lastSequence: only.last } : select;
      const filter = new MessageFilter(select);
      const selected = reader.read(
        (batch) => {
          const count = filter.keep(batch);
          if (count > 0) take({ ...batch, count });
        },
        range,
        only,
      );
      for await (const _ of selected) {
        signal?.throwIfAborted();
        yield;
      }
    },
  };
}
