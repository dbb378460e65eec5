import { headers } from "@nats-io/nats-core";
import { isRelightError } from "../../errors.ts";
import type { StreamConfig, StreamInfo } from "../../jetstream/api-types.ts";
import { retryUntilFound } from "../../jetstream/retry-until-found.ts";
import type { Session } from "../../jetstream/session.ts";
import { setAside, withoutAside } from "../../jetstream/set-aside-config.ts";
import type { Context } from "../../system/context.ts";
import { until } from "../../system/until.ts";
import { isBlockable } from "./closed-config.ts";
import { fetchLeaderInfo } from "./leader-info.ts";
import { stillChanging } from "./swap-errors.ts";

/** How long the messages that were on their way may take to be stored. */
const drainMs = 15_000;

/**
 * Makes a stream take no more messages, and returns it once it has stored those that were on their way. Publishers get
 * "no responders". A mirror cannot be blocked: its origin has acknowledged what it gets.
 *
 * Throws SOURCE_CHANGED if it does not come to rest, and what the API throws. The stream may be blocked then.
 */
export async function blockPublishers(context: Context, session: Session, { config }: StreamInfo): Promise<StreamInfo> {
  const { api } = session;
  const blocked = setAside(withoutAside(config), "blocked");
  if (isBlockable(config)) await update(session, blocked);
  const accepted = isBlockable(config) ? await lastAccepted(session, blocked) : 0;
  const everyMs = accepted !== undefined ? 10 : api.topology === "standalone" ? 50 : 250;
  let before: number | undefined;
  const isAtRest = (info: StreamInfo | undefined): boolean => {
    const earlier = before;
    const last = info?.state.last_seq ?? 0;
    before = last;
    return Boolean(config.mirror) || (accepted === undefined ? last === earlier : last >= accepted);
  };
  const ask = async (): Promise<StreamInfo | undefined> => {
    const info = await fetchLeaderInfo(session, config.name, context);
    if (!info) throw stillChanging(config.name);
    return isAtRest(info) ? info : undefined;
  };
  const info = await until(context, { withinMs: drainMs, everyMs }, ask);
  if (!info) throw stillChanging(config.name);
  return info;
}

/** Gives a stream its real configuration, so that it takes messages. Throws what the API throws. */
export const openStream = (session: Session, config: StreamConfig): Promise<StreamInfo> =>
  retryUntilFound(session.api, () => update(session, config));

/** An update does no harm if it is repeated, so a timeout is answered with another one. */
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
  session.api.connection.info?.cluster !== undefined && (await lastAccepted(session, config)) === undefined;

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
