import { randomBytes } from "node:crypto";
import { createInbox, type NatsConnection } from "@nats-io/nats-core";

/** Text that compresses to about half, like JSON. */
const text = Buffer.from(randomBytes(4 * 1024 * 1024).toString("hex"));
const size = 500;
const mostUnacknowledged = 4_000;

/** Publishes messages of 0.5 KB to the subject "S" at a rate, or as fast as they are acknowledged. */
export class Load implements Disposable {
  /** For each message, when it was sent and when it was acknowledged, in ms since 1970. */
  readonly sent: number[] = [];
  readonly acknowledged: number[] = [];
  readonly #timer: NodeJS.Timeout;

  constructor(nc: NatsConnection, perSecond: number) {
    const now = (): number => performance.timeOrigin + performance.now();
    const [began, reply] = [now(), createInbox()];
    nc.subscribe(reply, { callback: () => void this.acknowledged.push(now()) });
    this.#timer = setInterval(() => {
      const due = Math.min(((now() - began) * perSecond) / 1_000, this.acknowledged.length + mostUnacknowledged);
      while (this.sent.length < due) {
        const at = (this.sent.length * size) % (text.length - size);
        nc.publish("S", text.subarray(at, at + size), { reply });
        this.sent.push(now());
      }
    }, 2);
  }

  get perSecond(): number {
    return Math.round((1_000 * this.acknowledged.length) / ((this.acknowledged.at(-1) ?? 0) - (this.sent[0] ?? 0)));
  }

  /** `share`: 0.5 for the median. */
  latencyMs(share: number): number {
    const all = Float64Array.from(this.acknowledged, (at, index) => at - (this.sent[index] as number)).sort();
    return all[Math.floor(share * (all.length - 1))] ?? Number.NaN;
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
  }
}
