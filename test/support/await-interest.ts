import { type NatsConnection, RequestError } from "@nats-io/nats-core";
import { waitTimeoutMs } from "./eventually.ts";
import { headerBlock } from "./publish.ts";

/**
 * Waits until messages on these subjects reach a stream. In a cluster, the connected server may not know a new stream's
 * subjects yet. Until then nobody answers, and messages without a reply are lost.
 *
 * Probes with messages that no stream stores, because they expect another stream. Without a cluster, one probe is
 * enough.
 */
export async function awaitInterest(nc: NatsConnection, subjects: readonly string[]): Promise<void> {
  const headers = headerBlock([["Nats-Expected-Stream", "no-such-stream"]]);
  for (const subject of subjects) {
    const plain = subject.replace(/[*>]/g, "probe");
    const until = Date.now() + waitTimeoutMs;
    for (;;) {
      try {
        await nc.request(plain, "", { timeout: 500, headers });
        break;
      } catch (error) {
        // No answer, but the message was received: the stream does not acknowledge.
        if (!(error instanceof RequestError && error.isNoResponders())) break;
        if (Date.now() > until || !nc.info?.cluster) throw new Error(`no stream takes ${subject}`);
        await new Promise((resolve) => setTimeout(resolve, 20));
      }
    }
  }
}
