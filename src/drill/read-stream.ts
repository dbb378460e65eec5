import { endingAt, readFromSequence } from "../backup/reader/read-messages.ts";
import { isRelightError } from "../errors.ts";
import type { Outline } from "../formats/compare-outlines.ts";
import type { ConsumerInfo, StreamInfo } from "../jetstream/api-types.ts";
import type { Session } from "../jetstream/session.ts";
import type { StreamComparison } from "../maintenance/overview/restore-drill-report.ts";
import type { Context } from "../system/context.ts";
import { messageOutliner, type Outliner } from "./outliner.ts";

/** What a server has of a stream. */
export interface StreamContent {
  readonly name: string;
  readonly info: StreamInfo;
  readonly outline: Outline;
  readonly consumers: readonly ConsumerInfo[];
  /** Consumers that do not answer. */
  readonly silentConsumers: readonly string[];
}

/** Reads a whole stream, or up to a sequence. Throws what reading throws, such as STREAM_NOT_FOUND and SNAPSHOT_STALLED. */
export async function readStreamContent(
  { signal }: Context,
  session: Session,
  name: string,
  { messages, finish }: Outliner = messageOutliner(),
  upTo = Number.POSITIVE_INFINITY,
): Promise<StreamContent> {
  const info = await session.api.streamInfo(name);
  const { consumers, missing } = await session.api.consumers(name);
  await readFromSequence(session, endingAt(info, upTo), 0, { sink: { messages, room: async () => {} }, signal });
  return { name, info, outline: finish(), consumers, silentConsumers: missing };
}

export const notCompared = (stream: string, why: string): StreamComparison => {
  return { stream, messages: 0, consumers: 0, differences: [why], notes: [] };
};

/** A stream that cannot be read is a result of a drill, and not an error. Throws CANCELLED again. */
export function unreadable(stream: string, error: unknown): StreamComparison {
  if (!isRelightError(error) || error.code === "CANCELLED") throw error;
  return notCompared(stream, `failed to read the stream: ${error.message}`);
}
