import { isRelightError } from "../../errors.ts";
import type { StreamInfo } from "../api-types.ts";
import type { JetStreamApi } from "../jetstream-api.ts";
import { linkLimit, mayGetMessages, tooLargeForLink } from "../link-limit.ts";
import { averageMessageBytes, withinBudget } from "./answer-budget.ts";
import type { CaptureSink } from "./capture-sink.ts";
import { captureHeaders } from "./capture-stream.ts";
import { chooseMethods, isImported } from "./choose-method.ts";
import { getMessage } from "./read-by-message-get.ts";

export interface MessageQuery {
  readonly seq: number;
  /** Find the first message with this subject from `seq` on. */
  readonly next_by_subj?: string;
}

export interface FoundMessage {
  readonly seq: number;
  /** Undefined if a consumer has read it. */
  readonly subject?: string;
  /** Milliseconds since 1970. */
  readonly timeMs: number;
  /** The header block in Latin-1. The server may have added a field. */
  readonly headers: string;
  /** Undefined if it could be too large for the link. */
  readonly payload?: Uint8Array;
}

/**
 * Asks a stream's leader for one message, and returns undefined if it has none or cannot read it. Where the message
 * could be too large for the link, or the cluster has no meta leader, a consumer reads it without its payload.
 *
 * Throws SNAPSHOT_UNSUPPORTED if the stream allows no consumer then, and what the API and `captureStream` throw.
 */
export async function findMessage(
  api: JetStreamApi,
  info: StreamInfo,
  query: MessageQuery,
): Promise<FoundMessage | undefined> {
  if (!mayGetMessages(api, info)) return findByConsumer(api, info, query);
  try {
    const message = await withinBudget(api, averageMessageBytes(info), () => getMessage(api, info.config.name, query));
    if (!message) return undefined;
    const { seq, subject, time, hdrs = "", data = "" } = message;
    const headers = Buffer.from(hdrs, "base64").toString("latin1");
    return { seq, subject, timeMs: Date.parse(time), headers, payload: Buffer.from(data, "base64") };
  } catch (error) {
    if (isRelightError(error, "API_ERROR")) return undefined;
    if (api.isMetaOutage(error) && allowsConsumer(api, info)) return findByConsumer(api, info, query);
    throw error;
  }
}

const allowsConsumer = (api: JetStreamApi, info: StreamInfo): boolean =>
  chooseMethods(info, api.hostVersion, { imported: isImported(api.prefix), exact: true }).includes("consumer");

async function findByConsumer(
  api: JetStreamApi,
  info: StreamInfo,
  { seq: from, next_by_subj: filter }: MessageQuery,
): Promise<FoundMessage | undefined> {
  if (!allowsConsumer(api, info)) throw tooLargeForLink(info.config.name, linkLimit(api, info), "may be");
  const enough = new Error("the message has arrived");
  let found: FoundMessage | undefined;
  const take: CaptureSink["take"] = (seq, time, _, headers) => {
    found = { seq, timeMs: Number(time / 1_000_000n), headers: Buffer.from(headers).toString("latin1") };
    throw enough;
  };
  const sink = { take, room: () => Promise.resolve() };
  const through = filter === undefined ? from : info.state.last_seq;
  const rest = { ...info, state: { ...info.state, first_seq: from } };
  await captureHeaders(api, rest, { sink, through, filter, inboxPrefix: api.inboxPrefix }).catch((error: unknown) => {
    if (error !== enough) throw error;
  });
  return found;
}
