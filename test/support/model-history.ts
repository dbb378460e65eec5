// Histories of a stream in memory, for tests of merges and comparisons.
import type { EntryBatch } from "../../src/formats/archive/archive-sink.ts";
import { factsOfSequences, isoTime } from "../../src/formats/directory/archive-facts.ts";
import { redelivered } from "../../src/formats/filestore/consumer-state.ts";
import { PendingColumns } from "../../src/formats/filestore/pending-columns.ts";
import { headerBlock } from "../../src/formats/header-block.ts";
import { Kernels } from "../../src/formats/kernels/kernels.ts";
import { MessageBatches, messagesOf } from "../../src/formats/message-batches.ts";
import { SequenceRanges } from "../../src/formats/sequence-ranges.ts";
import type { BackupSource } from "../../src/source/backup-source.ts";
import type { History } from "../../src/source/merge/history.ts";
import { originalHeaders } from "../../src/source/original-headers.ts";
import { drain } from "../../src/source/read-edited.ts";

export interface Modelled {
  readonly sequence: number;
  /** Also its payload. */
  readonly id: number;
  /** Default: `id`. */
  readonly time?: number | undefined;
  /** It is an appended copy, stored at this time. */
  readonly appendedAt?: number | undefined;
}

export interface Moment {
  readonly created: number;
  readonly messages: readonly Modelled[];
  readonly last: number;
  /** The consumer has acknowledged up to this sequence. */
  readonly floor: number;
  /** But not this one. */
  readonly pending?: number | undefined;
  /** Its delivery count. Default: `floor`. */
  readonly deliveries?: number | undefined;
  /** Its settings. Without them, it has a filter. */
  readonly config?: object | undefined;
}

export function historyOf(moment: Moment): History {
  const { created, messages, last, floor, pending, deliveries = floor, config = { filter_subject: "s.0" } } = moment;
  const at = { consumer: deliveries, stream: floor };
  const ackFloor = pending ? { consumer: pending - 1, stream: pending - 1 } : at;
  const waiting = new PendingColumns(pending ? 1 : 0);
  if (pending) waiting.add(pending, pending, 0n);
  const state = { delivered: at, ackFloor, pending: waiting.build(), redelivered: redelivered([]) };
  const consumers = [{ name: "C", config: { durable_name: "C", ack_policy: "explicit", ...config }, state }];
  const sequences = SequenceRanges.from(messages.map(({ sequence }) => [sequence, sequence]));
  const facts = factsOfSequences(sequences, { last_seq: last }, []);
  const description = {
    config: { name: "S" },
    created: new Date(created).toISOString(),
    facts,
    storedBytes: 0,
    warnings: [],
    inexact: [],
  };
  const source: BackupSource = {
    stream: "S",
    location: "model",
    close: async () => {},
    describe: async () => description,
    consumers: async () => consumers,
    async *read(take, { kernels = Kernels.create() }) {
      const batches = new MessageBatches(kernels, take);
      for (const { sequence, id, time = id, appendedAt } of messages) {
        const original = { name: originalHeaders.time, value: isoTime(BigInt(time)) };
        batches.add({
          sequence,
          time: BigInt(appendedAt ?? time),
          subject: `s.${id % 2}`,
          headers: headerBlock(appendedAt ? [original] : []),
          payload: Buffer.from(`${id}`),
        });
        if (id % 3 > 0) continue;
        batches.flush();
        yield;
      }
      batches.flush();
      return { lastSequence: last, lastTime: 0n };
    },
  };
  return { source, description, sequences, lastSequence: last, consumers };
}

export async function messagesIn({ source }: History): Promise<Modelled[]> {
  const found: Modelled[] = [];
  const take = (batch: EntryBatch): void => {
    for (const { sequence, payload } of messagesOf(batch)) found.push({ sequence, id: Number(Buffer.from(payload)) });
  };
  await drain(source.read(take, {}));
  return found;
}

/** "3:13 4:14" has the ids 13 and 14 at the sequences 3 and 4. */
export function parseHistory(created: number, outline: string, last?: number): History {
  const messages = (outline.match(/\S+/g) ?? []).map((pair) => {
    const [sequence = 0, id = 0] = pair.split(":").map(Number);
    return { sequence, id };
  });
  return historyOf({ created, messages, last: last ?? messages.at(-1)?.sequence ?? 0, floor: 0 });
}

export const outlineOf = async (history: History): Promise<string> =>
  (await messagesIn(history)).map(({ sequence, id }) => `${sequence}:${id}`).join(" ");
