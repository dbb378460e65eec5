import type { NatsConnection } from "@nats-io/nats-core";
import { ignoring, isRelightError, RelightError } from "../errors.ts";
import { serverJson } from "../formats/json/server-json.ts";
import { type Context, clockOf } from "../system/context.ts";
import { retry } from "../system/until.ts";
import { apiError, hasErrCode, isUnansweredList, requestError } from "./api-error.ts";
import { ApiErrorCode } from "./api-error-codes.ts";
import type { AccountInfo, ApiErrorBody, ConsumerInfo, StreamConfig, StreamInfo } from "./api-types.ts";
import { knownClustering } from "./clustering.ts";
import { type HostEvidence, HostVersions, versionInAccountInfo, versionInStreamInfo } from "./host-versions.ts";
import { isLeaderResponse } from "./leader-response.ts";
import { linkLimit, listLimit } from "./link-limit.ts";
import { readLimitedList } from "./read-limited-list.ts";
import { type List, type ListPage, type ListSource, readByName } from "./read-list.ts";
import { readPart } from "./read-part.ts";
import { parseServerVersion, type ServerVersion } from "./server-version.ts";
import { requestOverLink } from "./slow-link.ts";
import { timings } from "./timings.ts";
import type { Wire } from "./wire/wire.ts";

const decoder = new TextDecoder();

export interface JetStreamApiOptions extends Pick<Context, "clock"> {
  /** Prefix of the API's subjects. Default "$JS.API"; a domain or an import has another one. */
  readonly prefix?: string | undefined;
  /** Domain, short for the prefix "$JS.<domain>.API". Cannot be combined with `prefix`. */
  readonly domain?: string | undefined;
  /** Time limit for one request, in milliseconds. */
  readonly timeoutMs?: number | undefined;
  /**
   * Prefix of the subjects that answers and chunks arrive on. Default "_INBOX"; the user must be allowed to subscribe
   * to it.
   */
  readonly inboxPrefix?: string | undefined;
  /** The account of the connection, if it was opened by that name. */
  readonly account?: string | undefined;
}

/** One page of an answer. Its entries have a key of their own. */
interface Page {
  readonly total: number;
  readonly [key: string]: unknown;
}

interface Silent {
  /** Names of those that exist but do not answer. */
  readonly missing: string[];
  /** The reason by name, where a server gives one. */
  readonly offline: Readonly<Record<string, string>>;
  /** Those of `missing` that were "not found" for seconds. Undefined: none. */
  readonly notFound?: readonly string[];
}

export interface StreamList extends Silent {
  readonly streams: StreamInfo[];
  /** Names of streams that were not asked for. */
  readonly others?: readonly string[];
}

export interface ConsumerList extends Silent {
  readonly consumers: ConsumerInfo[];
}

const onlyReads = /^(?:INFO|STREAM\.(?:LIST|NAMES|INFO|MSG\.GET)|CONSUMER\.(?:LIST|NAMES|INFO))(?:\.|$)/;

/** A server closes the connection of a user that expires, and the answers that are on their way are lost. */
async function againAfterReconnect<Answer>(connection: Wire, send: () => Promise<Answer>): Promise<Answer> {
  for (let tries = 1; ; tries++) {
    const before = connection.info;
    try {
      return await send();
    } catch (error) {
      if (connection.info === before || connection.isClosed() || tries === 4) throw error;
    }
  }
}

/**
 * The JetStream API with typed requests. Every error is a RelightError.
 *
 * Every call can throw STREAM_NOT_FOUND, JETSTREAM_UNAVAILABLE, PERMISSION_DENIED, TIMEOUT (the outcome is unknown),
 * CONNECTION_LOST and API_ERROR (with `context.errCode`).
 */
export class JetStreamApi<Connection extends Wire = NatsConnection> {
  readonly prefix: string;
  readonly timeoutMs: number;
  /** Prefix of the subjects that answers arrive on; undefined uses the client's default. */
  readonly inboxPrefix: string | undefined;
  readonly connection: Connection;
  readonly account: string | undefined;
  readonly #context: Pick<Context, "clock">;
  #info: Connection["info"];
  #lastListFailed = false;
  readonly #hosts = new HostVersions();

  constructor(connection: Connection, options: JetStreamApiOptions = {}) {
    this.connection = connection;
    this.#context = { clock: options.clock };
    this.#info = connection.info;
    this.account = options.account;
    this.timeoutMs = options.timeoutMs ?? 5_000;
    this.inboxPrefix = options.inboxPrefix;
    this.prefix = options.prefix?.replace(/\.$/, "") ?? (options.domain ? `$JS.${options.domain}.API` : "$JS.API");
  }

  /** The greeting of the last server. The connection has none while it reconnects. */
  get info(): Connection["info"] {
    this.#info = this.connection.info ?? this.#info;
    return this.#info;
  }

  /** Version of the connected server. Use {@link hostVersion} for every decision about a stream. */
  get serverVersion(): ServerVersion {
    const text = this.info?.version ?? "";
    const version = parseServerVersion(text);
    if (!version) throw new RelightError("INTERNAL", `the server reported an invalid version: "${text}"`);
    return version;
  }

  /** The version of the servers that may hold this API's streams, as far as their responses have shown it. */
  get hostVersion(): ServerVersion {
    return this.hostVersionIn(undefined);
  }

  /** The same for the streams of one cluster of a supercluster. */
  hostVersionIn(cluster: string | undefined): ServerVersion {
    const { info, prefix, serverVersion: version } = this;
    const isOwnDomain = prefix === "$JS.API" || prefix === `$JS.${Reflect.get(info ?? {}, "domain")}.API`;
    const isHost = info?.jetstream === true && isOwnDomain;
    return this.#hosts.resolve({ version, isHost, name: info?.server_name ?? "", cluster: info?.cluster }, cluster);
  }

  knowsHost(server: string): boolean {
    return server !== "" && this.#hosts.has(server);
  }

  recordHost(server: string, evidence: HostEvidence): void {
    this.#hosts.record(server, evidence, clockOf(this.#context).monotonic());
  }

  /** `servers` have answered a ping, and `streams` are those of the account. */
  recordSurvey(servers: Iterable<string>, streams: readonly Pick<StreamInfo, "cluster">[]): void {
    this.#hosts.recordSurvey(servers, streams);
  }

  #recordResponder(subject: string, response: object): void {
    const isStreamInfo = subject.startsWith("STREAM.INFO.") && "config" in response;
    if (!isStreamInfo && subject !== "INFO") return;
    const { cluster } = response as Partial<StreamInfo>;
    // A standalone server answers for itself, unless it is a leaf node that passes the account's requests on to its hub.
    const isFromElsewhere = cluster?.leader !== undefined && cluster.leader !== this.info?.server_name;
    if (this.topology === "standalone" && !isFromElsewhere) return;
    const version = isStreamInfo
      ? versionInStreamInfo(response as StreamInfo)
      : versionInAccountInfo(response as AccountInfo);
    this.recordHost(cluster?.leader ?? "", { version, cluster: cluster?.name });
    this.#hosts.recordReplicas(response as Partial<StreamInfo>);
  }

  /** Where the streams of this API live. Behind a leaf node or in another domain, the connected server does not say. */
  get topology(): "standalone" | "cluster" | "unknown" {
    const { info } = this;
    if (info?.jetstream !== true || this.prefix !== "$JS.API") return "unknown";
    return knownClustering(this.connection, info) === false ? "standalone" : "cluster";
  }

  /** Sends a request to a subject below the prefix and returns the parsed answer. */
  async request<T>(subject: string, body?: unknown, options: { timeoutMs?: number } = {}): Promise<T> {
    const full = `${this.prefix}.${subject}`;
    let data: Uint8Array;
    try {
      const payload = body === undefined ? "" : serverJson(body);
      const sendWithin = (timeout: number) => this.connection.request(full, payload, { timeout });
      const send = () => requestOverLink(this, { subject: full, ...options }, sendWithin);
      const mayExpire = this.account !== undefined && onlyReads.test(subject);
      data = (await (mayExpire ? againAfterReconnect(this.connection, send) : send())).data;
    } catch (error) {
      throw requestError(full, error, this.connection.isClosed());
    }
    let parsed: T & { readonly error?: ApiErrorBody };
    try {
      parsed = JSON.parse(decoder.decode(data));
    } catch (error) {
      throw new RelightError("API_ERROR", `invalid JSON in the response to ${full}`, { cause: error });
    }
    if (parsed.error) throw apiError(full, parsed.error);
    this.#recordResponder(subject, parsed);
    return parsed;
  }

  accountInfo(): Promise<AccountInfo> {
    return this.request<AccountInfo>("INFO");
  }

  streamInfo(name: string): Promise<StreamInfo> {
    return this.request<StreamInfo>(`STREAM.INFO.${name}`);
  }

  /** Returns the stream, or undefined if it does not exist. */
  async findStream(name: string): Promise<StreamInfo | undefined> {
    return await this.streamInfo(name).catch(ignoring("STREAM_NOT_FOUND"));
  }

  createStream(config: StreamConfig): Promise<StreamInfo> {
    const create = (): Promise<StreamInfo> => this.request(`STREAM.CREATE.${config.name}`, config);
    const isPassing = hasErrCode(ApiErrorCode.noPeers, ApiErrorCode.streamNotCreated);
    return retry(this.#context, timings.streamCreation, create, isPassing);
  }

  updateStream(config: StreamConfig): Promise<StreamInfo> {
    return this.request<StreamInfo>(`STREAM.UPDATE.${config.name}`, config);
  }

  /** Deletes a stream. It is no error if the stream does not exist. */
  async deleteStream(name: string): Promise<void> {
    const clock = clockOf(this.#context);
    const began = clock.now();
    const isTimeout = (error: unknown): boolean => isRelightError(error, "TIMEOUT");
    // A timeout leaves the outcome unknown, and another client may have recreated the stream since. So the request is
    // repeated only after the server has confirmed that the old stream still exists.
    let shouldDelete = true;
    let deleteError: unknown;
    const attempt = async (): Promise<void> => {
      if (shouldDelete) {
        try {
          await this.request(`STREAM.DELETE.${name}`).catch(ignoring("STREAM_NOT_FOUND"));
          return;
        } catch (error) {
          if (!isTimeout(error)) throw error;
          deleteError = error;
          shouldDelete = false;
        }
      }
      const stream = await this.findStream(name).catch((infoError: unknown) => {
        throw isTimeout(infoError) ? deleteError : infoError;
      });
      shouldDelete = stream !== undefined && !isNewerThan(stream, began, clock.now());
      if (shouldDelete) throw deleteError;
    };
    await retry(this.#context, timings.streamDeletion, attempt, isTimeout);
  }

  /**
   * Returns the names of all streams of the account, including offline ones, or only of those that a subject belongs
   * to.
   */
  streamNames(filter: { readonly subject?: string } = {}): Promise<string[]> {
    return this.#names("STREAM.NAMES", "streams", filter);
  }

  /** Returns the names of all consumers of a stream, including offline ones. */
  consumerNames(stream: string, options: { timeoutMs?: number } = {}): Promise<string[]> {
    return this.#names(`CONSUMER.NAMES.${stream}`, "consumers", {}, options);
  }

  /**
   * Returns all streams of the account: the information of those that answer, and the names of those without an answer
   * or a leader.
   * With `only`, it may give just the names of the others.
   */
  async streams(only?: (name: string) => boolean): Promise<StreamList> {
    const source: ListSource<StreamInfo> = {
      page: async (offset) => {
        const page = await this.#page<StreamInfo>("STREAM.LIST", "streams", offset);
        const unled = page.entries.filter((info) => !isLeaderResponse(info)).map(({ config }) => config.name);
        return { ...page, missing: [...(page.missing ?? []), ...unled] };
      },
      names: () => this.streamNames(),
      one: (name) => this.#ledStreamInfo(name),
      nameOf: (info) => info.config.name,
      clock: this.#context.clock,
    };
    const { answering, ...rest } = (only && (await readPart(source, only))) ?? (await this.#list(source));
    return { streams: answering, ...rest };
  }

  /** Like {@link streams} for the named streams only. It needs no meta leader. */
  async streamsByName(names: readonly string[]): Promise<StreamList> {
    const source = { ...this.#context, one: (name: string) => this.#ledStreamInfo(name) };
    const { answering, ...silent } = await readByName(source, names);
    return { streams: answering, ...silent };
  }

  async #ledStreamInfo(name: string): Promise<StreamInfo> {
    const info = await this.streamInfo(name);
    if (isLeaderResponse(info)) return info;
    throw new RelightError("STREAM_OFFLINE", "the stream has no leader because too few replicas are online");
  }

  /** Returns all consumers of a stream that answer, and the names of the others. */
  async consumers(stream: string): Promise<ConsumerList> {
    const { answering, ...silent } = await this.#list<ConsumerInfo>({
      page: (offset) => this.#page(`CONSUMER.LIST.${stream}`, "consumers", offset),
      names: () => this.consumerNames(stream),
      one: (name) => this.request<ConsumerInfo>(`CONSUMER.INFO.${stream}.${name}`),
      nameOf: (info) => info.name,
      clock: this.#context.clock,
    });
    return { consumers: answering, ...silent };
  }

  /** Like {@link consumers} for the named consumers only. It needs no meta leader. */
  async consumersByName(stream: string, names: readonly string[]): Promise<ConsumerList> {
    const one = (name: string) => this.request<ConsumerInfo>(`CONSUMER.INFO.${stream}.${name}`);
    const { answering, ...silent } = await readByName({ ...this.#context, one }, names);
    return { consumers: answering, ...silent };
  }

  /**
   * Whether a request has failed because the cluster has no meta leader. A stream's own election gives the same error,
   * and is worth waiting for. So the error only counts if the last list request has failed too.
   */
  isMetaOutage(error: unknown): boolean {
    return this.#lastListFailed && hasErrCode(ApiErrorCode.noQuorumOrUnavailable)(error);
  }

  async #requestList<Answer>(subject: string, body: object, options: { timeoutMs?: number }): Promise<Answer> {
    try {
      const answer = await this.request<Answer>(subject, body, options);
      this.#lastListFailed = false;
      return answer;
    } catch (error) {
      this.#lastListFailed = isUnansweredList(error);
      throw error;
    }
  }

  #list<Info extends Pick<StreamInfo, "cluster">>(source: ListSource<Info>): Promise<List<Info>> {
    const isNear = (info: Info): boolean => linkLimit(this, info) === Number.POSITIVE_INFINITY;
    return readLimitedList(source, { limit: listLimit(this), isNear });
  }

  async #names(subject: string, key: string, filter: object, options = {}): Promise<string[]> {
    const names: string[] = [];
    for (;;) {
      const page = await this.#requestList<Page>(subject, { ...filter, offset: names.length }, options);
      const some = (page[key] ?? []) as readonly string[];
      names.push(...some);
      if (some.length === 0 || names.length >= page.total) return names;
    }
  }

  async #page<Info>(subject: string, key: string, offset: number): Promise<ListPage<Info>> {
    const options = { timeoutMs: Math.max(this.timeoutMs, 10_000) };
    const page = await this.#requestList<Page & Omit<ListPage<Info>, "entries">>(subject, { offset }, options);
    return { ...page, entries: (page[key] ?? []) as readonly Info[] };
  }
}

/** Whether the stream was created after this time. Uses the server's clock where the answer has it. */
function isNewerThan({ created, ts }: StreamInfo, sinceMs: number, nowMs: number): boolean {
  return Date.parse(created) > sinceMs + (ts ? Date.parse(ts) - nowMs : 0);
}
