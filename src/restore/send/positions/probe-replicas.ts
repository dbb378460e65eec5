import { nuid } from "@nats-io/nats-core";
import { ignoring } from "../../../errors.ts";
import { gotNoAnswer, hasErrCode } from "../../../jetstream/api-error.ts";
import { ApiErrorCode } from "../../../jetstream/api-error-codes.ts";
import type { ConsumerInfo, StreamConfig } from "../../../jetstream/api-types.ts";
import { readerConfig, verifyConsumerDescription } from "../../../jetstream/capture/own-consumers.ts";
import type { JetStreamApi } from "../../../jetstream/jetstream-api.ts";
import { timings } from "../../../jetstream/timings.ts";
import type { Context } from "../../../system/context.ts";
import { retry } from "../../../system/until.ts";

const timeoutMs = 1_000;
/** The server removes the consumer after this long, if this process dies first. */
const inactiveNs = 5_000_000_000;

/** A consumer would change what a queue or an interest stream retains, or take the slot of an application's. Pure. */
export const mayProbeReplicas = ({ retention = "limits", max_consumers }: StreamConfig): boolean =>
  retention === "limits" && !(Number(max_consumers) > 0);

/**
 * Reads the last sequence from the store of one replica, which the cluster picks at random. A temporary consumer with a
 * single replica starts after that server's own last message. Undefined if the consumer cannot be created.
 */
export async function probeReplica(
  context: Context,
  api: JetStreamApi,
  { name: stream, consumer_limits }: StreamConfig,
): Promise<{ readonly server: string; readonly lastSequence: number } | undefined> {
  const name = `relight_verify_${nuid.next()}`;
  const reader = readerConfig(consumer_limits, { from: 1, inactiveNs });
  const config = { ...reader, name, deliver_policy: "new", description: verifyConsumerDescription };
  let mayExist = true;
  const info = await api
    .request<ConsumerInfo>(`CONSUMER.CREATE.${stream}.${name}`, { stream_name: stream, config }, { timeoutMs })
    .catch((error: unknown) => {
      mayExist = gotNoAnswer(error);
      return ignoring()(error);
    });
  if (mayExist) await removeProbe(context, api, stream, name);
  const server = info?.cluster?.leader;
  return info && server ? { server, lastSequence: info.delivered.stream_seq } : undefined;
}

const isNotFound = hasErrCode(ApiErrorCode.consumerNotFound);

/**
 * Repeats the deletion until a server confirms it. "Not found" proves nothing: the meta leader says that until it has
 * applied the creation, which on a busy cluster is after the request has timed out, or after a follower has answered it.
 * The wait outlasts `inactiveNs`, so a consumer whose deletion is never confirmed has expired by then.
 */
async function removeProbe(context: Context, api: JetStreamApi, stream: string, name: string): Promise<void> {
  const remove = (): Promise<unknown> => api.request(`CONSUMER.DELETE.${stream}.${name}`, undefined, { timeoutMs });
  await retry(context, timings.assignment, remove, (error) => isNotFound(error) || gotNoAnswer(error)).catch(
    ignoring(),
  );
}
