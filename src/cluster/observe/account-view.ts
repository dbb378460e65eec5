import type { NatsConnection } from "@nats-io/nats-core";
import { isRelightError } from "../../errors.ts";
import { landingOf } from "../../jetstream/account-guard.ts";
import { ApiErrorCode } from "../../jetstream/api-error-codes.ts";
import type { ConsumerInfo, StreamInfo } from "../../jetstream/api-types.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { askEach } from "../../jetstream/read-list.ts";
import type { Context } from "../../system/context.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { type Known, knownOr, type Unknown } from "../state/known.ts";
import type { StreamAnswer } from "../state/observed-stream.ts";
import { whyUnknown } from "./ask-servers.ts";

/** What one account reports of its streams. */
export interface AccountView {
  /**
   * The account's name, its public key in operator mode; unknown where the user may not ask, and before 2.10 without a
   * system account.
   */
  readonly account: Known<string>;
  /** All streams, even dead ones, because the meta group answers this. */
  readonly names: Known<readonly string[]>;
  /** The account has no JetStream, so it has no streams either. */
  readonly withoutJetStream?: boolean;
  readonly streams: ReadonlyMap<string, StreamView>;
}

export interface StreamView {
  readonly answer: StreamAnswer;
  readonly info?: StreamInfo;
}

/** Requests at a time. Answers are small, and a dead server can leave hundreds of R1 streams to wait for together. */
const concurrency = 512;

/** The name of the account and of its streams. The streams themselves are not asked yet. */
export async function listAccount(
  api: JetStreamApi,
  system: NatsConnection | undefined,
): Promise<Omit<AccountView, "streams">> {
  const [account, listed] = await Promise.all([accountName(api, system), listNames(api)]);
  return { account, ...listed };
}

export interface AskStreamsOptions extends Context {
  /** How long to wait for the answer of one stream, in ms. Dead ones never answer. */
  readonly streamMs: number;
  /** The shorter timeout for the streams in `silent`, which did not respond to the previous probe. */
  readonly silentMs: number;
  readonly silent: ReadonlySet<string>;
  /** Streams to ask for besides those that the account lists. */
  readonly also: readonly string[];
}

/**
 * Asks an account for its streams one by one. The server's own list waits seconds for dead streams, and reports them
 * differently in each version.
 */
export async function askStreams(
  api: JetStreamApi,
  listed: Omit<AccountView, "streams">,
  { streamMs, silentMs, silent, also, signal }: AskStreamsOptions,
): Promise<AccountView> {
  const names = new Set([...knownOr(listed.names, []), ...also]);
  const streams = new Map<string, StreamView>();
  await inParallel([...names], concurrency, async (name) => {
    signal?.throwIfAborted();
    const view = await askStream(api, name, silent.has(name) ? silentMs : streamMs);
    streams.set(name, view);
  });
  return { ...listed, streams };
}

/** The account of a connection, as the user may ask for it, else as the system account knows it. */
async function accountName(api: JetStreamApi, system: NatsConnection | undefined): Promise<Known<string>> {
  // Prefer the name from the login. A request fails while the server is going down, and the ledger would then record
  // the same streams again under an unnamed account.
  const loginAccount = api.account ?? landingOf(api.connection)?.told?.account;
  if (loginAccount) return loginAccount;
  try {
    const reply = await api.connection.request("$SYS.REQ.USER.INFO", "", { timeout: api.timeoutMs });
    const account = reply.json<{ data?: { account?: string } }>().data?.account;
    return account ?? { unseen: "not-told" };
  } catch (error) {
    const reportedAccount = system && (await accountOfConnection(api.connection, system, api.timeoutMs));
    return reportedAccount ?? whyUnknown(error);
  }
}

async function listNames(api: JetStreamApi): Promise<Pick<AccountView, "names" | "withoutJetStream">> {
  try {
    return { names: (await api.streamNames()).sort() };
  } catch (error) {
    const names = apiUnknown(error);
    const lacksJetStream =
      isRelightError(error) && error.context.errCode === ApiErrorCode.jetStreamNotEnabledForAccount;
    return lacksJetStream ? { names, withoutJetStream: true } : { names };
  }
}

async function askStream(api: JetStreamApi, name: string, timeoutMs: number): Promise<StreamView> {
  try {
    const info = await api.request<StreamInfo>(`STREAM.INFO.${name}`, undefined, { timeoutMs });
    return { answer: { kind: "answered" }, info };
  } catch (error) {
    if (isRelightError(error, "TIMEOUT")) return { answer: { kind: "timeout" } };
    if (isRelightError(error, "STREAM_NOT_FOUND")) return { answer: { kind: "not-found" } };
    const detail = (error as Error).message;
    // STREAM_OFFLINE covers two server errors. 10118 means that all hosts of the stream are offline, whereas 10008 only
    // means that JetStream is temporarily unavailable.
    const offline = isRelightError(error, "STREAM_OFFLINE") && error.context.errCode === ApiErrorCode.streamOffline;
    return { answer: { kind: offline ? "offline" : "refused", detail } };
  }
}

/** Names of a stream's consumers, even dead ones. */
export async function fetchConsumerNames(
  api: JetStreamApi,
  stream: string,
  timeoutMs: number,
): Promise<Known<string[]>> {
  try {
    return await api.consumerNames(stream, { timeoutMs });
  } catch (error) {
    return apiUnknown(error);
  }
}

/**
 * One consumer, or why it does not answer. "deleted" is normal for ephemeral consumers. "not-found": the cluster still
 * lists it, but no server has it.
 */
export async function askConsumer(
  api: JetStreamApi,
  stream: string,
  name: string,
  timeoutMs: number,
): Promise<Known<ConsumerInfo> | "deleted" | "not-found"> {
  // `askEach` checks a "not found" response against the list of names before it treats the consumer as deleted.
  const inventory = {
    names: () => api.consumerNames(stream, { timeoutMs }),
    one: () => api.request<ConsumerInfo>(`CONSUMER.INFO.${stream}.${name}`, undefined, { timeoutMs }),
  };
  try {
    const answer = (await askEach(inventory, [name])).get(name);
    if (!(answer instanceof Error)) return answer ?? "deleted";
    return answer.context.errCode === ApiErrorCode.consumerNotFound ? "not-found" : apiUnknown(answer);
  } catch (error) {
    return apiUnknown(error);
  }
}

function apiUnknown(error: unknown): Unknown {
  const detail = error instanceof Error ? error.message : String(error);
  if (isRelightError(error, "TIMEOUT")) return { unseen: "no-answer", detail };
  return { unseen: isRelightError(error, "PERMISSION_DENIED") ? "forbidden" : "refused", detail };
}

/**
 * The account of a connection, as its server tells the system account; undefined: not known. Needed before 2.10, where
 * a user cannot ask for its own account.
 */
export async function accountOfConnection(
  connection: Pick<NatsConnection, "info">,
  system: NatsConnection,
  timeoutMs: number,
): Promise<string | undefined> {
  const { server_id, client_id } = connection.info ?? {};
  if (server_id === undefined || client_id === undefined) return undefined;
  try {
    const request = JSON.stringify({ cid: client_id, auth: true });
    const reply = await system.request(`$SYS.REQ.SERVER.${server_id}.CONNZ`, request, { timeout: timeoutMs });
    const { data } = reply.json<{ data?: { connections?: readonly { cid: number; account?: string }[] } }>();
    return data?.connections?.find(({ cid }) => cid === client_id)?.account;
  } catch {
    return undefined;
  }
}
