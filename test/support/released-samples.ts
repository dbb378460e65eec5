import { createHash } from "node:crypto";
import { fileURLToPath } from "node:url";
import type { NatsConnection } from "@nats-io/nats-core";
import { askLeader } from "./ask-leader.ts";
import { readConsumers } from "./read-consumers.ts";

/** The path of something that an earlier version of Relight wrote: see `testdata/released/README.md`. */
export const releasedSample = (name: string): string =>
  fileURLToPath(new URL(`../../testdata/released/${name}`, import.meta.url));

/** What a stream had when a sample was made of it. */
export interface SampleStream {
  readonly lastSequence: number;
  /** Sequence, time, subject, and a hash of the headers and the payload. */
  readonly messages: readonly string[];
  readonly consumers: readonly string[];
}

/** The content of `repository.json`: the streams of each snapshot by their name, oldest snapshot first. */
export type SampleSnapshots = Readonly<Record<string, Readonly<Record<string, SampleStream>>>>;

/** Reads a stream from the server, without Relight's code. */
export async function readSampleStream(nc: NatsConnection, stream: string): Promise<SampleStream> {
  const { info, messages } = await askLeader(nc, stream);
  return {
    lastSequence: info.state.last_seq,
    messages: messages.map(({ seq, time, subject, hdrs = "", data = "" }) => {
      return `${seq} ${time} ${subject} ${createHash("sha256").update(`${hdrs} ${data}`).digest("hex").slice(0, 12)}`;
    }),
    consumers: (await readConsumers(nc, stream)).map(
      ({ name, delivered, ack_floor, num_ack_pending, num_pending }) =>
        `${name}: delivered ${delivered.stream_seq}, acknowledged ${ack_floor.stream_seq}, ` +
        `${num_ack_pending} open, ${num_pending} waiting`,
    ),
  };
}
