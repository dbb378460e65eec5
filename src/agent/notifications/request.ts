import { setImmediate } from "node:timers/promises";
import type { NatsConnection } from "@nats-io/nats-core";
import { RelightError } from "../../errors.ts";
import { permissionDenied } from "../../jetstream/permission-denied.ts";
import { onRefusedPublish } from "../../jetstream/wire/wire.ts";
import { type Context, clockOf } from "../../system/context.ts";
import { jsonWithoutSecrets } from "../../text/without-secrets.ts";
import type { Receiver } from "../configuration/receiver.ts";

const answerMs = 10_000;
const mostRedirects = 5;

export interface Call extends Context {
  readonly method: "GET" | "POST" | "OPTIONS";
  /** Sent as JSON. */
  readonly content?: object;
  /** Other statuses than 2xx that count as a success. */
  readonly accepted?: readonly number[];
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

async function follow(receiver: Receiver, call: Call): Promise<void> {
  const { method, content, accepted = [], followsAll = method === "GET", signal = null } = call;
  let url = new URL(receiver.url);
  let { headers } = receiver;
  for (let redirects = 0; ; redirects++) {
    const response = await fetch(url, {
      method,
      redirect: "manual",
      signal,
      ...(content
        ? { headers: { "content-type": "application/json", ...headers }, body: jsonWithoutSecrets(content) }
        : { headers }),
    }).catch((error: unknown) => {
      throw new RelightError("CONNECT_FAILED", reasonOf(error), {
        hint: "Check the address, and that this host can reach it.",
      });
    });
    await response.body?.cancel().catch(() => {});
    const { ok, status } = response;
    if (ok || accepted.includes(status)) return;
    const location = status >= 300 && status < 400 ? response.headers.get("location") : null;
    const next = location === null ? null : URL.parse(location, url.href);
    // The other redirects turn a POST into a GET without the alarm, which a login page or a home page then accepts.
    const keepsRequest = followsAll || status === 307 || status === 308;
    if (!next || !keepsRequest || redirects === mostRedirects || next.username || next.password) {
      throw refusal(status, next);
    }
    // Credentials are only for the server that the configuration names.
    if (next.origin !== url.origin) headers = {};
    url = next;
  }
}

/** Tests an address without any effect there. A server that does not know OPTIONS has answered, too. */
export const knock = (receiver: Receiver, call: Pick<Call, "followsAll" | keyof Context> = {}): Promise<void> =>
  request(receiver, { ...call, method: "OPTIONS", accepted: [400, 405, 501] });

function refusal(status: number, redirect: URL | null): RelightError {
  const refused = (meaning: string, hint: string): RelightError =>
    new RelightError("CONNECT_FAILED", `status ${status}${meaning}`, { hint, context: { status } });
  if (redirect) {
    const hint = "Correct the address: it has moved or is wrong, or a login page is in the way.";
    return refused(`, a redirect to ${redirect.protocol}//${redirect.host}`, hint);
  }
  if (status === 401 || status === 403) {
    return refused(", access is refused", "Check the receiver's `user` and `password`, `token` or `headers`.");
  }
  if (status === 404 || status === 410) return refused(", the address is unknown there", "Correct the address.");
  return refused("", "Check the address, and read the receiver's log.");
}

/** `fetch` hides the reason in the cause. Its own message may show the whole address. */
function reasonOf(error: unknown): string {
  const { name, cause } = error as Error;
  if (cause instanceof Error) return cause.message.trim() || String((cause as NodeJS.ErrnoException).code);
  return name === "TimeoutError" ? `no answer within ${answerMs / 1_000} s` : `the request failed (${name})`;
}

/** Resolves when the server has accepted the message. Throws PERMISSION_DENIED, and what the connection throws. */
export async function publishAlarms(connection: NatsConnection, subject: string, message: string): Promise<void> {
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
