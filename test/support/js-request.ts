import { setTimeout as sleep } from "node:timers/promises";
import { type NatsConnection, RequestError, TimeoutError } from "@nats-io/nats-core";

/** How long a server may take to answer, in ms. In a cluster, a request may get lost and is then repeated. */
export const answerMs = 20_000;

/** A single server loses no request, but on a busy machine one can wait long behind megabytes of others. */
export const answerMsOn = (nc: NatsConnection): number => (nc.info?.cluster ? answerMs : 3 * answerMs);

/** An error answer of the JetStream API, for tests. */
export class JsApiError extends Error {
  static override readonly name = "JsApiError";
  /** The server's error code, such as 10059 for "stream not found". 0 if there is none. */
  readonly errCode: number;
  /** The HTTP-like class of the error, such as 404. */
  readonly code: number;
  readonly description: string;

  constructor(
    subject: string,
    error: { readonly code?: number; readonly err_code?: number; readonly description?: string },
  ) {
    super(
      `${subject}: ${error.description ?? "error"} (err_code ${error.err_code ?? "none"}, code ${error.code ?? "none"})`,
    );
    this.name = "JsApiError";
    this.errCode = error.err_code ?? 0;
    this.code = error.code ?? 0;
    this.description = error.description ?? "";
  }
}

export interface JsRequestOptions {
  /** How long to wait for the answer, in ms. Default: `answerMsOn`. */
  readonly timeout?: number;
  /** The prefix of the API's subjects. Default: "$JS.API". */
  readonly prefix?: string;
}

/**
 * Sends one raw JetStream API request and returns the parsed JSON: `jsRequest(nc, "STREAM.INFO.ORDERS")`.
 *
 * It shares no code with `src/jetstream/`, so that tests do not repeat that code's mistakes. A subject that starts with
 * "$" is used unchanged. Throws `JsApiError` for a server's error, and the client's error with the subject if nobody
 * answers.
 */
export async function jsRequest<T = Record<string, unknown>>(
  nc: NatsConnection,
  subject: string,
  body?: unknown,
  options: JsRequestOptions = {},
): Promise<T> {
  const full = subject.startsWith("$") ? subject : `${options.prefix ?? "$JS.API"}.${subject}`;
  for (const until = Date.now() + answerMs; ; await sleep(50)) {
    const ask = (): Promise<T> => requestOnce<T>(nc, full, body, options);
    const answer = await ask().catch((error: Error) => {
      // During an election nobody answers. A question changes nothing, so it can be asked again.
      const mayRepeat = nc.info?.cluster && options.timeout === undefined && /\.(?:INFO|MSG\.GET)\./.test(full);
      return mayRepeat && error.cause instanceof TimeoutError ? ask() : Promise.reject(error);
    });
    if (!full.includes(".STREAM.INFO.") || !isFromFollower(answer) || Date.now() > until) return answer;
  }
}

/** A follower of a new stream may answer before its leader, with less. It then lists the leader among the others. */
function isFromFollower(answer: unknown): boolean {
  const { cluster } = answer as { cluster?: { leader?: string; replicas?: readonly { name: string }[] } };
  return cluster?.replicas?.some(({ name }) => name === cluster.leader) ?? false;
}

async function requestOnce<T>(nc: NatsConnection, full: string, body: unknown, options: JsRequestOptions): Promise<T> {
  const payload = body === undefined ? "" : JSON.stringify(body);
  let text: string;
  try {
    text = (await nc.request(full, payload, { timeout: options.timeout ?? answerMsOn(nc) })).string();
  } catch (error) {
    const why = error instanceof RequestError && error.isNoResponders() ? "nobody answers" : String(error);
    throw new Error(`${full}: ${why}`, { cause: error });
  }
  const parsed = JSON.parse(text) as T & { readonly error?: { readonly code?: number; readonly err_code?: number } };
  if (parsed.error) throw new JsApiError(full, parsed.error);
  return parsed;
}
