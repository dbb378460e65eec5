import { silentStream } from "../../jetstream/api-error.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { isLeaderResponse } from "../../jetstream/leader-response.ts";
import type { Session } from "../../jetstream/session.ts";
import type { Clock } from "../../system/clock.ts";

const againMs = 250;

/**
 * Returns what the stream's leader says. A request during an election is lost, so with `insists` it is sent again until
 * the API's timeout. Throws what the API throws, and also if the stream has no leader.
 */
export async function askLeader(clock: Clock, { api }: Session, stream: string, insists: boolean): Promise<StreamInfo> {
  const { promise, resolve, reject } = Promise.withResolvers<StreamInfo>();
  const until = clock.monotonic() + (insists ? api.timeoutMs : 0);
  const ask = (): Promise<void> =>
    api.streamInfo(stream).then((info) => {
      if (isLeaderResponse(info)) resolve(info);
      else if (clock.monotonic() >= until) reject(silentStream(stream, "no stream leader"));
    }, reject);
  // Unlike `until`, this does not wait for the answer that may be lost.
  const stopAsking = insists ? clock.every(againMs, ask) : undefined;
  void ask();
  return await promise.finally(stopAsking);
}
