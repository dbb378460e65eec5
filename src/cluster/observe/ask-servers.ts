import { type NatsConnection, RequestError } from "@nats-io/nats-core";
import { RelightError } from "../../errors.ts";
import { systemClock } from "../../system/clock.ts";
import { type Context, clockOf } from "../../system/context.ts";
import type { Known, Unknown } from "../state/known.ts";
import type { StatszAnswer } from "./server-answers.ts";

export interface PingOptions extends Context {
  /** How long to collect answers after the first one: at most, and always if a server is missing. */
  readonly longestMs: number;
  /** When all of these have answered, others get only a moment more. */
  readonly expected?: ReadonlySet<string> | undefined;
}

/**
 * Asks every server for its identity. Servers report how many there are, but also count those that died in the last
 * minutes. So this ends when that many have answered, or when the time is up. Unknown: nobody answered, as for a user
 * of another account.
 */
export async function pingServers(
  system: NatsConnection,
  { longestMs, expected, ...context }: PingOptions,
): Promise<Known<readonly StatszAnswer[]>> {
  const answers = new Map<string, StatszAnswer>();
  const { signal } = context;
  const clock = clockOf(context);
  const askedAt = clock.monotonic();
  let cancelGraceTimer: (() => void) | undefined;
  let cancelDeadline: (() => void) | undefined;
  try {
    const maxWait = firstAnswerMs + longestMs;
    const replies = await system.requestMany("$SYS.REQ.SERVER.PING", "", { strategy: "timer", maxWait });
    const stop = (): void => (replies as { stop?(): void }).stop?.();
    for await (const reply of replies) {
      signal?.throwIfAborted();
      cancelDeadline ??= systemClock.after(longestMs, stop);
      const answer = reply.json<StatszAnswer>();
      answers.set(answer.server.id, answer);
      if (reportedServerCount(answers) <= answers.size) break;
      const names = new Set([...answers.values()].map(({ server }) => server.name));
      const haveExpectedAnswered =
        expected !== undefined && expected.size > 0 && [...expected].every((name) => names.has(name));
      if (cancelGraceTimer === undefined && haveExpectedAnswered) {
        // Wait for any other servers twice as long as the slowest expected server took.
        const graceMs = Math.max(minGraceMs, 2 * (clock.monotonic() - askedAt));
        cancelGraceTimer = clock.after(graceMs, stop);
      }
    }
  } catch (error) {
    if (signal?.aborted) throw new RelightError("CANCELLED", "the cluster check was cancelled", { cause: error });
    if (answers.size === 0) return whyUnknown(error);
  } finally {
    cancelGraceTimer?.();
    cancelDeadline?.();
  }
  if (answers.size === 0) return { unseen: "no-answer", detail: "no server responded on the system account" };
  return [...answers.values()].sort((a, b) => a.server.name.localeCompare(b.server.name));
}

const minGraceMs = 200;
/** Extra time for the first response, so that a slow link or a busy host is not mistaken for dead servers. */
const firstAnswerMs = 3_000;

/** The highest server count in the responses. Infinity if a server is too old to report one (before 2.10). */
function reportedServerCount(answers: ReadonlyMap<string, StatszAnswer>): number {
  return Math.max(...[...answers.values()].map(({ statsz }) => statsz?.active_servers ?? Number.POSITIVE_INFINITY));
}

/** Asks one server, and unpacks `data` or `error` from its answer. */
export async function askServer<Data>(
  system: NatsConnection,
  serverId: string,
  what: "JSZ" | "HEALTHZ" | "VARZ",
  { body, timeoutMs }: { readonly body: object; readonly timeoutMs: number },
): Promise<Known<Data>> {
  try {
    const subject = `$SYS.REQ.SERVER.${serverId}.${what}`;
    const reply = await system.request(subject, JSON.stringify(body), { timeout: timeoutMs });
    const { data, error } = reply.json<{ data?: Data; error?: { description?: string } }>();
    if (data === undefined || data === null)
      return { unseen: "refused", detail: error?.description ?? "empty response" };
    return data;
  } catch (error) {
    return whyUnknown(error);
  }
}

/** Why a request got no answer. A lost connection counts like servers that do not answer. */
export function whyUnknown(error: unknown): Unknown {
  const text = error instanceof Error ? error.message : String(error);
  const cause = error instanceof Error && error.cause instanceof Error ? error.cause.message : "";
  if (/permissions? violation/i.test(`${text} ${cause}`)) return { unseen: "forbidden", detail: cause || text };
  const hasNoResponders = /no ?responders/i.test(`${(error as Error)?.name} ${text}`);
  if (hasNoResponders || (error instanceof RequestError && error.isNoResponders())) {
    return { unseen: "refused", detail: "no responders (the user is not in the system account)" };
  }
  return { unseen: "no-answer", detail: text };
}
