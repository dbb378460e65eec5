import type { NatsConnection } from "@nats-io/nats-core";
import type { StreamInfo } from "../../src/jetstream/api-types.ts";
import { captureStream } from "../../src/jetstream/capture/capture-stream.ts";
import type { CaptureMethod } from "../../src/jetstream/capture/choose-method.ts";
import { JetStreamApi } from "../../src/jetstream/jetstream-api.ts";
import { jsRequest } from "./js-request.ts";
import { MessageTable } from "./message-table.ts";
import { type ConsumerFacts, readConsumer, readConsumers } from "./read-consumers.ts";
import type { StreamFacts } from "./stream-info.ts";

/** The content of a stream: configuration, state, every live message and every consumer. */
export interface StreamContents {
  readonly name: string;
  readonly info: StreamFacts;
  readonly messages: MessageTable;
  /** Empty if they were not requested. */
  readonly consumers: readonly ConsumerFacts[];
  /** How the messages were read. Undefined if there are none. */
  readonly method: CaptureMethod | undefined;
}

export interface ReadStreamOptions {
  /** Keep hashes instead of the bytes. Default: true. */
  readonly hashOnly?: boolean;
  /** Also read the consumers. Default: true. */
  readonly consumers?: boolean;
  /** The method for reading messages. Default: the best one that asks the stream's leader. */
  readonly method?: CaptureMethod;
}

const attempts = 3;
const answerMs = 30_000;

/**
 * Reads every live message of a stream, like a backup that reads message by message. Checks the number and the first
 * and last sequence against the server's state before and after. Reads up to three times if the stream changed
 * meanwhile.
 *
 * Throws if the stream does not exist, if no more messages arrive, or if they do not match the server's state.
 */
export async function readStream(
  nc: NatsConnection,
  name: string,
  options: ReadStreamOptions = {},
): Promise<StreamContents> {
  const api = new JetStreamApi(nc, { timeoutMs: answerMs });
  const methods = options.method === undefined ? { exact: true } : { methods: [options.method] };
  let info = await jsRequest<StreamFacts>(nc, `STREAM.INFO.${name}`);
  for (let attempt = 1; ; attempt++) {
    const consumers = options.consumers === false ? [] : await readConsumers(nc, name);
    const messages = new MessageTable({ keepContent: options.hashOnly === false });
    const sink = {
      take: (sequence: number, time: bigint, subject: Uint8Array, headers: Uint8Array, payload: Uint8Array): void =>
        messages.push(sequence, time, Buffer.from(subject).toString(), headers, payload),
      room: (): Promise<void> => Promise.resolve(),
    };
    const captured = await captureStream(api, info as unknown as StreamInfo, { sink, ...methods });
    const after = await jsRequest<StreamFacts>(nc, `STREAM.INFO.${name}`);
    const moved = sameState(info.state, after.state) ? undefined : "the stream changed while it was read";
    const problem = moved ?? doubt(messages, info.state);
    const method = captured.methods.at(-1);
    if (!problem) return { name, info, messages, consumers: await reread(nc, name, consumers), method };
    if (attempt === attempts) throw new Error(`${name}, read by ${method}: ${problem}`);
    info = after;
  }
}

/**
 * A server acknowledges a publish before it adds the message to `num_pending`, so the first read of a consumer can be
 * stale. Reading the messages may leave a consumer behind, so only the earlier ones are read again.
 */
const reread = (nc: NatsConnection, stream: string, consumers: readonly ConsumerFacts[]): Promise<ConsumerFacts[]> =>
  Promise.all(consumers.map((consumer) => readConsumer(nc, stream, consumer.name).catch(() => consumer)));

/** Returns what is wrong with the messages, compared with the stream's state. */
function doubt(messages: MessageTable, state: StreamFacts["state"]): string | undefined {
  if (messages.length !== state.messages) return `${messages.length} of ${state.messages} messages arrived`;
  if (messages.length === 0) return undefined;
  const first = messages.sequenceAt(0);
  const last = messages.sequenceAt(messages.length - 1);
  if (first !== state.first_seq) return `sequence ${first} came first instead of ${state.first_seq}`;
  if (last > state.last_seq) return `sequence ${last} came, above the last, ${state.last_seq}`;
  return undefined;
}

function sameState(a: StreamFacts["state"], b: StreamFacts["state"]): boolean {
  return a.messages === b.messages && a.first_seq === b.first_seq && a.last_seq === b.last_seq && a.bytes === b.bytes;
}
