import type { ConsumerInfo, StreamInfo } from "../../jetstream/api-types.ts";
import type { Session } from "../../jetstream/session.ts";
import { timings } from "../../jetstream/timings.ts";
import type { FormerConsumer } from "../../repository/snapshots/stream-record.ts";
import type { Context } from "../../system/context.ts";
import { until } from "../../system/until.ts";
import { shortNameList } from "../../text/text.ts";
import { isAhead } from "../loss/former-consumers.ts";

/**
 * Finds consumers whose position is beyond the stream's last sequence. It confirms them with the server, because a
 * busy stream has grown since it was listed, and a new leader may lag. Throws what the API throws.
 */
export async function findConsumersAhead(
  context: Context,
  { api }: Pick<Session, "api">,
  listed: StreamInfo,
  consumers: readonly ConsumerInfo[],
): Promise<readonly string[]> {
  // The consumers of a stream that has just been replaced say nothing of the new one.
  const aheadOf = ({ state, created }: StreamInfo): string[] =>
    consumers
      .filter((consumer) => created === listed.created && isAhead(consumer, state.last_seq))
      .map(({ name }) => name);
  if (aheadOf(listed).length === 0) return [];
  const recheck = async (): Promise<string[]> => aheadOf(await api.streamInfo(listed.config.name));
  // Publishers soon pass a consumer that is ahead, so a stream with one replica is asked only once.
  if ((listed.config.num_replicas ?? 1) === 1) return await recheck();
  return await until(context, timings.leaderCatchesUp, recheck, (names) => names.length === 0);
}

/**
 * The warning about consumers that skip messages, if any. `ahead`: those that are beyond the stream's end now.
 * `former`: the record's history of consumers, which includes those that were ahead earlier. Pure.
 */
export function skippingText(ahead: readonly string[], former: readonly FormerConsumer[] = []): string | undefined {
  const names = [...new Set([...ahead, ...former.filter(({ cause }) => cause === "ahead").map(({ name }) => name)])];
  if (names.length === 0) return undefined;
  const isOne = names.length === 1;
  const who = `${isOne ? "consumer" : "consumers"} ${shortNameList(names.map((name) => `"${name}"`))}`;
  if (ahead.length > 0)
    return `${who} ${isOne ? "is" : "are"} ahead of the stream's last sequence and will skip new messages`;
  const isStateLost = former.every((entry) => entry.cause !== "ahead" || entry.isStateLost);
  if (isStateLost)
    return `${who} lost ${isOne ? "its position" : "their positions"} on the server and may have skipped messages`;
  return `${who} ${isOne ? "was" : "were"} ahead of the stream's last sequence and skipped messages`;
}
