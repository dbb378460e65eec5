import { createHash } from "node:crypto";
import type { ConsumerInfo, StreamInfo } from "../jetstream/api-types.ts";
import { captureStream } from "../jetstream/capture/capture-stream.ts";
import type { JetStreamApi } from "../jetstream/jetstream-api.ts";

/** The content of a stream: every message and consumer. */
export interface StreamContent {
  readonly name: string;
  readonly info: StreamInfo;
  /** By sequence. */
  readonly messages: ReadonlyMap<number, ContentMessage>;
  readonly consumers: readonly ConsumerInfo[];
  /** Consumers that do not answer. */
  readonly silentConsumers: readonly string[];
}

export interface ContentMessage {
  /** Nanoseconds since 1970. */
  readonly time: bigint;
  /** Covers the subject, headers and payload. */
  readonly hash: string;
}

/** Reads a whole stream. Throws what reading throws, such as STREAM_NOT_FOUND and SNAPSHOT_STALLED. */
export async function readContent(api: JetStreamApi, name: string, signal: AbortSignal): Promise<StreamContent> {
  const info = await api.streamInfo(name);
  const { consumers, missing } = await api.consumers(name);
  const messages = new Map<number, ContentMessage>();
  const sink = {
    take: (sequence: number, time: bigint, ...parts: readonly Uint8Array[]): void => {
      messages.set(sequence, { time, hash: hashOf(parts) });
    },
    room: (): Promise<void> => Promise.resolve(),
  };
  await captureStream(api, info, { sink, signal });
  return { name, info, messages, consumers, silentConsumers: missing };
}

function hashOf(parts: readonly Uint8Array[]): string {
  const hash = createHash("sha256");
  // Includes the lengths, so that the parts cannot be confused.
  for (const part of parts) hash.update(`${part.byteLength}:`).update(part);
  return hash.digest("base64");
}
