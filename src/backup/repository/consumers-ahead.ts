import type { ConsumerInfo, StreamInfo } from "../../jetstream/api-types.ts";
import type { Session } from "../../jetstream/session.ts";
import { timings } from "../../jetstream/timings.ts";
import type { FormerConsumer } from "../../repository/snapshots/stream-record.ts";
import type { Context } from "../../system/context.ts";
import { until } from "../../system/until.ts";
import { shortNameList } from "../../text/text.ts";
import { isAhead } from "../loss/former-consumers.ts";

/**
 * The names of the consumers that are ahead of their stream. A busy stream has moved on since `seen` was read, and a new
 * leader may be a little behind, so the server is asked again. Throws what the API throws.
 */
export async function findConsumersAhead(
  context: Context,
  { api }: Pick<Session, "api">,
  seen: StreamInfo,
  consumers: readonly ConsumerInfo[],
): Promise<readonly string[]> {
  // The consumers of a stream that has just been replaced say nothing of the new one.
  const aheadOf = ({ state, created }: StreamInfo): string[] =>
    consumers.filter((one) => created === seen.created && isAhead(one, state.last_seq)).map(({ name }) => name);
  if (aheadOf(seen).length === 0) return [];
  const ask = async (): Promise<string[]> => aheadOf(await api.streamInfo(seen.config.name));
  // Publishers soon pass a consumer that is ahead, so a stream with one replica is asked only once.
  if ((seen.config.num_replicas ?? 1) === 1) return await ask();
  return await until(context, timings.leaderCatchesUp, ask, (names) => names.length === 0);
}

/** What is wrong with the consumers of a stream, or undefined. `ahead`: those that are ahead now. Pure. */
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
