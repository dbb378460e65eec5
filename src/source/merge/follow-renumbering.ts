import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import { headerFields } from "../../formats/header-block.ts";
import { Kernels } from "../../formats/kernels/kernels.ts";
import { type Message, MessageBatches, messagesOf } from "../../formats/message-batches.ts";
import { sourceHeaderOf, withSourceSequence } from "../../formats/source-header.ts";
import type { BackupSource } from "../backup-source.ts";
import { firstSince, type History } from "./history.ts";
import { moveMessages } from "./move-messages.ts";
import { isMoved, type Renumbering } from "./renumbering.ts";

/**
 * A mirror's history with the sequences that this run gives its origin's messages. It serves only where `followOrigin`
 * cannot compare the two. It moves the end of the history, and removes nothing. Throws what the source throws.
 */
export async function renumberedMirror(history: History, { last, since, by }: Renumbering): Promise<History> {
  const { sequences } = history;
  const first = sequences.last <= last ? await firstSince(history, since) : undefined;
  if (!first) return history;
  const runs = [
    { sequences: sequences.upTo(first.sequence - 1), offset: 0 },
    { sequences: sequences.above(first.sequence - 1), offset: by },
  ];
  return moveMessages(history, { runs: runs.filter((run) => run.sequences.count > 0) });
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
