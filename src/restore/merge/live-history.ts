import { archivedConsumers } from "../../archive/captured-state.ts";
import type { ReadOptions } from "../../archive/read/message-source.ts";
import { listedState, seeStream } from "../../backup/reader/live-messages.ts";
import { endingAt, readFromSequence } from "../../backup/reader/read-messages.ts";
import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import { consumerFacts, factsOfState } from "../../formats/directory/archive-facts.ts";
import { MessageFilter } from "../../formats/edit/message-filter.ts";
import type { StreamEnd } from "../../formats/edit/stream-editor.ts";
import { MessageBatches, messagesOf } from "../../formats/message-batches.ts";
import { parseRfc3339 } from "../../formats/rfc3339.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { withStartFloors } from "../../jetstream/ack-floor.ts";
import type { ConsumerInfo, StreamConfig, StreamInfo } from "../../jetstream/api-types.ts";
import type { Session } from "../../jetstream/session.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import { type History, openHistory } from "../../source/merge/history.ts";
import { searchedStream } from "../../source/merge/merge-histories.ts";
import { currentDate } from "../../system/context.ts";
import { reportedConsumers } from "../swap/leader-info.ts";

export interface LiveHistory extends History {
  readonly info: StreamInfo;
  /** The consumers as the server reports them. */
  readonly reported: readonly ConsumerInfo[];
}

/** How much is read before the reader gets its turn. */
const partBytes = 8 * 1024 * 1024;
/**
 * A live stream up to its last message of this moment. Messages that it removes meanwhile are left out when it is read.
 * Throws STREAM_OFFLINE if a consumer does not answer, and what reading a stream throws.
 */
export async function liveHistory(session: Session, seen: StreamInfo, signal?: AbortSignal): Promise<LiveHistory> {
  const { name } = seen.config;
  // Consumers first: one that moves on meanwhile must not seem to be ahead of the stream.
  const reported = await reportedConsumers(session, seen);
  const now = (): string => currentDate().toISOString();
  const listed = await listedState(session, await seeStream(session, name, now), now);
  const info = listed?.info ?? (await session.api.streamInfo(name));
  const { state, config, created } = info;
  const consumers = archivedConsumers(reported, state.last_seq);
  const description = {
    config,
    created,
    storedBytes: state.bytes,
    warnings: [],
    inexact: [],
    facts: factsOfState({ ...state }, consumers.map(consumerFacts)),
    live: listed?.live,
  };
  const source: BackupSource = {
    stream: name,
    location: `the live stream ${name}`,
    describe: async () => description,
    consumers: async () => consumers,
    read: (take, options) => readLive(session, info, take, options),
    close: async () => {},
  };
  const history = await openHistory(source, signal);
  const withFloors = await withStartFloors(reported, searchedStream(history, signal));
  return { ...history, consumers: archivedConsumers(withFloors, state.last_seq), info, reported };
}

/** A stream that does not exist. */
export function noHistory(config: StreamConfig): History {
  const sequences = new SequenceRanges();
  const description = {
    config,
    created: undefined,
    facts: factsOfState({}),
    storedBytes: 0,
    warnings: [],
    inexact: [],
  };
  const source: BackupSource = {
    stream: config.name,
    location: config.name,
    describe: async () => description,
    consumers: async () => [],
    async *read() {
      yield;
      return { lastSequence: 0, lastTime: 0n };
    },
    close: async () => {},
  };
  return { source, description, sequences, lastSequence: 0, consumers: [] };
}

/** Reads one message first, because most readers look for one. */
async function* readLive(
  session: Session,
  info: StreamInfo,
  take: (batch: EntryBatch) => void,
  { select = {}, signal, kernels, onRead }: ReadOptions,
): AsyncGenerator<void, StreamEnd> {
  const { state } = info;
  const filter = new MessageFilter(select);
  const takeSelected = (batch: EntryBatch): void => {
    const count = filter.keep(batch);
    if (count > 0) take({ ...batch, count });
  };
  const copies = kernels && new MessageBatches(kernels, takeSelected);
  const messages = (batch: EntryBatch): void => {
    if (!copies) takeSelected(batch);
    else for (const message of messagesOf(batch)) copies.add(message);
  };
  const last = Math.min(state.last_seq, select.lastSequence ?? state.last_seq);
  const bytesEach = state.bytes / Math.max(1, state.last_seq - state.first_seq + 1);
  const sink = { messages, room: async () => {} };
  let from = Math.max(state.first_seq, select.firstSequence ?? 1);
  let size = 1;
  while (from <= last) {
    const to = Math.min(last, from + size - 1);
    await readFromSequence(session, endingAt(info, to), from, { sink, signal });
    copies?.flush();
    onRead?.(Math.round((to - state.first_seq + 1) * bytesEach));
    yield;
    from = to + 1;
    size = Math.max(1, Math.min(size * 64, Math.floor(partBytes / bytesEach)));
  }
  return { lastSequence: state.last_seq, lastTime: parseRfc3339(state.last_ts) ?? 0n };
}
