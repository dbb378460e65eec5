import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import { headerFields } from "../../formats/header-block.ts";
import { Kernels } from "../../formats/kernels/kernels.ts";
import { type Message, MessageBatches, messagesOf } from "../../formats/message-batches.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { sourceHeaderOf, withSourceSequence } from "../../formats/source-header.ts";
import type { BackupSource } from "../backup-source.ts";
import { firstSince, type History } from "./history.ts";
import { applyMerge } from "./merge-histories.ts";
import { isMoved, type Renumbering } from "./renumbering.ts";
import { Shifts } from "./shifts.ts";

/** A mirror's history with the sequences that its origin's messages get. Throws what the source throws. */
export async function renumberedMirror(history: History, renumbering: Renumbering): Promise<History> {
  const first = history.sequences.last <= renumbering.last ? await firstSince(history, renumbering.since) : undefined;
  return first ? movedFrom(history, first.sequence, renumbering.by) : history;
}

/** A history whose messages and consumer positions from `fork` on are raised by `by`. Pure. */
export function movedFrom(history: History, fork: number, by: number): History {
  const older = new Shifts();
  const newer = older.with(fork, by);
  const alignment = { relation: "went-back", fork, older, newer, overlapsInTime: false } as const;
  const nothing = {
    returning: new SequenceRanges(),
    removed: [],
    leftOut: [],
    excluded: 0,
    comingBack: new Set<string>(),
  };
  const unacknowledged = new Map(history.consumers.map(({ name }) => [name, new SequenceRanges()]));
  return applyMerge({ ...nothing, older: history, alignment, unacknowledged }, history);
}

/**
 * The history of a stream with sources, whose messages name the sequences that they get in their origins. A server
 * continues after the last one of each source. `origins`: by name. Pure.
 */
export function renumberedSources(history: History, origins: ReadonlyMap<string, Renumbering>): History {
  const renumbered = (message: Message): Message => {
    const header = sourceHeaderOf(headerFields(message.headers));
    const renumbering = header && origins.get(header.origin);
    if (!renumbering || !isMoved(renumbering, header.sequence, message.time)) return message;
    return { ...message, headers: withSourceSequence(message.headers, header.sequence + renumbering.by) };
  };
  const given = history.source;
  const description = { ...history.description, archive: undefined, live: history.sequences };
  const source: BackupSource = {
    stream: given.stream,
    location: given.location,
    describe: async () => description,
    consumers: async () => history.consumers,
    async *read(take, { kernels = Kernels.create(), ...options }) {
      const batches = new MessageBatches(kernels, take);
      const add = (batch: EntryBatch): void => {
        for (const message of messagesOf(batch)) batches.add(renumbered(message));
        batches.flush();
      };
      return yield* given.read(add, options);
    },
    close: () => given.close(),
  };
  return { ...history, source, description };
}
