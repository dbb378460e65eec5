import { type HeaderField, headerFields } from "../../formats/header-block.ts";
import type { Context } from "../../system/context.ts";
import type { StreamInfo } from "../api-types.ts";
import type { JetStreamApi } from "../jetstream-api.ts";
import type { CaptureSink } from "./capture-sink.ts";
import { captureHeaders, captureStream } from "./capture-stream.ts";
import { chooseMethods, isImported } from "./choose-method.ts";

/** A message without its payload. Its subject is valid during the call only. */
export interface MessageOutline {
  readonly sequence: number;
  /** Milliseconds since 1970. */
  readonly timeMs: number;
  readonly subject: Uint8Array;
  readonly fields: readonly HeaderField[];
}

export interface OutlineRange extends Context {
  readonly from: number;
  readonly through: number;
}

/**
 * Reads a range of a stream in ascending order. The server leaves out the payloads where the stream allows a consumer.
 * Throws what `captureStream` throws.
 */
export async function readOutlines(
  api: JetStreamApi,
  info: StreamInfo,
  { from, through, signal, clock }: OutlineRange,
  take: (message: MessageOutline) => void,
): Promise<void> {
  const sink: CaptureSink = {
    take: (sequence, time, subject, headers) =>
      take({ sequence, timeMs: Number(time / 1_000_000n), subject, fields: headerFields(headers) }),
    room: () => Promise.resolve(),
  };
  const part = { ...info, state: { ...info.state, first_seq: from, last_seq: through } };
  const options = { sink, signal, clock, inboxPrefix: api.inboxPrefix };
  const methods = chooseMethods(info, api.hostVersion, { imported: isImported(api.prefix), exact: true });
  if (methods.includes("consumer")) await captureHeaders(api, part, { ...options, through });
  else await captureStream(api, part, options);
}
