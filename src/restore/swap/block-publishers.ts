import { headers } from "@nats-io/nats-core";
import { isRelightError } from "../../errors.ts";
import type { StreamConfig, StreamInfo } from "../../jetstream/api-types.ts";
import { mayBeClustered } from "../../jetstream/clustering.ts";
import { retryUntilFound } from "../../jetstream/retry-until-found.ts";
import type { Session } from "../../jetstream/session.ts";
import { setAside, withoutAside, withoutExpiry } from "../../jetstream/set-aside-config.ts";
import type { Context } from "../../system/context.ts";
import { until } from "../../system/until.ts";
import { isBlockable } from "./closed-config.ts";
import { fetchLeaderInfo } from "./leader-info.ts";
import { stillChanging } from "./swap-errors.ts";
import type { SwapOrder } from "./swap-order.ts";

/** How long in-flight messages may take to be stored. */
const drainMs = 15_000;

/**
 * Blocks publishers by renaming the subjects, and returns the stream once its in-flight messages are stored. Publishers
 * get "no responders". A mirror cannot be blocked, but its origin has its messages.
 *
 * Throws SOURCE_CHANGED if the stream does not drain, and API errors. The stream may stay blocked in both cases.
 */
export async function blockPublishers(
  context: Context,
  session: Session,
  { config }: StreamInfo,
  { pausesExpiry }: Pick<SwapOrder, "pausesExpiry"> = {},
): Promise<StreamInfo> {
  if (!isBlockable(config)) return await awaitDrained(context, session, config, 0);
  const blocked = setAside(withoutAside(config), "blocked");
  await update(session, pausesExpiry ? withoutExpiry(blocked) : blocked);
  return await awaitDrained(context, session, config, await lastAccepted(session, blocked));
}

/** Polls until the stream has stored the `accepted` sequence. If that is unknown, two readings must agree. */
async function awaitDrained(
  context: Context,
  session: Session,
  config: StreamConfig,
  accepted: number | undefined,
): Promise<StreamInfo> {
  const quietMs = session.api.topology === "standalone" ? 50 : 250;
  const everyMs = accepted === undefined ? quietMs : 10;
  let previousSequence: number | undefined;
  const ask = async (): Promise<StreamInfo | undefined> => {
    const info = await fetchLeaderInfo(session, config.name, context);
    if (!info) throw stillChanging(config.name);
    const { last_seq } = info.state;
    const isDrained = accepted === undefined ? last_seq === previousSequence : last_seq >= accepted;
    previousSequence = last_seq;
    return isDrained ? info : undefined;
  };
  const info = await until(context, { withinMs: drainMs, everyMs }, ask);
  if (!info) throw stillChanging(config.name);
  return info;
}

/** Gives a stream its real configuration, so that it takes messages. Throws what the API throws. */
export const openStream = (session: Session, config: StreamConfig): Promise<StreamInfo> =>
  retryUntilFound(session.api, () => update(session, config));

/** Updates are idempotent, so a timeout is retried. */
async function update({ api }: Session, config: StreamConfig): Promise<StreamInfo> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await api.updateStream(config);
    } catch (error) {
      if (attempt === 3 || !isRelightError(error, "TIMEOUT")) throw error;
    }
  }
}

/** A 2.15 cluster may never listen for a stream whose restore lost its client. `info` must be set aside. */
export const isDeaf = async (session: Session, { config }: StreamInfo): Promise<boolean> =>
  mayBeClustered(session.api) && (await lastAccepted(session, config)) === undefined;

/**
 * The last sequence that the stream has accepted, which it may not have stored yet. A message that expects an impossible
 * sequence waits behind all others, and its refusal names the real one. Undefined if that cannot be asked.
 */
async function lastAccepted({ api }: Session, { subjects, no_ack }: StreamConfig): Promise<number | undefined> {
  const [subject] = subjects ?? [];
  if (subject === undefined || no_ack === true) return undefined;
  const expecting = headers();
  expecting.set("Nats-Expected-Last-Sequence", String(Number.MAX_SAFE_INTEGER));
  const literal = subject.replace(/(?<=\.)[*>](?=\.|$)/g, "_");
  const answer = await api.connection.request(literal, "", { timeout: 2_000, headers: expecting }).catch(() => {});
  const [, last] = /"err_code":10071,"description":"[^"]*?(\d+)"/.exec(answer?.string() ?? "") ?? [];
  return last === undefined ? undefined : Number(last);
}
