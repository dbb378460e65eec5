import { isRelightError, RelightError } from "../../errors.ts";
import { offlineStreamHint } from "../../hints/offline-stream-hint.ts";
import { silentStream } from "../../jetstream/api-error.ts";
import type { ConsumerInfo, StreamInfo } from "../../jetstream/api-types.ts";
import { isOwnConsumer } from "../../jetstream/capture/own-consumers.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { retryUntilLeader } from "../../jetstream/retry-until-leader.ts";
import type { Session } from "../../jetstream/session.ts";
import { timings } from "../../jetstream/timings.ts";
import type { Context } from "../../system/context.ts";
import { until } from "../../system/until.ts";
import { nameList } from "../../text/text.ts";

/** The stream as its leader has it, or undefined if there is none. Throws STREAM_OFFLINE, and what the API throws. */
export async function fetchLeaderInfo(
  { api }: Session,
  stream: string,
  context: Context = {},
): Promise<StreamInfo | undefined> {
  // Replicas that have just lost their leader do not answer.
  const isPassing = (error: unknown): boolean => isRelightError(error, "TIMEOUT") && api.topology !== "standalone";
  const ask = async (): Promise<{ info: StreamInfo | undefined }> => ({ info: await api.findStream(stream) });
  try {
    return (await retryUntilLeader(context, { stream, patience: timings.election }, ask, isPassing)).info;
  } catch (error) {
    if (!isRelightError(error) || !isPassing(error)) throw error;
    // The default hint suggests a longer timeout, which does not help after a whole election without a response.
    throw new RelightError("TIMEOUT", error.message, { cause: error, context: error.context, hint: offlineStreamHint });
  }
}

/** The consumers of applications. Throws STREAM_OFFLINE if one does not answer: its position would be lost. */
export async function reportedConsumers(
  { api }: Session,
  { config }: StreamInfo,
  context: Context = {},
): Promise<readonly ConsumerInfo[]> {
  const ask = (): ReturnType<JetStreamApi["consumers"]> => api.consumers(config.name);
  const { consumers, missing } = await until(context, timings.election, ask, (list) => list.missing.length === 0);
  if (missing.length > 0) throw silentStream(config.name, `unresponsive consumers: ${nameList(missing)}`);
  return consumers.filter((one) => !isOwnConsumer(one.config));
}
