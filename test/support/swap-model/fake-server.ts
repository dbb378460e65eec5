import { mock } from "node:test";
import type { NatsConnection } from "@nats-io/nats-core";
import { RelightError } from "../../../src/errors.ts";
import { apiError } from "../../../src/jetstream/api-error.ts";
import { ApiErrorCode } from "../../../src/jetstream/api-error-codes.ts";
import type { AccountInfo, ConsumerInfo, StreamConfig, StreamInfo } from "../../../src/jetstream/api-types.ts";
import { JetStreamApi } from "../../../src/jetstream/jetstream-api.ts";
import type { Session } from "../../../src/jetstream/session.ts";
import { systemClock } from "../../../src/system/clock.ts";
import { InstantClock } from "./instant-clock.ts";

/** A time on the server's clock, which starts at second 1000. */
export const second = (seconds: number): string => new Date(seconds * 1_000).toISOString();

export const serverError = (err_code: number): RelightError => apiError("", { code: 400, err_code });
export const timedOut = (subject = ""): RelightError =>
  new RelightError("TIMEOUT", "timed out", { context: { subject } });
export const permissionError = (): RelightError => new RelightError("PERMISSION_DENIED", "denied");

/** For code that waits on the system clock. `mock.reset()` undoes it. */
export const skipSystemSleeps = (): void => void mock.method(systemClock, "sleep", async () => {});

/** Stream "S", unless `config` has another name. Message n was stored n seconds after the stream was created. */
export const streamInfo = (config: Partial<StreamConfig> = {}, messages = 5, createdAt = 100): StreamInfo => ({
  config: { name: "S", subjects: ["s.>"], storage: "memory", ...config },
  created: second(createdAt),
  state: {
    messages,
    bytes: 0,
    first_seq: Math.min(1, messages),
    first_ts: second(createdAt + 1),
    last_seq: messages,
    last_ts: second(createdAt + messages),
    consumer_count: 0,
  },
});

export const withState = (info: StreamInfo, state: Partial<StreamInfo["state"]>): StreamInfo => ({
  ...info,
  state: { ...info.state, ...state },
});

const limits = { max_memory: -1, max_storage: -1, max_streams: -1, max_consumers: -1 };
export const unlimitedAccount = { memory: 0, storage: 0, streams: 0, consumers: 0, limits } as AccountInfo;

/** Runs before a request. It may throw, change the server, or return a response that replaces the server's. */
type Hook = (body: Record<string, unknown>) => unknown;

const writes = /^(STREAM|CONSUMER)\.(CREATE|UPDATE|DELETE|PURGE|PAUSE)\./;

/** An in-memory server behind the real `JetStreamApi`. It stores the state of streams and consumers, but no messages. */
export class FakeServer {
  readonly clock = Object.assign(new InstantClock(100), { time: 1_000_000 });
  readonly context = { clock: this.clock };
  readonly streams = new Map<string, StreamInfo>();
  /** By "STREAM.consumer". */
  readonly consumers = new Map<string, ConsumerInfo>();
  /** All requests and events in order, without the API prefix. The id of a temporary stream is shown as "ID". */
  readonly log: string[] = [];
  readonly api: JetStreamApi;
  readonly session: Session;
  readonly #hooks: { readonly event: string; readonly hook: Hook; times: number }[] = [];

  constructor({ version = "2.15.0", isCluster = false, account = "APP" } = {}) {
    const connection = {
      info: { version, jetstream: true, server_name: "n1", ...(isCluster && { cluster: "east" }) },
      isClosed: () => false,
      getServer: () => "127.0.0.1:1",
      // Nobody publishes without waiting here.
      subscribe: () => ({ unsubscribe: () => {} }),
      flush: async () => {},
      request: async (fullSubject: string, payload: string) => {
        const subject = fullSubject.replace("$JS.API.", "");
        const body = payload ? JSON.parse(payload) : {};
        const text = JSON.stringify(this.record(subject, body) ?? this.#respond(subject, body));
        return { data: Buffer.from(text), string: () => text };
      },
    };
    this.api = new JetStreamApi(connection as unknown as NatsConnection, { clock: this.clock, account });
    // The responses of this server do not show its version, as those of a real one do.
    this.api.hostVersionIn = () => this.api.serverVersion;
    this.session = { api: this.api, apiOptions: {} } as Session;
  }

  get writes(): string[] {
    return this.log.filter((event) => writes.test(event));
  }

  put(...streams: readonly StreamInfo[]): this {
    for (const info of streams) this.streams.set(info.config.name, info);
    return this;
  }

  putConsumer(stream: string, name: string, fields: object = {}): this {
    const position = { consumer_seq: 0, stream_seq: 0 };
    const idle = { config: {}, num_waiting: 0, num_ack_pending: 0, delivered: position, ack_floor: position };
    const key = `${stream}.${name}`;
    this.consumers.set(key, {
      stream_name: stream,
      name,
      ...idle,
      ...this.consumers.get(key),
      ...fields,
    } as ConsumerInfo);
    return this;
  }

  get(name = "S"): StreamInfo {
    const info = this.streams.get(name);
    if (!info) throw serverError(ApiErrorCode.streamNotFound);
    return info;
  }

  /** Stores one more message in "S", even if the stream is blocked. */
  storeMessage(): void {
    const { messages, last_seq } = this.get().state;
    this.put(withState(this.get(), { messages: messages + 1, last_seq: last_seq + 1 }));
  }

  /** An event that ends with a dot is a prefix. Only the first matching hook that is not used up runs. */
  on(event: string, hook: Hook, times = Number.POSITIVE_INFINITY): this {
    this.#hooks.push({ event, hook, times });
    return this;
  }

  once(event: string, sideEffect: Hook = () => {}): this {
    return this.on(event, (body) => void sideEffect(body), 1);
  }

  fail(event: string, error: Error, times?: number): this {
    const hook = (): never => {
      throw error;
    };
    return this.on(event, hook, times);
  }

  /** Logs a request or another event, and runs its hook. */
  record(subject: string, body: Record<string, unknown> = {}): unknown {
    const name = subject.replace(/_relight_\w{22}$/, "_relight_ID");
    if (this.log.push(name) > 20_000) throw new Error("too many requests");
    const match = this.#hooks.find(
      ({ event, times }) => times > 0 && (event.endsWith(".") ? name.startsWith(event) : name === event),
    );
    if (!match) return undefined;
    match.times--;
    return match.hook(body);
  }

  #respond(subject: string, body: Record<string, unknown>): unknown {
    const [kind, verb = "", stream = "", consumer = ""] = subject.replace("MSG.GET", "GET").split(".");
    if (kind === "INFO") return unlimitedAccount;
    if (kind === "STREAM") return this.#respondForStream(verb, stream, body);
    if (kind === "CONSUMER") return this.#respondForConsumer(verb, stream, consumer, body);
    // Any other request is a publish that expects a wrong last sequence.
    const description = `wrong last sequence: ${this.get().state.last_seq}`;
    return { error: { err_code: ApiErrorCode.wrongLastSequence, description } };
  }

  #respondForStream(verb: string, name: string, body: Record<string, unknown>): unknown {
    const total = this.streams.size;
    switch (verb) {
      case "NAMES":
        return { total, streams: [...this.streams.keys()] };
      case "LIST":
        return { total, streams: [...this.streams.values()] };
      case "CREATE":
        if (this.streams.has(name)) throw serverError(ApiErrorCode.streamNameInUse);
        return this.put(streamInfo(body, 0, this.clock.time / 1_000)).get(name);
      case "UPDATE":
        if (body.name !== name) throw serverError(ApiErrorCode.invalidJson);
        return this.put({ ...this.get(name), config: body as StreamConfig }).get(name);
      case "DELETE":
        return { success: this.streams.delete(this.get(name).config.name) };
      case "GET": {
        const { created, state } = this.get(name);
        const seq = Number(body.seq);
        if (seq > state.last_seq) throw serverError(ApiErrorCode.noMessage);
        return { message: { seq, time: second(Date.parse(created) / 1_000 + seq) } };
      }
      default:
        return this.get(name);
    }
  }

  #respondForConsumer(verb: string, stream: string, name: string, body: Record<string, unknown>): unknown {
    const consumers = [...this.consumers.values()].filter(({ stream_name }) => stream_name === stream);
    const key = `${stream}.${name}`;
    if (verb === "LIST") return { total: consumers.length, consumers };
    if (verb === "NAMES") return { total: consumers.length, consumers: consumers.map((consumer) => consumer.name) };
    if (verb === "CREATE") this.putConsumer(stream, name, { config: body.config });
    if (!this.consumers.has(key)) throw serverError(ApiErrorCode.consumerNotFound);
    if (verb === "DELETE") return { success: this.consumers.delete(key) };
    if (verb === "PAUSE")
      this.putConsumer(stream, name, { paused: Date.parse(String(body.pause_until)) > this.clock.time });
    return this.consumers.get(key);
  }
}
