import type { Msg } from "@nats-io/nats-core";
import { isRelightError, RelightError } from "../../errors.ts";
import { loadFailureHint, type StreamLocation } from "../../hints/load-failure-hint.ts";
import type { Context } from "../../system/context.ts";
import { connectedAs } from "../connected-as.ts";
import type { JetStreamApi } from "../jetstream-api.ts";
import type { Session } from "../session.ts";
import { findStreamServer, parseApiDomain } from "../stream-server.ts";
import { answerIn, askOne, gather, type SystemLink } from "./system-requests.ts";
import { accountSeenBySystem } from "./system-witness.ts";

/**
 * A standalone server skips a stream that it cannot load, for example with an empty meta.inf or a wrong encryption key.
 * The JetStream API then answers "stream not found", as after a deletion, although the files are still on disk. Creating
 * or restoring the stream overwrites them. Only the server's health check tells the two cases apart.
 */
export interface LoadFailures {
  readonly streams: ReadonlySet<string>;
  /** False if other streams may have failed to load too, for example because there is no system account. */
  readonly isComplete: boolean;
  /** The server and the account that were checked. */
  readonly location?: StreamLocation | undefined;
  /** Set if a system account is configured, but the health check failed. */
  readonly error?: RelightError | undefined;
}

export interface HealthReport {
  readonly status?: string;
  /** nats-server 2.9 reports only its first error. */
  readonly error?: string;
  readonly errors?: readonly { readonly error?: string }[] | null;
}

/** Asks the health check which of these missing streams failed to load. Throws CANCELLED. */
export async function findLoadFailures(
  context: Context,
  { api, borrowSystem }: Pick<Session, "api" | "borrowSystem">,
  names: readonly string[],
): Promise<LoadFailures> {
  // An imported API has the streams of another account, whose name is unknown.
  const isImportedApi = api.prefix !== "$JS.API" && parseApiDomain(api.prefix) === undefined;
  if (names.length === 0 || !borrowSystem || isImportedApi)
    return { streams: new Set(), isComplete: names.length === 0 };
  try {
    await using borrowed = await borrowSystem(context);
    const link = {
      signal: context.signal,
      clock: context.clock,
      system: borrowed.connection,
      timeoutMs: api.timeoutMs,
    };
    const account = (await connectedAs(api)).account ?? (await accountSeenBySystem(link, api.connection));
    if (account === undefined) throw new RelightError("API_ERROR", "the server did not report the user's account");
    const stream = names.length === 1 ? names[0] : undefined;
    const { server, report } = await requestHealth(link, api, { details: true, account, stream });
    return { ...parseLoadFailures(report, account, names), location: { server, account } };
  } catch (error) {
    if (!isRelightError(error) || error.code === "CANCELLED") throw error;
    return { streams: new Set(), isComplete: false, error };
  }
}

/** The same for one server, without a session in the account. Throws what `askOne` throws. */
export async function askLoadFailures(
  link: SystemLink,
  serverId: string,
  account: string,
  names: readonly string[],
): Promise<LoadFailures> {
  return parseLoadFailures(await askOne(link, serverId, "HEALTHZ", { details: true, account }), account, names);
}

/** The health check has no error codes, and also names streams that are loaded but unhealthy. Pure. */
export function parseLoadFailures(report: HealthReport, account: string, names: readonly string[]): LoadFailures {
  const messages = new Set([report.error, ...(report.errors ?? []).map(({ error }) => error)]);
  const hasFailed = (name: string): boolean =>
    messages.has(`JetStream stream '${account} > ${name}' could not be recovered`);
  return { streams: new Set(names.filter(hasFailed)), isComplete: report.error === undefined };
}

export function failedToLoad({ server, account, stream }: StreamLocation & { readonly stream: string }): RelightError {
  const message = `the server failed to load stream "${stream}", but the stream's files are still on disk`;
  const context = { stream, account, server };
  return new RelightError("STREAM_NOT_LOADED", message, { context, hint: loadFailureHint([context]) });
}

/** Asks the server that has the session's streams. In another domain, that is not the one that it is connected to. */
async function requestHealth(
  link: SystemLink,
  api: JetStreamApi,
  request: object,
): Promise<{ readonly server: string | undefined; readonly report: HealthReport }> {
  const connected = findStreamServer(api);
  if (connected) {
    const report = await askOne<HealthReport>(link, connected.id, "HEALTHZ", request).catch((error: unknown) => {
      const hasNoResponders = isRelightError(error, "TIMEOUT") && error.context.subject === undefined;
      throw hasNoResponders ? unreachableServer() : error;
    });
    return { server: connected.name, report };
  }

  const domain: string | undefined = parseApiDomain(api.prefix) ?? Reflect.get(api.connection.info ?? {}, "domain");
  interface Answer {
    readonly server?: { readonly name?: string; readonly jetstream?: boolean; readonly domain?: string };
    readonly data?: HealthReport;
  }
  const findAnswer = (replies: readonly Msg[]): Answer | undefined =>
    replies.map(answerIn<Answer>).find(({ server }) => server?.jetstream && server.domain === domain);
  const waitMs = (replies: readonly Msg[]): number => (findAnswer(replies)?.data ? 0 : link.timeoutMs);
  const body = JSON.stringify({ ...request, domain });
  const answer = findAnswer(await gather(link, "$SYS.REQ.SERVER.PING.HEALTHZ", waitMs, body));
  if (!answer?.data) throw unreachableServer();
  return { server: answer.server?.name, report: answer.data };
}

const unreachableServer = (): RelightError =>
  new RelightError("SITE_INCOMPLETE", "the system account cannot reach the stream's server");
