import type { MessageSource } from "../archive/read/message-source.ts";
import type { SequenceRanges } from "../formats/sequence-ranges.ts";
import { keyOf } from "../repository/latest-entries.ts";
import type { Repository } from "../repository/repository.ts";
import type { StreamState } from "./choose-state.ts";
import { momentWarnings } from "./moment-warnings.ts";
import { StreamReader } from "./stream-reader.ts";

export interface StreamSource extends MessageSource {
  /** How the messages may differ from those that the stream had at that moment. */
  readonly warnings: readonly string[];
}

/** Presents a stream at one moment to code that also reads archives. Throws the repository's read errors. */
export async function streamSource(repository: Repository, state: StreamState): Promise<StreamSource> {
  const reader = await StreamReader.open(repository, state);
  return { ...sourceOf(reader), warnings: momentWarnings(state, reader) };
}

/** The messages of a reader, or only those with some sequences. */
export const sourceOf = (reader: StreamReader, only?: SequenceRanges): MessageSource => ({
  name: keyOf(reader.record),
  config: reader.record.config,
  isPart: only !== undefined,
  read: (take, options) => reader.read(take, { ...options, only }),
});
