import type { Session } from "../../jetstream/session.ts";
import { inParallel } from "../../system/in-parallel.ts";
import type { FollowedStream } from "./followed-stream.ts";
import { quietMs } from "./place-tails.ts";

/** Streams without a consumer that are asked by name in each second, because they have just had messages. */
const maxAskedByName = 256;
/** A consumer that has just been opened has no news yet, so its stream is asked all the same. */
const justNowMs = 2_500;
/** Streams whose consumers are asked in one second. */
const maxConsumerLists = 50;

export const byLatestActivity = (a: FollowedStream, b: FollowedStream): number =>
  a.activity.at === b.activity.at ? 0 : b.activity.at - a.activity.at;

/** Streams that have just had messages do not wait for a list. `now`: by the monotonic clock. */
export function wakeRecent(streams: Iterable<FollowedStream>, now: number): void {
  const recent = [...streams].filter(({ activity, feed }) => now - activity.at < (feed.tail ? justNowMs : quietMs));
  const polledFirst = (a: FollowedStream, b: FollowedStream): number => +a.feed.hasTail - +b.feed.hasTail;
  for (const stream of recent.sort(byLatestActivity).sort(polledFirst).slice(0, maxAskedByName)) stream.wake();
}

/** Asks for the consumers that have waited longest. Never rejects. */
export async function askConsumers(session: Session, streams: Iterable<FollowedStream>, now: number): Promise<void> {
  const asked = withConsumers(streams);
  const dueAt = ({ consumers }: FollowedStream): number => consumers.dueAt(asked.length);
  const due = asked.filter((one) => dueAt(one) <= now + 100).sort((a, b) => dueAt(a) - dueAt(b));
  await Promise.all(due.slice(0, maxConsumerLists).map(({ consumers, info }) => consumers.ask(session, info)));
}

/** Asks for all consumers, those with work first, until the signal is aborted. Never rejects. */
export async function askAllConsumers(
  session: Session,
  streams: Iterable<FollowedStream>,
  signal: AbortSignal,
): Promise<void> {
  const asked = withConsumers(streams).sort((a, b) => a.consumers.dueAt(0) - b.consumers.dueAt(0));
  await inParallel(asked, maxConsumerLists, async ({ consumers, info }) => {
    if (!signal.aborted) await consumers.ask(session, info);
  });
}

const withConsumers = (streams: Iterable<FollowedStream>): FollowedStream[] =>
  [...streams].filter(({ consumers, info, end }) => !end && consumers.exist(info));
