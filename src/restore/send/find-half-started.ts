import { ignoring } from "../../errors.ts";
import type { ConsumerInfo } from "../../jetstream/api-types.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { isLeaderResponse } from "../../jetstream/leader-response.ts";
import { timings } from "../../jetstream/timings.ts";
import { type Context, uncancelled } from "../../system/context.ts";
import { type Patience, until } from "../../system/until.ts";
import { awaitConsumers } from "./await-consumers.ts";

/** A replica that is about to start looks like one that never will, so it gets this long. */
const starting: Patience = { withinMs: 1_500, everyMs: 10, longestPauseMs: 500 };

/**
 * Finds the durable consumers that never start on the server that got the archive. That happens if somebody else creates
 * them during the transfer. Throws what the API throws for the stream.
 *
 * A client gets only the first answer, so either of two signs counts. That server answers without `cluster`. The
 * consumer's leader lists that server as never heard.
 */
export async function findHalfStarted(
  context: Context,
  api: JetStreamApi,
  stream: string,
  names: readonly string[],
): Promise<string[]> {
  // Such a consumer lacks a vote, so its election often takes several seconds.
  await awaitConsumers(uncancelled(context), api, {
    stream,
    names,
    withinMs: timings.election.withinMs,
    isReady: isLeaderResponse,
  });
  const receiver = (await api.findStream(stream).catch(ignoring("TIMEOUT")))?.cluster?.leader;
  const isHalfStarted = async (name: string): Promise<boolean> => {
    let seemsSo = false;
    const hasStarted = await until(uncancelled(context), starting, async () => {
      const info = await api
        .request<ConsumerInfo>(`CONSUMER.INFO.${stream}.${name}`, undefined, { timeoutMs: 500 })
        .catch(ignoring());
      if (!info || !isLeaderResponse(info)) return false;
      seemsSo = true;
      const { cluster } = info;
      return (
        Boolean(cluster) && !cluster?.replicas?.some((one) => one.name === receiver && !one.current && !one.active)
      );
    });
    return seemsSo && !hasStarted;
  };
  const found = await Promise.all(names.map(isHalfStarted));
  return names.filter((_, at) => found[at]);
}
