import { overwritesMessages } from "../../jetstream/limit-of.ts";
import type { Session } from "../../jetstream/session.ts";
import type { FollowedStream } from "./followed-stream.ts";
import { lanes } from "./tail.ts";

/** The most consumers that Relight keeps open in an account, and how many of them get a connection of their own. */
export const maxTails = 256;
const maxOwnLanes = 4;
/** Messages in a second from which a faster lane pays. */
const laneMessages = { shared: 20, own: 4_000 };
/** A stream without a message for this long is quiet. */
export const quietMs = 60_000;

/**
 * Busy buckets get the consumers first, then other busy streams, and then quiet buckets. `free`: how many there may be.
 * `now`: by the monotonic clock. Returns the streams that have one, or will have as soon as they can.
 */
export function placeTails(
  session: Session,
  streams: Iterable<FollowedStream>,
  { free, now }: { readonly free: number; readonly now: number },
): ReadonlySet<FollowedStream> {
  const quietBefore = now - quietMs;
  const isBusy = ({ activity }: FollowedStream): boolean => activity.at > quietBefore;
  const overwrites = ({ info }: FollowedStream): boolean => overwritesMessages(info.config);
  // Among equals, those that have a consumer keep it.
  const rank = (one: FollowedStream): number => 4 * +isBusy(one) + 2 * +overwrites(one) + +Boolean(one.feed.tail);
  const all = [...streams].filter((one) => !one.end && (one.feed.hasTail || isBusy(one) || overwrites(one)));
  const wanting = all.filter((one) => (isBusy(one) || overwrites(one)) && one.feed.mayTail(session, one.info));
  const chosen = new Set(wanting.sort((a, b) => rank(b) - rank(a)).slice(0, Math.max(0, free)));
  let own = all.filter(({ feed }) => feed.tail?.lane === "own").length;
  for (const stream of all) {
    const { feed, info, activity, isStepping } = stream;
    if (isStepping || feed.needsProof) continue;
    const messages = isBusy(stream) ? activity.messages : 0;
    const mayOwn = messages >= laneMessages.own && own < maxOwnLanes;
    const fallbackLane = messages >= laneMessages.shared ? "shared" : "api";
    const lane = mayOwn ? "own" : fallbackLane;
    if (!chosen.has(stream)) feed.closeTail();
    else if (!feed.tail || lanes.indexOf(lane) > lanes.indexOf(feed.tail.lane)) {
      feed.openTail(session, info, lane);
      if (mayOwn) own++;
    }
  }
  return chosen;
}
