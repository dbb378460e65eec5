import { headerFields, headerValues } from "../formats/header-block.ts";
import { parseRfc3339 } from "../formats/rfc3339.ts";

/** What an appended message was before. Servers before 2.11 would find "Nats-Msg-Id" inside a longer name. */
export const originalHeaders = {
  sequence: "Relight-Original-Sequence",
  time: "Relight-Original-Time",
  id: "Relight-Original-Id",
} as const;

const timeField = Buffer.from(`\r\n${originalHeaders.time}:`);

/** When the message was first stored, if it is an appended copy; nanoseconds since 1970. Pure. */
export function parseOriginalTime(headers: Uint8Array): bigint | undefined {
  // This runs for every message with headers, and few of them are copies.
  if (!Buffer.from(headers.buffer, headers.byteOffset, headers.length).includes(timeField)) return undefined;
  return parseRfc3339(headerValues(headerFields(headers), originalHeaders.time)[0] ?? "");
}
