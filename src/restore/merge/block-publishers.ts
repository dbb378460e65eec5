import { setTimeout as sleep } from "node:timers/promises";
import { headers } from "@nats-io/nats-core";
import { isRelightError, RelightError } from "../../errors.ts";
import type { StreamConfig, StreamInfo } from "../../jetstream/api-types.ts";
import { asideStage, setAside, withoutAside } from "../../jetstream/aside.ts";
import type { Session } from "../../jetstream/session.ts";
import type { History } from "../../source/merge/history.ts";
import { onceKnown } from "../send/read-back.ts";
import { findLed } from "./live-history.ts";

/** How long the messages that were on their way may take to be stored. */
const drainMs = 15_000;

/**
 * Makes a stream take no more messages, and returns it once it has stored those that were on their way. Publishers get
 * "no responders". A mirror cannot be blocked: its origin has acknowledged what it gets.
 *
 * Throws SOURCE_CHANGED if it does not come to rest, and what the API throws. The stream may be blocked then.
 */
export async function blockPublishers(session: Session, { config }: StreamInfo): Promise<StreamInfo> {
  const { api } = session;
  const blocked = setAside(withoutAside(config), "blocked");
  if (isBlockable(config)) await update(session, blocked);
  const accepted = isBlockable(config) ? await lastAccepted(session, blocked) : 0;
  const pauseMs = accepted !== undefined ? 10 : api.topology === "standalone" ? 50 : 250;
  const until = Date.now() + drainMs;
  for (let before: number | undefined; Date.now() < until; await sleep(pauseMs)) {
    const info = await findLed(session, config.name);
    const last = info?.state.last_seq;
    if (!info) break;
    if (config.mirror || (accepted === undefined ? last === before : info.state.last_seq >= accepted)) return info;
    before = last;
  }
  throw stillChanging(config.name);
}

/** Call this last before a deletion. Throws SOURCE_CHANGED unless the stream is still blocked, and `saved` has it all. */
export async function requireSaved(session: Session, blocked: StreamInfo, saved: History): Promise<void> {
  const { name } = blocked.config;
  const now = await findLed(session, name);
  if (now?.created !== blocked.created) throw stillChanging(name);
  const isBlocked = !isBlockable(now.config) || asideStage(now.config) === "blocked";
  const isSaved = now.state.last_seq <= saved.lastSequence && now.state.messages <= saved.sequences.count;
  if (!now.config.mirror && !(isBlocked && isSaved)) throw stillChanging(name);
}

/** Gives a stream its real configuration, so that it takes messages. Throws what the API throws. */
export const openStream = (session: Session, config: StreamConfig): Promise<StreamInfo> =>
  onceKnown(session, () => update(session, config));

export const isBlockable = ({ mirror, sealed }: StreamConfig): boolean => !mirror && sealed !== true;

export const stillChanging = (stream: string): RelightError =>
  new RelightError("SOURCE_CHANGED", `"${stream}" changed although its publishers were blocked`, {
    context: { stream },
    hint: "A controller may set its configuration back. Pause that for a moment, then run the command again.",
  });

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

/**
 * The last sequence that the stream has accepted, which it may not have stored yet. A message that expects an impossible
 * sequence waits behind all others, and its refusal names the real one. Undefined if that cannot be asked.
 */
export async function lastAccepted({ api }: Session, { subjects, no_ack }: StreamConfig): Promise<number | undefined> {
  const [subject] = subjects ?? [];
  if (subject === undefined || no_ack === true) return undefined;
  const expecting = headers();
  expecting.set("Nats-Expected-Last-Sequence", String(Number.MAX_SAFE_INTEGER));
  const literal = subject.replace(/(?<=\.)[*>](?=\.|$)/g, "_");
  const answer = await api.connection.request(literal, "", { timeout: 2_000, headers: expecting }).catch(() => {});
  const [, last] = /"err_code":10071,"description":"[^"]*?(\d+)"/.exec(answer?.string() ?? "") ?? [];
  return last === undefined ? undefined : Number(last);
}
