import { nuid } from "@nats-io/nats-core";
import { ignoring } from "../../../errors.ts";
import type { ConsumerInfo, StreamConfig } from "../../../jetstream/api-types.ts";
import { readerConfig, verifyConsumerDescription } from "../../../jetstream/capture/own-consumers.ts";
import type { JetStreamApi } from "../../../jetstream/jetstream-api.ts";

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
  api: JetStreamApi,
  { name: stream, consumer_limits }: StreamConfig,
): Promise<{ readonly server: string; readonly lastSequence: number } | undefined> {
  const name = `relight_verify_${nuid.next()}`;
  const reader = readerConfig(consumer_limits, { from: 1, inactiveNs });
  const config = { ...reader, name, deliver_policy: "new", description: verifyConsumerDescription };
  const info = await api
    .request<ConsumerInfo>(`CONSUMER.CREATE.${stream}.${name}`, { stream_name: stream, config }, { timeoutMs })
    .catch(ignoring());
  await api.request(`CONSUMER.DELETE.${stream}.${name}`, undefined, { timeoutMs }).catch(ignoring());
  const server = info?.cluster?.leader;
  return info && server ? { server, lastSequence: info.delivered.stream_seq } : undefined;
}
