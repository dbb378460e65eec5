import { setTimeout as sleep } from "node:timers/promises";
import type { NatsConnection } from "@nats-io/nats-core";
import { JsApiError, jsRequest } from "../js-request.ts";

type Config = Readonly<Record<string, unknown>>;

/** "stream not found" and "consumer not found". */
const notFound: readonly number[] = [10059, 10014];

/** Creates a stream and its consumers whenever they are missing, as NACK does. Returns the function that stops it. */
export function startController(
  nc: NatsConnection,
  { stream, consumers }: { readonly stream: Config; readonly consumers: readonly Config[] },
  everyMs: number,
): () => Promise<void> {
  const ask = (subject: string, body?: object): Promise<unknown> => jsRequest(nc, subject, body, { timeout: 2_000 });
  const ensure = async (kind: string, name: string, body: object): Promise<void> => {
    try {
      await ask(`${kind}.INFO.${name}`);
    } catch (error) {
      const isMissing = error instanceof JsApiError && notFound.includes(error.errCode);
      // It tries again in its next turn.
      if (isMissing) await ask(`${kind}.CREATE.${name}`, body).catch(() => {});
    }
  };
  let isStopped = false;
  const running = (async () => {
    for (; !isStopped; await sleep(everyMs)) {
      await ensure("STREAM", String(stream.name), stream);
      for (const config of consumers)
        await ensure("CONSUMER", `${stream.name}.${config.durable_name}`, { stream_name: stream.name, config });
    }
  })();
  return async () => {
    isStopped = true;
    await running;
  };
}
