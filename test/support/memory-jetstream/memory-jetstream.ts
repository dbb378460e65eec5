import { type NatsConnection, NoRespondersError, RequestError, TimeoutError } from "@nats-io/nats-core";
import { ApiErrorCode } from "../../../src/jetstream/api-error-codes.ts";
import type { AccountInfo, ConsumerConfig, StreamConfig } from "../../../src/jetstream/api-types.ts";
import { JetStreamApi } from "../../../src/jetstream/jetstream-api.ts";
import type { Session } from "../../../src/jetstream/session.ts";
import { unlimitedAccount } from "../../../src/restore/plan/account-limits.ts";
import { loadArchive } from "./load-archive.ts";
import { errorReply, MemoryStream, matchesSubject, toRfc3339 } from "./memory-stream.ts";

/** Replaces the handling of a request or a publish. `proceed` handles it normally, and returns the reply. */
export type Interceptor = (proceed: () => unknown) => unknown;

export const dropRequest: Interceptor = () => {
  throw new TimeoutError();
};

export const dropReply: Interceptor = (proceed) => {
  proceed();
  throw new TimeoutError();
};

export const refuse: Interceptor = () => errorReply(ApiErrorCode.insufficientResources);

/** Lets another client win the race against a request. */
export const precededBy =
  (action: () => unknown): Interceptor =>
  (proceed) => {
    action();
    return proceed();
  };

interface SendOptions {
  readonly reply?: string;
  readonly headers?: { encode(): Uint8Array };
}

interface RequestBody {
  readonly seq?: number;
  readonly next_by_subj?: string;
  readonly last_by_subj?: string;
  readonly subjects_filter?: string;
  readonly filter?: string;
  readonly action?: string;
  readonly pause_until?: string;
  readonly config?: ConsumerConfig;
}

type Subscriber = (error: null, message: object) => void;

const changingRequest =
  /^\$JS\.API\.(STREAM\.(CREATE|UPDATE|DELETE|PURGE)\.|CONSUMER\.(CREATE|DELETE|RESET|PAUSE)\.[^.]+\.)/;

/**
 * Imitates a single nats-server behind the client's connection, so that backups into a repository and all kinds of
 * merge run unmodified. It takes no snapshots. Mirrors and sources copy nothing.
 */
export class MemoryJetStream {
  readonly streams = new Map<string, MemoryStream>();
  /** The API requests that change a stream or a named consumer, in order and without the API prefix. */
  readonly changes: string[] = [];
  readonly session: Session;
  account: AccountInfo = unlimitedAccount;
  accountName = "APP";
  /** The restores in progress, by the subject of their chunks. */
  readonly #uploads = new Map<string, { readonly config: StreamConfig; readonly chunks: Buffer[] }>();
  readonly #subscribers = new Map<Subscriber, string>();
  readonly #interceptors: { pattern: RegExp; interceptor: Interceptor; skip: number; times: number }[] = [];

  constructor(version = "2.15.0") {
    const connection = {
      info: { version, jetstream: true, max_payload: 1024 * 1024, server_name: "memory", server_id: "MEMORY" },
      getServer: () => "memory",
      isClosed: () => false,
      isDraining: () => false,
      flush: async () => {},
      status: () => Object.assign([], { stop() {} }),
      rtt: async () => 0,
      close: async () => {},
      closed: () => new Promise(() => {}),
      subscribe: (pattern: string, { callback }: { readonly callback: Subscriber }) => {
        this.#subscribers.set(callback, pattern);
        return { unsubscribe: () => this.#subscribers.delete(callback) };
      },
      request: async (subject: string, payload = "", options: SendOptions = {}) => {
        const reply = await this.#receive(subject, payload, options);
        if (!reply) throw new RequestError("no responders", { cause: new NoRespondersError(subject) });
        return { data: Buffer.from(JSON.stringify(reply)), json: () => reply, string: () => JSON.stringify(reply) };
      },
      publish: (subject: string, payload = "", options: SendOptions = {}) => {
        const ack = this.#receive(subject, payload, options);
        if (!options.reply) return;
        const data = ack instanceof Buffer ? ack : Buffer.from(JSON.stringify(ack) ?? "");
        if (ack) this.#receive(options.reply, data, {});
        this.#deliver(options.reply, { subject: options.reply, data, headers: ack ? undefined : { code: 503 } });
      },
    } as unknown as NatsConnection;
    this.session = {
      api: new JetStreamApi(connection),
      apiOptions: {},
      dedicate: async () => connection,
      [Symbol.asyncDispose]: async () => {},
    };
  }

  /** Creates a stream, or replaces the one of that name with an empty one. */
  create(config: StreamConfig): MemoryStream {
    const stream = new MemoryStream(config);
    this.streams.set(config.name, stream);
    return stream;
  }

  /** Intercepts the next messages whose subject matches, after skipping some. */
  intercept(pattern: RegExp, interceptor: Interceptor, { skip = 0, times = 1 } = {}): void {
    this.#interceptors.push({ pattern, interceptor, skip, times });
  }

  #receive(subject: string, payload: string | Uint8Array, { headers }: SendOptions): unknown {
    const isPermissionProbe = payload.length === 0 && /CREATE|UPDATE/.test(subject);
    if (changingRequest.test(subject) && !isPermissionProbe) this.changes.push(subject.slice("$JS.API.".length));
    const proceed = () => this.#handle(subject, Buffer.from(payload), Buffer.from(headers?.encode() ?? ""));
    const rule = this.#interceptors.find(({ pattern, times }) => times > 0 && pattern.test(subject));
    if (!rule || rule.skip-- > 0) return proceed();
    rule.times--;
    return rule.interceptor(proceed);
  }

  #deliver(subject: string, message: object): void {
    for (const [subscriber, pattern] of this.#subscribers) {
      if (matchesSubject(pattern, subject)) queueMicrotask(() => subscriber(null, message));
    }
  }

  #handle(subject: string, payload: Buffer, headers: Buffer): unknown {
    if (subject === "$SYS.REQ.USER.INFO") {
      return { server: { id: "MEMORY" }, data: { account: this.accountName, user: "test" } };
    }
    if (subject === "$JS.API.INFO") return this.account;
    if (this.#uploads.has(subject)) return this.#receiveChunk(subject, payload);
    const streams = [...this.streams.values()];
    const request = /^\$JS\.(?:\w+\.)?API\.((?:STREAM|CONSUMER)\.(?:MSG\.)?\w+)\.?([^.]*)\.?([^.]*)/.exec(subject);
    if (!request) {
      const receiver = streams.find(({ config }) => config.subjects?.some((filter) => matchesSubject(filter, subject)));
      return receiver?.store(storedSubject(receiver.config, subject), payload, headers);
    }
    const [, verb = "", name = "", consumer = ""] = request;
    const body = JSON.parse(payload.toString() || "{}");
    if (verb === "STREAM.LIST") return { total: streams.length, streams: streams.map((stream) => stream.info()) };
    if (verb === "STREAM.NAMES") return { total: streams.length, streams: [...this.streams.keys()] };
    const stream = this.streams.get(name);
    if (payload.length === 0 && /CREATE|UPDATE|RESTORE/.test(verb)) return errorReply(ApiErrorCode.invalidJson);
    if (verb === "STREAM.RESTORE") return this.#beginRestore(body.config);
    if (verb === "STREAM.CREATE") return (stream ?? this.create(body)).info();
    if (!stream) return errorReply(ApiErrorCode.streamNotFound, "stream not found");
    return consumer
      ? handleConsumerRequest(stream, verb, consumer, body)
      : this.#handleStreamRequest(stream, verb, body);
  }

  #beginRestore(config: StreamConfig): unknown {
    if (this.streams.has(config.name)) return errorReply(ApiErrorCode.nameExistsCannotRestore);
    const subject = `$JS.SNAPSHOT.RESTORE.${config.name}.upload`;
    this.#uploads.set(subject, { config, chunks: [] });
    return { deliver_subject: subject };
  }

  /** An empty chunk ends the archive. */
  #receiveChunk(subject: string, chunk: Buffer): unknown {
    const { config, chunks } = this.#uploads.get(subject)!;
    chunks.push(chunk);
    if (chunk.length > 0) return Buffer.alloc(0);
    if (this.streams.has(config.name)) return errorReply(ApiErrorCode.nameExistsCannotRestore);
    const stream = this.create(config);
    loadArchive(stream, Buffer.concat(chunks));
    return stream.info();
  }

  #handleStreamRequest(stream: MemoryStream, verb: string, body: RequestBody): unknown {
    switch (verb) {
      case "STREAM.INFO":
        return stream.info(body.subjects_filter);
      case "STREAM.UPDATE":
        stream.config = body as StreamConfig;
        return stream.info();
      case "STREAM.DELETE":
        return { success: this.streams.delete(stream.config.name) };
      case "STREAM.PURGE":
        if (body.seq) stream.purgeBelow(body.seq);
        else stream.purge(body.filter);
        return { success: true };
      case "STREAM.MSG.GET":
        return getMessage(stream, body);
      case "CONSUMER.LIST":
        return { total: stream.consumers.size, consumers: [...stream.consumers.values()] };
      case "CONSUMER.NAMES":
        return { total: stream.consumers.size, consumers: [...stream.consumers.keys()] };
      case "CONSUMER.CREATE":
        return this.#pushMessages(stream, body.config ?? {});
      default:
        return errorReply(ApiErrorCode.invalidJson, `${verb} is not imitated`);
    }
  }

  /** An ordered consumer, which gets the messages that the stream has at its creation. */
  #pushMessages(stream: MemoryStream, config: ConsumerConfig): unknown {
    const { opt_start_seq: start = 1, filter_subject: filter = ">" } = config;
    const due = stream.messages.filter(
      ({ seq, subject }) => seq >= Number(start) && matchesSubject(`${filter}`, subject),
    );
    for (const [index, { seq, time, subject, headers, payload }] of due.entries()) {
      const reply = `$JS.ACK.${stream.config.name}.reader.1.${seq}.${index + 1}.${time}.${due.length - index - 1}`;
      const data = config.headers_only ? Buffer.alloc(0) : payload;
      this.#deliver(String(config.deliver_subject), { subject, reply, headerBytes: headers, data });
    }
    return { num_pending: due.length };
  }
}

/** Only a transform that strips a prefix is imitated. */
function storedSubject(config: StreamConfig, subject: string): string {
  const transform = config.subject_transform as { src: string; dest: string } | undefined;
  return transform?.dest === ">" && matchesSubject(transform.src, subject)
    ? subject.slice(transform.src.length - 1)
    : subject;
}

function getMessage(stream: MemoryStream, { seq: from = 0, next_by_subj, last_by_subj }: RequestBody): unknown {
  let message = stream.messages.find(({ seq, subject }) =>
    next_by_subj ? seq >= from && matchesSubject(next_by_subj, subject) : seq === from,
  );
  if (last_by_subj) message = stream.last(last_by_subj);
  if (!message) return errorReply(ApiErrorCode.noMessage, "no message found");
  const { seq, subject, time, headers, payload } = message;
  const content = { hdrs: headers.toString("base64"), data: payload.toString("base64") };
  return { message: { seq, subject, time: toRfc3339(time), ...content } };
}

function handleConsumerRequest(stream: MemoryStream, verb: string, name: string, body: RequestBody): unknown {
  const consumer = stream.consumers.get(name);
  const position = consumer?.delivered.stream_seq ?? 0;
  if (verb === "CONSUMER.CREATE") {
    if (consumer && body.action === "create") return errorReply(10148, "consumer already exists");
    return stream.setConsumer(name, position, body.config);
  }
  if (!consumer) return errorReply(ApiErrorCode.consumerNotFound, "consumer not found");
  switch (verb) {
    case "CONSUMER.DELETE":
      return { success: stream.consumers.delete(name) };
    case "CONSUMER.RESET":
      return { ...stream.setConsumer(name, Number(body.seq) - 1), reset_seq: body.seq };
    case "CONSUMER.PAUSE":
      return stream.setConsumer(name, position, { ...consumer.config, pause_until: body.pause_until });
    default:
      return consumer;
  }
}
