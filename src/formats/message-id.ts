import { RelightError } from "../errors.ts";
import { parseRfc3339 } from "./rfc3339.ts";

/**
 * Identifies a message, or a revision in a bucket. A recreated stream reuses sequences, and several messages can share a
 * millisecond, so only the sequence together with the exact timestamp is unique.
 */
export interface MessageId {
  readonly sequence: number;
  /** Nanoseconds since 1970. Undefined: any message with this sequence. */
  readonly time?: bigint | undefined;
}

export const messageIdExamples = "7 or 7@2026-12-18T03:10:00.123456789Z";

/** `time`: RFC 3339 with nanoseconds. */
export const formatMessageId = (sequence: number, time: string): string => `${sequence}@${time}`;

export function tryParseMessageId(text: string): MessageId | undefined {
  const [, digits, timestamp] = /^([1-9]\d{0,15})(?:@(.+))?$/.exec(text) ?? [];
  const sequence = Number(digits);
  if (!Number.isSafeInteger(sequence)) return undefined;
  if (timestamp === undefined) return { sequence };
  const time = parseRfc3339(timestamp);
  return time === undefined ? undefined : { sequence, time };
}

/** Throws USAGE. */
export function parseMessageId(text: string): MessageId {
  const id = tryParseMessageId(text);
  if (id) return id;
  throw new RelightError("USAGE", `invalid sequence or revision "${text}": expected ${messageIdExamples}`);
}

export const hasMessageId = (message: Required<MessageId>, { sequence, time }: MessageId): boolean =>
  message.sequence === sequence && (time === undefined || message.time === time);
