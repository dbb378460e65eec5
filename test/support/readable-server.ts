import type { NatsConnection } from "@nats-io/nats-core";
import type { StreamConfig, StreamInfo } from "../../src/jetstream/api-types.ts";
import { JetStreamApi } from "../../src/jetstream/jetstream-api.ts";
import type { Session } from "../../src/jetstream/session.ts";
import type { Wire } from "../../src/jetstream/wire/wire.ts";

export interface FakeStream {
  /** The position of its consumer. */
  delivered?: number;
  config: StreamConfig;
  created: string;
  raftGroup: string;
  messages: { readonly seq: number; readonly time: string; readonly subject: string; data: string }[];
  lastSequence: number;
  lastTime: string;
}

const zeroTime = "0001-01-01T00:00:00Z";
export const apiFailure = (code: number, errCode: number) => ({
  error: { code, err_code: errCode, description: "refused" },
});

/**
 * Answers the read-only JetStream requests of a backup for one account, without a network. Each stream has one idle
 * consumer and allows no second one, so a backup reads it with STREAM.MSG.GET.
 */
export class ReadableServer {
  readonly streams = new Map<string, FakeStream>();
  readonly info = { server_id: "first", server_name: "n1", version: "2.14.0", jetstream: true, cluster: "" };
  readonly session: Session;
  clockLagMs = 0;
  /** Called before each request, without the API prefix. A result replaces the response. */
  onRequest: (subject: string) => unknown = () => undefined;

  constructor(account = "APP") {
    const request = async (fullSubject: string, body: string) => {
      const subject = fullSubject.replace("$JS.API.", "");
      const response = (await this.onRequest(subject)) ?? this.#respond(subject, JSON.parse(body || "{}"));
      return { data: Buffer.from(JSON.stringify(response)) };
    };
    const connection = {
      info: this.info,
      request,
      isClosed: () => false,
      close: async () => {},
      getServer: () => "fake",
      stats: () => ({ inBytes: 0, outBytes: 0 }),
    };
    this.session = {
      api: new JetStreamApi(connection as unknown as NatsConnection, { account }),
      apiOptions: {},
      dedicate: async () => connection as unknown as Wire,
      [Symbol.asyncDispose]: connection.close,
    };
  }

  now(): string {
    return new Date(Date.now() - this.clockLagMs).toISOString();
  }

  stream(name: string): FakeStream {
    return this.streams.get(name)!;
  }

  /** Creates or recreates a stream with ten messages. */
  create(name: string, settings: Partial<StreamConfig> = {}): void {
    const config = {
      name,
      subjects: [name],
      storage: "file",
      retention: "limits",
      num_replicas: 1,
      max_consumers: 1,
      ...settings,
    } as StreamConfig;
    this.streams.set(name, {
      config,
      created: this.now(),
      raftGroup: crypto.randomUUID(),
      messages: [],
      lastSequence: 0,
      lastTime: zeroTime,
    });
    this.publish(name, 10);
  }

  publish(name: string, count: number, payload = "payload"): void {
    const stream = this.stream(name);
    stream.lastTime = this.now();
    for (let index = 0; index < count; index++)
      stream.messages.push({ seq: ++stream.lastSequence, time: stream.lastTime, subject: name, data: btoa(payload) });
  }

  purge(name: string, count = Number.POSITIVE_INFINITY): void {
    this.stream(name).messages.splice(0, count);
  }

  restart(): void {
    this.info.server_id = crypto.randomUUID();
  }

  streamInfo(name: string): StreamInfo {
    const { config, created, raftGroup, messages, lastSequence, lastTime } = this.stream(name);
    const overhead = config.storage === "memory" ? 16 : 30;
    const sequences = new Set(messages.map(({ seq }) => seq));
    const deleted: number[] = [];
    for (let seq = messages[0]?.seq ?? lastSequence + 1; seq <= lastSequence; seq++)
      if (!sequences.has(seq)) deleted.push(seq);
    const state = {
      messages: messages.length,
      bytes: messages.reduce((sum, { subject, data }) => sum + overhead + subject.length + atob(data).length, 0),
      first_seq: messages[0]?.seq ?? lastSequence + 1,
      first_ts: messages[0]?.time ?? zeroTime,
      last_seq: lastSequence,
      last_ts: lastTime,
      consumer_count: 1,
      ...(deleted.length > 0 && { num_deleted: deleted.length, deleted }),
    };
    const cluster = this.info.cluster && { cluster: { name: this.info.cluster, leader: "n1", raft_group: raftGroup } };
    return { config, created, state, ts: this.now(), ...cluster } as StreamInfo;
  }

  #respond(subject: string, query: { readonly seq: number; readonly next_by_subj?: string }): unknown {
    const names = [...this.streams.keys()];
    if (subject === "INFO") return { streams: names.length };
    if (subject === "STREAM.NAMES") return { total: names.length, streams: names };
    if (subject === "STREAM.LIST") return { total: names.length, streams: names.map((name) => this.streamInfo(name)) };
    const name = subject.slice(subject.lastIndexOf(".") + 1);
    const stream = this.streams.get(name);
    if (!stream) return apiFailure(404, 10059);
    if (subject.startsWith("STREAM.INFO.")) return this.streamInfo(name);
    if (subject.startsWith("CONSUMER.NAMES.")) return { total: 1, consumers: ["idle"] };
    if (subject.startsWith("CONSUMER.LIST.")) return { total: 1, consumers: [idleConsumer(stream)] };
    if (!subject.startsWith("STREAM.MSG.GET.")) throw new Error(`unexpected request ${subject}`);
    const message = stream.messages.find(({ seq }) => (query.next_by_subj ? seq >= query.seq : seq === query.seq));
    return message ? { message } : apiFailure(404, 10037);
  }
}

function idleConsumer({ config, created, delivered = 0 }: FakeStream) {
  const position = { stream_seq: delivered, consumer_seq: delivered };
  return {
    stream_name: config.name,
    name: "idle",
    created,
    config: { durable_name: "idle", ack_policy: "explicit", deliver_policy: "all" },
    delivered: position,
    ack_floor: position,
    num_ack_pending: 0,
    num_redelivered: 0,
    num_pending: 0,
  };
}
