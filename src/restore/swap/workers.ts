import type { Msg, Subscription } from "@nats-io/nats-core";
import { ignoring, isRelightError } from "../../errors.ts";
import { gotNoAnswer, hasErrCode } from "../../jetstream/api-error.ts";
import { ApiErrorCode } from "../../jetstream/api-error-codes.ts";
import type { ConsumerConfig, ConsumerInfo } from "../../jetstream/api-types.ts";
import { held, isHeld, withoutHold } from "../../jetstream/held-consumer.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { isAtLeast } from "../../jetstream/server-version.ts";
import { timings } from "../../jetstream/timings.ts";
import { type Context, clockOf, type EventContext, uncancelled } from "../../system/context.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { type Patience, retry, until } from "../../system/until.ts";
import { consumerNames } from "../plan/consumer-names.ts";
import type { StreamRestoreEvent } from "../plan/restore-plan.ts";
import { consumersInUse, isReader, pullSubject } from "../plan/workers-in-use.ts";

const atOnce = 16;
/** A client that fetches takes a new reply subject for each pull, and tries again at once when one is refused. */
const mostPulls = 2_000;
/** A hold that takes longer than this is announced. */
const quickly: Patience = { withinMs: 1_000, everyMs: 50 };

const isListening = ({ num_waiting, push_bound }: ConsumerInfo): boolean => num_waiting > 0 || push_bound === true;

/** Gives held consumers their own settings back. Returns a note for each that the server refuses. Throws TIMEOUT. */
export async function releaseConsumers(
  context: Context,
  api: JetStreamApi,
  consumers: readonly ConsumerInfo[],
): Promise<string[]> {
  const notes: string[] = [];
  const release = (one: ConsumerInfo): Promise<void> =>
    retry(context, timings.election, () => update(api, one, withoutHold(one.config)), gotNoAnswer).catch(
      (error: unknown) => {
        if (!isRelightError(error, "API_ERROR", "PERMISSION_DENIED")) throw error;
        notes.push(
          `consumer "${one.name}" refuses pulls until it gets the max_expires of its description: ${error.message}`,
        );
      },
    );
  await inParallel(
    consumers.filter(({ config }) => isHeld(config)),
    atOnce,
    release,
  );
  return notes;
}

async function update(api: JetStreamApi, { stream_name, name }: ConsumerInfo, config: ConsumerConfig): Promise<void> {
  const action = isAtLeast(api.serverVersion, 2, 10) ? "update" : undefined;
  await api.request(`CONSUMER.CREATE.${stream_name}.${name}`, { stream_name, config, action });
}

/**
 * Keeps the clients of a stream's consumers alive through its swap. It holds the consumers until no pull waits, keeps the
 * pulls that the server refuses meanwhile, and sends those again at the end.
 */
export class Workers implements Disposable {
  readonly #context: EventContext<StreamRestoreEvent>;
  readonly #api: JetStreamApi;
  readonly #stream: string;
  /** The last pull of each client, by its reply subject. */
  readonly #pulls = new Map<string, { readonly pull: Msg; readonly at: number }>();
  /** The consumers that had a client. */
  readonly #used = new Set<string>();
  #subscription: Subscription | undefined;
  #mayBeHeld = false;
  #notes: readonly string[] = [];
  /** The deliveries of each consumer when it was released. */
  #released = new Map<string, number>();

  constructor(context: EventContext<StreamRestoreEvent>, api: JetStreamApi, stream: string) {
    this.#context = context;
    this.#api = api;
    this.#stream = stream;
  }

  /** An earlier run, or a backup that was made during one, may have left consumers held. */
  expectHeld(): void {
    this.#mayBeHeld = true;
  }

  /**
   * Call it before the stream is blocked, because a pull can wait for long. A consumer that cannot be held is passed over.
   * Returns whether it had to do anything. Throws CANCELLED.
   */
  async hold(context: Context, patience: Patience): Promise<boolean> {
    const api = this.#api;
    const all = await this.#list();
    for (const { name } of all.filter((one) => isReader(one) && isListening(one))) this.#used.add(name);
    const inUse = consumersInUse(all, clockOf(this.#context).now());
    if (inUse.length === 0) return false;
    this.#mayBeHeld = true;
    await this.#listen();
    let waiting: ConsumerInfo[] = [];
    await inParallel(inUse, atOnce, async (one) => {
      if (!(await update(api, one, held(one.config)).then(() => true, ignoring()))) return;
      const now = await this.#ask(one.name);
      if (now?.num_waiting === 0) return;
      waiting.push(one);
      // A leader that steps down ends its pulls with an answer that no client takes as final.
      if (now?.cluster?.replicas?.length)
        await api.request(`CONSUMER.LEADER.STEPDOWN.${this.#stream}.${one.name}`).catch(ignoring());
    });
    const haveEnded = async (): Promise<boolean> => {
      const now = await Promise.all(waiting.map(({ name }) => this.#ask(name)));
      // A controller may have ended the hold, and then the pulls never end.
      waiting = waiting.filter((_, at) => now[at] === undefined || (now[at].num_waiting > 0 && isHeld(now[at].config)));
      return waiting.length === 0;
    };
    if ((await until(context, quickly, haveEnded)) || patience.withinMs === 0) return true;
    const text = `waiting up to ${patience.withinMs / 1000} s for the pulls of ${consumerNames(waiting)} to end`;
    this.#context.onEvent?.({ kind: "notice", stream: this.#stream, text });
    await until(context, patience, haveEnded);
    return true;
  }

  /** Call it before the stream is opened, so that no kill leaves an open stream with held consumers. Throws what the API throws. */
  async release(): Promise<void> {
    if (!this.#mayBeHeld) return;
    const context = uncancelled(this.#context);
    const ask = (): ReturnType<JetStreamApi["consumers"]> => this.#api.consumers(this.#stream);
    const { consumers } = await until(context, timings.election, ask, ({ missing }) => missing.length === 0);
    this.#released = new Map(consumers.map(({ name, delivered }) => [name, delivered.consumer_seq]));
    this.#notes = await releaseConsumers(context, this.#api, consumers);
    this[Symbol.dispose]();
    const now = clockOf(context).monotonic();
    for (const [reply, { pull, at }] of this.#pulls) {
      // A client that hears nothing pulls again by then.
      if (now - at < timings.pullsEnd.withinMs) this.#api.connection.publish(pull.subject, pull.data, { reply });
    }
    this.#pulls.clear();
  }

  /** Looks at the open stream. Returns notes on the consumers that are still held, or whose clients have not returned. Never throws. */
  async findGone(): Promise<string[]> {
    const gone = new Set(this.#used);
    const areBack = async (): Promise<boolean> => {
      for (const one of gone.size > 0 ? await this.#list() : []) {
        const before = this.#released.get(one.name) ?? Number.POSITIVE_INFINITY;
        if (isListening(one) || one.delivered.consumer_seq > before) gone.delete(one.name);
      }
      return gone.size === 0;
    };
    if (await until(uncancelled(this.#context), timings.clientsReturn, areBack)) return [...this.#notes];
    const names = consumerNames([...gone].sort().map((name) => ({ name })));
    return [
      ...this.#notes,
      `the clients of ${names} have not returned; restart those that take no messages within a minute`,
    ];
  }

  [Symbol.dispose](): void {
    if (!this.#api.connection.isClosed()) this.#subscription?.unsubscribe();
    this.#subscription = undefined;
  }

  /** Without the permission, clients return at their next missed heartbeat. */
  async #listen(): Promise<void> {
    const { connection } = this.#api;
    this.#subscription ??= connection.subscribe(pullSubject(this.#stream), {
      callback: (error, pull) => {
        // One that does not wait has had its answer.
        if (error || !pull.reply || /"no_wait":\s*true/.test(pull.string())) return;
        this.#pulls.set(pull.reply, { pull, at: clockOf(this.#context).monotonic() });
        const [oldest = ""] = this.#pulls.keys();
        if (this.#pulls.size > mostPulls) this.#pulls.delete(oldest);
      },
    });
    await connection.flush().catch(() => {});
  }

  async #list(): Promise<readonly ConsumerInfo[]> {
    return (await this.#api.consumers(this.#stream).catch(ignoring()))?.consumers ?? [];
  }

  /** Undefined if it does not answer. One that is gone has no pulls. */
  #ask(name: string): Promise<Pick<ConsumerInfo, "num_waiting" | "config" | "cluster"> | undefined> {
    const asked = this.#api.request<ConsumerInfo>(`CONSUMER.INFO.${this.#stream}.${name}`, undefined, {
      timeoutMs: 1_000,
    });
    const isGone = hasErrCode(ApiErrorCode.consumerNotFound, ApiErrorCode.streamNotFound);
    return asked.catch((error: unknown) => (isGone(error) ? { num_waiting: 0, config: {} } : undefined));
  }
}
