import type { StreamInfo } from "../../jetstream/api-types.ts";
import { mayBeClustered } from "../../jetstream/clustering.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { versionRules } from "../../jetstream/version-rules.ts";

/**
 * Whether a cluster has stored this stream from a transfer that lost its client, and will never start it. Such a stream
 * answers as a complete one does, but takes no messages. `backupCreated`: the creation time in its backup, if the original
 * stream is known to be gone. A stream with one replica and no consumer may show no other sign. Throws what the API throws.
 * Source: nats-server server/jetstream_api.go (`processStreamRestore`).
 */
export async function isAbandoned(
  api: JetStreamApi,
  { config, cluster, created, state }: StreamInfo,
  backupCreated?: string,
): Promise<boolean> {
  if (!mayBeClustered(api) || !versionRules(api.hostVersion).keepsAbandonedRestores) return false;
  if ((config.num_replicas ?? 1) > 1)
    return Boolean(cluster?.leader) && !cluster?.raft_group && !cluster?.replicas?.length;
  // When the cluster starts a stream, it gives it a new creation time, and takes its consumers over.
  if (Date.parse(created) === Date.parse(backupCreated ?? "")) return true;
  if (state.consumer_count === 0) return false;
  const { consumers, missing } = await api.consumers(config.name);
  // An ephemeral consumer may have just ended.
  return consumers.length + missing.length === 0 && (await api.streamInfo(config.name)).state.consumer_count > 0;
}
