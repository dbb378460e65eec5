import { setTimeout as sleep } from "node:timers/promises";
import { createInbox, type NatsConnection } from "@nats-io/nats-core";

const batch = 20;
const expiresMs = 1_000;
const pauseMs = 100;

/**
 * A worker like nats.go's `PullSubscribe` with `Fetch`: one subscription takes the answers to all its pulls, and it pulls
 * again after any error. It never creates its consumer again.
 */
export class Fetcher implements AsyncDisposable {
  readonly got = new Set<string>();
  /** Deliveries beyond what a pull has asked for. Somebody else has sent that pull again. */
  unasked = 0;
  /** A busy machine has kept it from pulling for so long that a consumer may have expired by its own rule. */
  hasStalled = false;
  #isStopped = false;
  readonly #running: Promise<void>;

  constructor(nc: NatsConnection, stream: string, consumer: string) {
    this.#running = this.#run(nc, `$JS.API.CONSUMER.MSG.NEXT.${stream}.${consumer}`);
  }

  async #run(nc: NatsConnection, next: string): Promise<void> {
    const inbox = createInbox();
    let credit = 0;
    let open = 0;
    let status = "";
    const subscription = nc.subscribe(`${inbox}.*`, {
      callback: (_error, message) => {
        if (!message.reply) {
          status = message.subject;
          // A pull that the server has refused, or that nobody has taken, brings nothing.
          if (message.headers?.code === 503 || /MaxRequestExpires/.test(message.headers?.description ?? ""))
            credit -= batch;
          return;
        }
        open--;
        if (--credit < 0) this.unasked++;
        this.got.add(message.string());
        message.respond("+ACK");
      },
    });
    for (let count = 1; !this.#isStopped && !nc.isClosed(); count++) {
      const reply = `${inbox}.${count}`;
      [credit, open] = [credit + batch, batch];
      nc.publish(next, JSON.stringify({ batch, expires: expiresMs * 1e6 }), { reply });
      const until = Date.now() + 2 * expiresMs;
      do await sleep(pauseMs);
      while (open > 0 && status !== reply && Date.now() < until && !this.#isStopped);
      this.hasStalled ||= Date.now() > until + 2 * expiresMs;
    }
    subscription.unsubscribe();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isStopped = true;
    await this.#running;
  }
}
