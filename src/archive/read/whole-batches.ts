import type { MessageSelection } from "../../formats/edit/message-filter.ts";
import { batchPlaceOf } from "../../formats/header-block.ts";
import { type ArchivedMessage, copiedMessages, type MessageSource } from "./message-source.ts";

type Read = MessageSource["read"];

export interface WholeBatches {
  readonly select: MessageSelection | undefined;
  /** Says what is left out in addition. */
  readonly note?: string;
}

/**
 * Moves the end of a selection before an atomic batch that it would cut in two: no reader of the stream ever saw half
 * of one. A selection that also begins inside that batch stays as it is. Throws what reading throws.
 */
export async function withWholeBatches(
  { config, read }: Pick<MessageSource, "config" | "read">,
  select: MessageSelection | undefined,
  signal?: AbortSignal,
): Promise<WholeBatches> {
  if (select === undefined || config?.allow_atomic !== true) return { select };
  const { firstSequence = 0, lastSequence, before } = select;
  const beyond = [
    lastSequence === undefined ? undefined : await firstOf(read, { firstSequence: lastSequence + 1 }, signal),
    before === undefined ? undefined : await firstOf(read, { after: before }, signal),
  ];
  const [next] = beyond.flatMap((one) => one ?? []).sort((a, b) => a.sequence - b.sequence);
  const start = next && (await startOfBatch(read, next, signal));
  if (!start || start.sequence < firstSequence || start.sequence > (lastSequence ?? start.sequence)) return { select };
  return {
    select: { ...select, lastSequence: start.sequence - 1 },
    note: `messages from sequence ${start.sequence} onward are omitted to avoid splitting an atomic batch`,
  };
}

/** The first sequence of the atomic batch that goes on after `last`, if there is one. Throws what reading throws. */
export async function batchCutAfter(read: Read, last: number): Promise<number | undefined> {
  const next = await firstOf(read, { firstSequence: last + 1 });
  return next && (await startOfBatch(read, next))?.sequence;
}

/**
 * The first earlier message of the same batch. Servers store a batch under consecutive sequences, each message with
 * the batch's id and its position. The commit is no help, as it may have been deleted since.
 */
async function startOfBatch(
  read: Read,
  { sequence, headers }: ArchivedMessage,
  signal?: AbortSignal,
): Promise<ArchivedMessage | undefined> {
  const { id, position } = batchPlaceOf(headers);
  if (id === undefined || position <= 1) return undefined;
  const earlier = { firstSequence: Math.max(1, sequence - position + 1), lastSequence: sequence - 1 };
  return await firstOf(read, { ...earlier, headers: [{ name: "Nats-Batch-Id", value: id }] }, signal);
}

async function firstOf(
  read: Read,
  select: MessageSelection,
  signal?: AbortSignal,
): Promise<ArchivedMessage | undefined> {
  for await (const [first] of copiedMessages(read, { select, signal })) if (first) return first;
  return undefined;
}
