import { overwritesMessages } from "../../jetstream/limit-of.ts";
import type { Session } from "../../jetstream/session.ts";
import type { FollowedStream } from "./followed-stream.ts";

/** The most consumers that Relight keeps open in an account, and how many of them get a connection of their own. */
export const mostTails = 256;
const mostHeavyTails = 4;
/** Messages in a second from which a connection pays. */
const heavyMessages = 1_000;
/** A stream without a message for this long is quiet. */
export const quietMs = 60_000;

/**
 * Busy buckets get the consumers first, then other busy streams, and then quiet buckets. `free`: how many there may be.
 * Returns the streams that have one, or will have as soon as they can.
 */
export function placeTails(
  session: Session,
  streams: Iterable<FollowedStream>,
  free: number,
): ReadonlySet<FollowedStream> {
  const quietBefore = performance.now() - quietMs;
  const isBusy = ({ activity }: FollowedStream): boolean => activity.at > quietBefore;
  const overwrites = ({ info }: FollowedStream): boolean => overwritesMessages(info.config);
  // Among equals, those that have a consumer keep it.
  const rank = (one: FollowedStream): number => 4 * +isBusy(one) + 2 * +overwrites(one) + +Boolean(one.feed.tail);
  const all = [...streams].filter((one) => !one.end && (one.feed.hasTail || isBusy(one) || overwrites(one)));
  const wanting = all.filter((one) => (isBusy(one) || overwrites(one)) && one.feed.mayTail(session, one.info));
  const chosen = new Set(wanting.sort((a, b) => rank(b) - rank(a)).slice(0, Math.max(0, free)));
  let heavy = all.filter(({ feed }) => feed.tail?.isHeavy).length;
  for (const stream of all) {
    const { feed, info, activity, isStepping } = stream;
    if (isStepping || feed.needsProof) continue;
    const isHeavy = isBusy(stream) && activity.messages >= heavyMessages && heavy < mostHeavyTails;
    if (!chosen.has(stream)) feed.closeTail();
    else if (!feed.tail || (isHeavy && !feed.tail.isHeavy)) {
      feed.openTail(session, info, isHeavy);
      if (isHeavy) heavy++;
    }
  }
  return chosen;
}
