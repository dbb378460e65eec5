import { ignoring } from "../../errors.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { findMessage } from "../../jetstream/capture/find-message.ts";
import { mayBeClustered } from "../../jetstream/clustering.ts";
import { comparedStream, differingFields } from "../../jetstream/compared-config.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { mayGetMessages } from "../../jetstream/link-limit.ts";
import { holderOf, isUnopened } from "../../jetstream/name-holder.ts";
import type { Session } from "../../jetstream/session.ts";
import { withoutAside } from "../../jetstream/set-aside-config.ts";
import { timings } from "../../jetstream/timings.ts";
import { type Context, clockOf } from "../../system/context.ts";
import { until } from "../../system/until.ts";
import { findOrFree } from "./contested-name.ts";
import { fetchLeaderInfo } from "./leader-info.ts";
import type { LiveStream } from "./next-step.ts";
import { toStreamMark } from "./stream-mark.ts";
import { allOf, findPlannedFact, hasDeleted, savedStreams, since } from "./swap-facts.ts";
import type { ServerFact } from "./swap-job.ts";

/** A slower response may be stale, because this process may have been suspended meanwhile. */
const freshMs = 250;

/**
 * Reads the stream from its leader. Returns undefined if the name is free.
 *
 * A failed restore can leave a cluster with a name that has no working stream. Such a name is deleted, except with
 * `isSending`, when the running transfer has reserved it. Throws the errors of `fetchLeaderInfo`.
 */
export function findFresh(
  context: Context,
  session: Session,
  facts: readonly ServerFact[],
  isSending: boolean,
): Promise<StreamInfo | undefined> {
  const ask = (): Promise<StreamInfo | undefined> => askFresh(context, session, facts, isSending);
  // Even the meta leader may lag behind, and not know a new stream yet.
  const isNew = allOf(since(facts, "planned", "deleting"), "restored").length > 0;
  return isNew && session.api.topology !== "standalone" ? until(context, timings.assignment, ask) : ask();
}

async function askFresh(
  context: Context,
  session: Session,
  facts: readonly ServerFact[],
  isSending: boolean,
): Promise<StreamInfo | undefined> {
  const { api } = session;
  const { name } = findPlannedFact(facts).order.entry.config;
  const clock = clockOf(context);
  const isGone = hasDeleted(facts) || !findPlannedFact(facts).live;
  const hasFailed = allOf(facts, "setback").length > 0 || findPlannedFact(facts).work === "create";
  const mayBeOrphaned = isGone && hasFailed && !isSending && mayBeClustered(api);
  // Every response is late on a slow link, so the limit adapts to the previous round trip.
  for (let allowedMs = freshMs; ;) {
    const began = clock.now();
    const info = mayBeOrphaned ? await findOrFree(context, api, name) : await fetchLeaderInfo(session, name, context);
    const tookMs = clock.now() - began;
    if (tookMs <= allowedMs) return info;
    allowedMs = 2 * tookMs;
  }
}

/**
 * Lets a creation skip two requests, which matters for thousands of streams. It assumes at first that the name is free,
 * because the server rejects the restore otherwise. A stream that was restored open needs no further check. Returns
 * undefined if the server has to be asked. Pure.
 */
export function knownWithoutLook(facts: readonly ServerFact[]): { readonly info: StreamInfo | undefined } | undefined {
  const { work, isContinued } = findPlannedFact(facts);
  const last = facts.at(-1);
  if (work !== "create") return undefined;
  if (last?.kind === "planned" && !isContinued) return { info: undefined };
  return last?.kind === "restored" && !holderOf(last.done.info).stage ? last.done : undefined;
}

/** Converts the server's response to the input of the state machine. */
export async function liveStream(
  { api }: Session,
  facts: readonly ServerFact[],
  info: StreamInfo,
): Promise<LiveStream> {
  const { order } = findPlannedFact(facts);
  const stage = (await order.content?.stageOf?.(info)) ?? stageFromConfig(info);
  const planned = order.keeps && savedStreams(facts).length === 0 ? order.live : undefined;
  return {
    ...toStreamMark(info),
    stage,
    differsFromPlan: planned !== undefined && (await differs(api, planned, info)),
  };
}

function stageFromConfig(info: StreamInfo): LiveStream["stage"] {
  const holder = holderOf(info);
  if (holder.stage === "blocked") return "blocked";
  return isUnopened(holder) ? "closed" : "open";
}

async function differs(api: JetStreamApi, planned: StreamInfo, now: StreamInfo): Promise<boolean> {
  const settingsOf = ({ config }: StreamInfo): ReturnType<typeof comparedStream> =>
    comparedStream(withoutAside(config));
  if (differingFields(settingsOf(planned), settingsOf(now)).length > 0) return true;
  const { last_seq: seq, last_ts, messages } = planned.state;
  if (messages === 0 || now.state.last_seq <= seq || !mayGetMessages(api, now)) return false;
  // Somebody else's merge may have put an old message there, and moved the live one.
  const message = await findMessage(api, now, { seq }).catch(ignoring());
  return message !== undefined && message.timeMs < Date.parse(last_ts);
}
