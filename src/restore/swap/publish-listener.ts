import { headers, type Msg, type Subscription } from "@nats-io/nats-core";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { isAllowed } from "../../jetstream/is-allowed.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import type { Clock } from "../../system/clock.ts";
import { subjectAccessOf } from "../plan/plain-publishes.ts";
import { publishIdentity } from "./missed-publishes.ts";
import { PublishSpool } from "./publish-spool.ts";

/**
 * A client takes the first response to a request. A stream that a controller has recreated meanwhile acknowledges within
 * this time, so its publishers do not get an error for a message that was stored.
 */
const refusalDelayMs = 100;

/**
 * Subscribes to a stream's subjects, and spools what is published.
 *
 * The server answers "no responders" only while nobody subscribes. So this sends that status itself, or publishers that
 * wait for an acknowledgement would wait for their timeout. A `no_ack` stream never answers: its requests are meant for
 * a service, and are spooled like plain publishes.
 */
export class PublishListener implements AsyncDisposable {
  spool = new PublishSpool();
  /** How many of the spooled publishes are plain. */
  plainCount = 0;
  /** Some publishers could not be told that the stream was blocked. */
  hasUnansweredRequests = false;
  readonly #api: JetStreamApi;
  readonly #clock: Clock;
  readonly #config: StreamConfig;
  readonly #subscriptions: readonly Subscription[];
  readonly #connectionId: string;
  #error: unknown;
  #requests: { readonly reply: string; readonly position: number; readonly at: number }[] = [];
  #stopTimer: (() => void) | undefined;

  /** Throws if the connection is closed. */
  constructor(api: JetStreamApi, clock: Clock, config: StreamConfig) {
    this.#api = api;
    this.#clock = clock;
    this.#config = config;
    this.#connectionId = connectionId(api);
    const callback = (error: Error | null, message: Msg): void => {
      if (error) this.#error ??= error;
      else this.#receive(message);
    };
    this.#subscriptions = (config.subjects ?? []).map((subject) => api.connection.subscribe(subject, { callback }));
  }

  /** Why publishes may have gone unheard. Undefined if none did. */
  get interruption(): unknown {
    const hasReconnected = connectionId(this.#api) !== this.#connectionId;
    return this.#error ?? this.spool.failure ?? (hasReconnected ? new Error("the connection was lost") : undefined);
  }

  /** Drops what was heard so far, which the stream has stored. */
  async forget(): Promise<void> {
    await using _spool = this.spool;
    this.spool = new PublishSpool();
    this.plainCount = 0;
    this.#requests = [];
  }

  /** Call it only once the stream has acknowledged all that it accepted. */
  startRefusing(): void {
    this.stopRefusing();
    const overdue = this.#clock.monotonic() - refusalDelayMs;
    this.#refuse(({ at }) => at <= overdue);
    this.#stopTimer = this.#clock.after(refusalDelayMs / 5, () => this.startRefusing(), { inBackground: true });
  }

  stopRefusing(): void {
    this.#stopTimer?.();
  }

  /** Refuses the requests that were heard before this position of the spool. */
  refuseBefore(end: number): void {
    this.#refuse(({ position }) => position < end);
  }

  close(): void {
    this.stopRefusing();
    if (!this.#api.connection.isClosed()) for (const subscription of this.#subscriptions) subscription.unsubscribe();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.close();
    await this.spool[Symbol.asyncDispose]();
  }

  #receive(message: Msg): void {
    const { subject, reply = "" } = message;
    // This is a consumer's delivery, and any answer would acknowledge it.
    if (reply.startsWith("$JS.")) return;
    const block = (message.headers as { encode(): Uint8Array } | undefined)?.encode() ?? new Uint8Array();
    const publish = { subject, headers: block, payload: message.data, isRequest: reply !== "" };
    const isAcknowledged = publish.isRequest && !this.#config.no_ack;
    // The publisher of an atomic batch waits for its commit.
    const isPlain = !isAcknowledged && !message.headers?.has("Nats-Batch-Id");
    if (isAcknowledged) this.#requests.push({ reply, position: this.spool.length, at: this.#clock.monotonic() });
    // The payload is a view of the socket's whole buffer.
    const plain = isPlain ? { ...publish, payload: new Uint8Array(message.data) } : undefined;
    if (this.spool.add({ identity: publishIdentity(this.#config, publish), plain }) && plain) this.plainCount++;
  }

  #refuse(isDue: (request: { readonly position: number; readonly at: number }) => boolean): void {
    const { connection } = this.#api;
    const { publish, responses } = subjectAccessOf(this.#api).permissions ?? {};
    const firstNotDue = this.#requests.findIndex((request) => !isDue(request));
    for (const { reply } of this.#requests.splice(0, firstNotDue < 0 ? Number.POSITIVE_INFINITY : firstNotDue)) {
      if (!responses && !isAllowed(reply, publish)) this.hasUnansweredRequests = true;
      else if (!connection.isClosed()) connection.publish(reply, "", { headers: headers(503, "No Responders") });
    }
  }
}

const connectionId = ({ connection: { info } }: JetStreamApi): string => `${info?.server_id} ${info?.client_id}`;
