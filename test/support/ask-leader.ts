import type { NatsConnection } from "@nats-io/nats-core";
import { JsApiError, jsRequest } from "./js-request.ts";
import type { StreamFacts } from "./stream-info.ts";

/** A message as the server's API gives it. `hdrs` and `data` are base64. */
export interface LeaderMessage {
  readonly seq: number;
  readonly subject: string;
  readonly time: string;
  readonly hdrs?: string;
  readonly data?: string;
}

/** What the leader of a stream says that it has. */
export interface LeaderContents {
  readonly info: StreamFacts;
  /** In ascending order. */
  readonly messages: readonly LeaderMessage[];
}

const noMessage = 10037;
const inFlight = 128;

/**
 * Asks the leader of a stream for every message. Unlike `readStream`, it shares no code with backups, so it cannot
 * repeat their mistakes. It does not notice changes during the read.
 */
export async function askLeader(nc: NatsConnection, stream: string, timeout?: number): Promise<LeaderContents> {
  const options = timeout === undefined ? {} : { timeout };
  const info = await jsRequest<StreamFacts & { readonly state: { readonly deleted?: readonly number[] } }>(
    nc,
    `STREAM.INFO.${stream}`,
    { deleted_details: true },
    options,
  );
  const { first_seq: first, last_seq: last, deleted } = info.state;
  const gone = new Set(deleted);
  const wanted: number[] = [];
  for (let seq = Math.max(first, 1); seq <= last; seq++) if (!gone.has(seq)) wanted.push(seq);
  const get = async (seq: number): Promise<readonly LeaderMessage[]> => {
    try {
      return [(await jsRequest<{ message: LeaderMessage }>(nc, `STREAM.MSG.GET.${stream}`, { seq }, options)).message];
    } catch (error) {
      if (error instanceof JsApiError && error.errCode === noMessage) return [];
      throw error;
    }
  };
  const messages: LeaderMessage[] = [];
  for (let at = 0; at < wanted.length; at += inFlight) {
    messages.push(...(await Promise.all(wanted.slice(at, at + inFlight).map(get))).flat());
  }
  return { info, messages };
}
