import type { NatsConnection } from "@nats-io/nats-core";
import { eventually } from "../eventually.ts";
import { JsApiError, jsRequest } from "../js-request.ts";
import type { Stored } from "./judge.ts";

interface Answer {
  readonly message: { readonly seq: number; readonly subject: string; readonly data?: string };
}

const noMessage = 10037;
const noStream = 10059;
const concurrency = 50;
const request = { timeout: 5_000 };

/** Reads a stream from its leader, message by message. What the server cannot read is left out. */
export async function readStored(nc: NatsConnection, stream: string): Promise<readonly Stored[]> {
  const ask = <Result>(subject: string, body?: object): Promise<Result | undefined> =>
    eventually(
      () =>
        jsRequest<Result>(nc, subject, body, request).catch((error: unknown) => {
          if (error instanceof JsApiError && [noMessage, noStream].includes(error.errCode)) return undefined;
          throw error;
        }),
      500,
    );
  const info = await ask<{ state: { first_seq: number; last_seq: number } }>(`STREAM.INFO.${stream}`);
  const { first_seq: first = 0, last_seq: last = 0 } = info?.state ?? {};
  const stored: Stored[] = [];
  for (let from = Math.max(first, 1); from <= last; from += concurrency) {
    const sequences = Array.from({ length: Math.min(concurrency, last - from + 1) }, (_, at) => from + at);
    const answers = await Promise.all(sequences.map((seq) => ask<Answer>(`STREAM.MSG.GET.${stream}`, { seq })));
    for (const { subject, data = "" } of answers.flatMap((answer) => answer?.message ?? [])) {
      // A payload is its id and a filling. Anything else is damaged, and is not the message that was acknowledged.
      const [, id] = /^(\d+) x+$/.exec(Buffer.from(data, "base64").toString("latin1")) ?? [];
      if (id !== undefined) stored.push({ subject, id: Number(id) });
    }
  }
  return stored;
}
