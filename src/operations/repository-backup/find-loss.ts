import { groupDigits } from "../../group-digits.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { limitOf } from "../../jetstream/limit-of.ts";
import type { Unexpected } from "../../repository/snapshot.ts";
import type { StreamRecord } from "../../repository/stream-record.ts";
import { streamMatcher } from "../repository-overview/targets.ts";
import type { ExactState } from "./live-messages.ts";
import type { StoreContext } from "./store-context.ts";

export type Loss = Pick<Unexpected, "code" | "text">;

/** Programs delete single messages every day. A loss is at least this share of the messages, or this many. */
const lossShare = 0.1;
const lossMessages = 1_000;
/** A full stream stays below `max_bytes` by up to one message. This is the servers' default limit for one. */
const messageBytes = 1024 * 1024;
/** The servers of a cluster do not have exactly the same time. */
const clockMarginMs = 5_000;

/** Describes the loss when a stream does not continue its last backup. `text` gives the evidence. */
export const newBranch = (known: StreamRecord, { created }: StreamInfo, text: string): Loss => ({
  code: created === known.created ? "went-back" : "created-anew",
  text,
});

/** Finds out whether more messages of the last backup are gone than the stream's limits explain. */
export function findLoss(
  known: StreamRecord,
  current: ExactState,
  { expectPurges, now }: Pick<StoreContext, "expectPurges" | "now">,
): Loss | undefined {
  if (streamMatcher(expectPurges)(known)) return undefined;
  const { info, live } = current;
  const last = Math.max(info.state.last_seq, live.last);
  const expected = known.live.above(Math.max(pushedOut(known, info, last), expired(known, info, now())));
  const lost = expected.difference(live).count - removable(known, info, last - (known.exactThrough ?? known.through));
  const mayDelete = !(info.config.deny_delete && info.config.deny_purge);
  // `lost` counts only certain losses, which may be a small part of a purge.
  const isHalved = lost === expected.count && live.count < known.live.count / 2;
  const isMany = isHalved || lost >= Math.min(lossMessages, lossShare * known.live.count);
  if (lost <= 0 || (mayDelete && !isMany)) return undefined;
  const gone = `${groupDigits(known.live.difference(live).count)} of the ${groupDigits(known.live.count)}`;
  return {
    code: "messages-lost",
    text: `it lost ${gone} messages of its last backup, which its limits do not explain`,
  };
}

/** The last sequence that `max_msgs` or `max_bytes` can have removed. */
function pushedOut(known: StreamRecord, { config, state }: StreamInfo, last: number): number {
  const room = limitOf(config.max_bytes) - state.bytes;
  const hadCause = last > known.through || config.max_bytes !== known.config.max_bytes;
  const isFull = hadCause && room <= Math.max(messageBytes, state.bytes);
  return Math.max(isFull ? last - state.messages : 0, last - limitOf(config.max_msgs));
}

/** The last sequence that `max_age` can have removed. A record has only a few times, so this errs upwards. */
function expired({ state, segments, through }: StreamRecord, info: StreamInfo, now: string): number {
  const time = Math.max(Date.parse(now), Date.parse(String(info.ts)) || 0);
  const cutOff = time + clockMarginMs - limitOf(info.config.max_age) / 1e6;
  if (Date.parse(state.first_ts) > cutOff) return 0;
  const young = segments.find(({ firstTime }) => firstTime * 1000 > cutOff);
  if (young) return young.first - 1;
  return Date.parse(state.last_ts) > cutOff && info.state.first_seq > state.last_seq ? state.last_seq - 1 : through;
}

/** How many messages the stream may have removed at any position while `added` new ones arrived. */
function removable(known: StreamRecord, { config }: StreamInfo, added: number): number {
  const perSubject = limitOf(config.max_msgs_per_subject);
  // Acknowledgements and lifetimes of single messages leave no trace that we could check.
  const leavesNoTrace = [config, known.config].some(
    (one) => (one.retention ?? "limits") !== "limits" || one.allow_msg_ttl || one.allow_msg_schedules,
  );
  if (leavesNoTrace || perSubject < limitOf(known.config.max_msgs_per_subject)) return Number.POSITIVE_INFINITY;
  if (added <= 0) return 0;
  if (config.allow_rollup_hdrs) return added * perSubject;
  return Number.isFinite(perSubject) ? added : 0;
}
