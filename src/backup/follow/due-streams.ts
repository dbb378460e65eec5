import type { Session } from "../../jetstream/session.ts";
import type { FollowedStream } from "./followed-stream.ts";
import { quietMs } from "./place-tails.ts";

/** Streams without a consumer that are asked by name in each second, because they have just had messages. */
const mostAskedByName = 256;
/** A consumer that has just been opened has no news yet, so its stream is asked all the same. */
const justNowMs = 2_500;
/** Streams whose consumers are asked in one second. */
const mostConsumerLists = 50;

export const newestFirst = (a: FollowedStream, b: FollowedStream): number =>
  a.activity.at === b.activity.at ? 0 : b.activity.at - a.activity.at;

/** Streams that have just had messages do not wait for a list. `now`: by the monotonic clock. */
export function wakeRecent(streams: Iterable<FollowedStream>, now: number): void {
  const recent = [...streams].filter(({ activity, feed }) => now - activity.at < (feed.tail ? justNowMs : quietMs));
  const polledFirst = (a: FollowedStream, b: FollowedStream): number => +a.feed.hasTail - +b.feed.hasTail;
  for (const stream of recent.sort(newestFirst).sort(polledFirst).slice(0, mostAskedByName)) stream.wake();
}

/** Asks for the consumers that have waited longest. Never rejects. */
export async function askConsumers(
  session: Session,
  streams: Iterable<FollowedStream>,
  { isLast, now }: { readonly isLast: boolean; readonly now: number },
): Promise<void> {
  const soon = now + (isLast ? 2_000 : 100);
  const withConsumers = [...streams].filter(({ consumers, info, end }) => !end && consumers.exist(info));
  const dueAt = ({ consumers }: FollowedStream): number => consumers.dueAt(withConsumers.length);
  const due = withConsumers.filter((one) => dueAt(one) <= soon).sort((a, b) => dueAt(a) - dueAt(b));
  await Promise.all(due.slice(0, mostConsumerLists).map(({ consumers, info }) => consumers.ask(session, info)));
}
