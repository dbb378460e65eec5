import { gunzipSync } from "node:zlib";
import { headers, type Msg, type NatsConnection, NoRespondersError } from "@nats-io/nats-core";
import { RelightError } from "../../errors.ts";
import { type Context, clockOf } from "../../system/context.ts";
import { requestError } from "../api-error.ts";

export interface SystemLink extends Context {
  readonly system: NatsConnection;
  /** For one request. */
  readonly timeoutMs: number;
}

/** The JSON of a server's answer. */
export const answerIn = <Answer>({ data }: Pick<Msg, "data">): Answer =>
  JSON.parse((data[0] === 0x1f && data[1] === 0x8b ? gunzipSync(data) : Buffer.from(data)).toString());

/** Asks one server for its VARZ, JSZ or the like. Throws TIMEOUT, PERMISSION_DENIED, API_ERROR, CONNECTION_LOST. */
export async function askOne<Data>(link: SystemLink, serverId: string, what: string, body: object = {}): Promise<Data> {
  link.signal?.throwIfAborted();
  const subject = `$SYS.REQ.SERVER.${serverId}.${what}`;
  // An answer above max_payload would close a leaf connection on its way.
  const compressed = headers();
  compressed.set("Accept-Encoding", "gzip");
  const reply = await link.system
    .request(subject, JSON.stringify(body), { timeout: link.timeoutMs, headers: compressed })
    .catch((error: unknown) => {
      const failure = requestError(subject, error, link.system.isClosed());
      throw failure.code === "JETSTREAM_UNAVAILABLE"
        ? new RelightError("TIMEOUT", "the server is no longer reachable")
        : failure;
    });
  const { data, error } = answerIn<{ data?: Data | null; error?: { description?: string } }>(reply);
  if (data === undefined || data === null) {
    throw new RelightError("API_ERROR", `${what} failed: ${error?.description ?? "no data"}`);
  }
  return data;
}

/**
 * Collects the answers to one request. `waitMs` gets them, and says how long to wait for another one. Without anybody
 * to answer, there are none. Throws PERMISSION_DENIED, CONNECTION_LOST.
 */
export async function gather(
  link: SystemLink,
  subject: string,
  waitMs: (answers: readonly Msg[]) => number,
  body = "",
): Promise<readonly Msg[]> {
  const answers: Msg[] = [];
  const { system, timeoutMs, signal } = link;
  let cancelTimer = (): void => {};
  try {
    const replies = await system.requestMany(subject, body, { strategy: "timer", maxWait: 20 * timeoutMs });
    // Answers that arrived while this process was busy are read first.
    const stopAfter = (ms: number): void => {
      const count = answers.length;
      const stop = (): void => void (answers.length === count && (replies as { stop?(): void }).stop?.());
      cancelTimer();
      cancelTimer = clockOf(link).after(ms, () => setImmediate(stop));
    };
    stopAfter(timeoutMs);
    for await (const reply of replies) {
      answers.push(reply);
      const ms = waitMs(answers);
      if (ms === 0 || signal?.aborted) break;
      stopAfter(ms);
    }
  } catch (error) {
    const failure = requestError(subject, error, system.isClosed());
    if (failure.code !== "TIMEOUT" && !(error instanceof NoRespondersError)) throw failure;
  } finally {
    cancelTimer();
  }
  signal?.throwIfAborted();
  return answers;
}
