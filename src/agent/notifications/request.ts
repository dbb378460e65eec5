import { setImmediate } from "node:timers/promises";
import type { NatsConnection } from "@nats-io/nats-core";
import { isRelightError, RelightError } from "../../errors.ts";
import { permissionDenied } from "../../jetstream/permission-denied.ts";
import { onRefusedPublish } from "../../jetstream/wire/wire.ts";
import { type Context, clockOf } from "../../system/context.ts";
import { jsonWithoutSecrets } from "../../text/without-secrets.ts";
import type { Receiver } from "../configuration/receiver.ts";
import { type Answer, exchange } from "./exchange.ts";

const answerMs = 10_000;
const maxRedirects = 5;

export interface Call extends Context {
  readonly method: "GET" | "POST" | "OPTIONS";
  /** Sent as JSON. */
  readonly content?: object;
  /** Other answers than 2xx that count as a success. */
  readonly accepts?: (answer: Answer) => boolean;
  /** Whether it may follow the redirects that lose a POST. Default: only a GET may. */
  readonly followsAll?: boolean | undefined;
}

/** Throws CONNECT_FAILED unless the request itself got a 2xx. The error shows no more of an address than its host. */
export async function request(receiver: Receiver, call: Call): Promise<void> {
  const late = new AbortController();
  const cancel = clockOf(call).after(answerMs, () => late.abort(new DOMException("no answer", "TimeoutError")));
  await follow(receiver, { ...call, signal: AbortSignal.any([late.signal, call.signal ?? late.signal]) }).finally(
    cancel,
  );
}

async function follow(receiver: Receiver, call: Call & { readonly signal: AbortSignal }): Promise<void> {
  const { method, content, accepts, followsAll = method === "GET", signal } = call;
  const body = content && jsonWithoutSecrets(content);
  let url = new URL(receiver.url);
  let { headers } = receiver;
  for (let redirects = 0; ; redirects++) {
    const all = content ? { "content-type": "application/json", ...headers } : headers;
    const answer = await exchange(url, { method, headers: all, body, signal }).catch((error: unknown) => {
      if (isRelightError(error)) throw error;
      throw new RelightError("CONNECT_FAILED", reasonOf(signal.aborted ? signal.reason : error), {
        hint: "Check that the URL is correct and reachable from this host.",
      });
    });
    const { status } = answer;
    if ((status >= 200 && status < 300) || accepts?.(answer)) return;
    const location = status >= 300 && status < 400 ? (answer.location ?? null) : null;
    const next = location === null ? null : URL.parse(location, url.href);
    // The other redirects turn a POST into a GET without the alarm, which a login page or a home page then accepts.
    const keepsRequest = followsAll || status === 307 || status === 308;
    if (!next || !keepsRequest || redirects === maxRedirects || next.username || next.password) {
      throw refusal(answer, next);
    }
    // Credentials are only for the server that the configuration names.
    if (next.origin !== url.origin) headers = {};
    url = next;
  }
}

/**
 * Tests an address without any effect there. Servers answer OPTIONS with all kinds of errors although they take a POST,
 * so only refused credentials, an address that is gone for good, and a redirect count against it.
 */
export const knock = (receiver: Receiver, call: Pick<Call, "followsAll" | keyof Context> = {}): Promise<void> =>
  request(receiver, {
    ...call,
    method: "OPTIONS",
    accepts: ({ status }) => status >= 400 && status !== 401 && status !== 410,
  });

/** Slack gives its reason as one word. Any other answer may repeat a secret, and is not shown. */
export const wordIn = ({ reason }: Answer): string | undefined => /^[a-z]+(?:_[a-z]+){1,6}$/.exec(reason)?.[0];

function refusal(answer: Answer, redirect: URL | null): RelightError {
  const { status } = answer;
  const word = wordIn(answer);
  const refused = (meaning: string, hint: string): RelightError =>
    new RelightError("CONNECT_FAILED", `HTTP ${status}${word ? ` (${word})` : ""}${meaning}`, {
      hint,
      context: { status },
    });
  if (redirect) {
    const hint = "Check the URL. The endpoint may have moved, or may be behind a login page.";
    return refused(`, redirected to ${redirect.protocol}//${redirect.host}`, hint);
  }
  if (status === 401 || status === 403) {
    return refused(
      ", access denied",
      "Check the credentials configured for this URL: `user` and `password`, `token` or `headers`.",
    );
  }
  if (status === 404 || status === 410) return refused(", not found", "Check the URL in the configuration file.");
  return refused("", "Check the URL and the logs of the receiving service.");
}

function reasonOf(error: unknown): string {
  const { name, message, code } = error as NodeJS.ErrnoException;
  return name === "TimeoutError" ? `no response within ${answerMs / 1_000} s` : message.trim() || String(code);
}

/** Resolves when the server has accepted the message. Throws PERMISSION_DENIED, and what the connection throws. */
export async function publishAlarms(connection: NatsConnection, subject: string, message: string): Promise<void> {
  if (Buffer.byteLength(message) > (connection.info?.max_payload ?? Number.POSITIVE_INFINITY)) {
    const options = { hint: "Increase max_payload in the NATS server configuration.", context: { isTooLarge: true } };
    throw new RelightError("CONNECT_FAILED", "the notification exceeds the server's max_payload", options);
  }
  const refused = new Set<string>();
  const listening = onRefusedPublish(connection, (one) => refused.add(one));
  try {
    connection.publish(subject, message);
    await connection.flush();
    // A refusal arrives before the answer to the flush, but the client passes it on a little later.
    await setImmediate();
  } finally {
    listening.stop();
  }
  if (refused.has(subject)) throw permissionDenied({ operation: "publish", subject });
}
