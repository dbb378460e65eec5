import { setTimeout as sleep } from "node:timers/promises";
import { createInbox, type Msg, type NatsConnection } from "@nats-io/nats-core";
import type { WorkerPlan } from "./plan-round.ts";

const ackWaitMs = 3_000;
const pullMs = 200;

/** The client of a consumer. It notes what it gets, and lives through the deletion of its consumer. */
export class Worker {
  readonly plan: WorkerPlan;
  readonly config: Readonly<Record<string, unknown>>;
  /** The texts that it has got, and those that it has acknowledged or tried to. */
  readonly got = new Set<string>();
  readonly answered = new Set<string>();
  /** Deliveries of messages whose acknowledgement the server had confirmed in good time, and when it did. */
  readonly repeats: { readonly text: string; readonly confirmed: number }[] = [];
  /** It takes no more messages once it has got so many. */
  wants = 0;
  holds = true;
  readonly #nc: NatsConnection;
  readonly #next: string;
  readonly #inbox = createInbox();
  readonly #confirmed = new Map<string, number>();
  #isStopped = false;
  #running: Promise<void> | undefined;

  constructor(nc: NatsConnection, stream: string, plan: WorkerPlan) {
    this.#nc = nc;
    this.#next = `$JS.API.CONSUMER.MSG.NEXT.${stream}.${plan.name}`;
    this.plan = plan;
    this.config = {
      durable_name: plan.name,
      ack_policy: "explicit",
      ack_wait: ackWaitMs * 1e6,
      max_ack_pending: 200,
      ...(plan.filter && { filter_subject: `${stream}.${plan.filter}` }),
      ...(plan.isPush && { deliver_subject: `deliver.${plan.name}` }),
    };
  }

  start(): void {
    this.#running = this.#run();
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#running;
  }

  get #isHungry(): boolean {
    return this.got.size < this.wants && !this.#isStopped;
  }

  async #run(): Promise<void> {
    const { isPush, name } = this.plan;
    for (; !this.#isStopped; await sleep(20)) {
      if (!this.#isHungry) continue;
      let open = 0;
      let pulledAt = 0;
      const take = (_error: unknown, message: Msg): void => {
        // A message without a reply subject is a status, such as "consumer deleted".
        open = message.reply ? open - 1 : 0;
        if (message.reply && this.#isHungry) void this.#take(message);
      };
      const subscription = this.#nc.subscribe(isPush ? `deliver.${name}` : this.#inbox, { callback: take });
      for (; this.#isHungry; await sleep(20)) {
        if (isPush || (open > 0 && Date.now() < pulledAt + 2 * pullMs)) continue;
        [open, pulledAt] = [Math.min(100, this.wants - this.got.size), Date.now()];
        this.#nc.publish(this.#next, JSON.stringify({ batch: open, expires: pullMs * 1e6 }), { reply: this.#inbox });
      }
      subscription.unsubscribe();
    }
  }

  async #take(message: Msg): Promise<void> {
    const text = message.string();
    const { holdsEvery } = this.plan;
    const confirmed = this.#confirmed.get(text);
    if (confirmed !== undefined) this.repeats.push({ text, confirmed });
    this.#confirmed.delete(text);
    this.got.add(text);
    if (this.holds && holdsEvery > 0 && Number(text.split("-")[1]) % holdsEvery === 0) return;
    this.answered.add(text);
    try {
      // After a later confirmation, the server may have sent the message again for its own reasons.
      await this.#nc.request(message.reply as string, "+ACK", { timeout: ackWaitMs / 2 });
      this.#confirmed.set(text, performance.now());
    } catch {
      // The message comes again.
    }
  }
}
