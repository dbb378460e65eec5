import { RelightError } from "../errors.ts";
import { surveyLeaderVersions } from "./accounts/survey-versions.ts";
import type { StreamInfo } from "./api-types.ts";
import type { JetStreamApi } from "./jetstream-api.ts";
import type { Session } from "./session.ts";
import { type Snapshot, type SnapshotOptions, snapshotStream } from "./snapshot.ts";
import { isReplicatedQueue, snapshotDesyncsQueue } from "./snapshot-hazards.ts";
import type { Wire } from "./wire/wire.ts";

/**
 * The only way in which Relight requests a snapshot, so that no fallback can take one that makes the replicas of a queue
 * diverge. Throws SNAPSHOT_UNSUPPORTED with `context.desyncsQueue` for that, and what {@link snapshotStream} throws.
 */
export async function requestSnapshot(
  { api, apiOptions }: Session,
  connection: Wire,
  info: Pick<StreamInfo, "config" | "state" | "cluster">,
  options: SnapshotOptions,
): Promise<Snapshot> {
  const stream = info.config.name;
  if (await wouldDesyncQueue(api, info)) {
    const message = `a snapshot on nats-server ${api.hostVersion.text} could make the replicas of "${stream}" diverge`;
    throw new RelightError("SNAPSHOT_UNSUPPORTED", message, { context: { stream, desyncsQueue: true } });
  }
  return await snapshotStream(connection, stream, { ...apiOptions, leaderVersion: api.hostVersion, ...options });
}

/** Whether {@link requestSnapshot} refuses this stream. Never throws. */
export async function wouldDesyncQueue(
  api: JetStreamApi,
  info: Pick<StreamInfo, "config" | "state" | "cluster">,
): Promise<boolean> {
  // Without consumers, nothing is acknowledged during the snapshot.
  if (!isReplicatedQueue(info.config) || info.state.consumer_count === 0) return false;
  await surveyLeaderVersions(api, [info]);
  return snapshotDesyncsQueue(info.config, api.hostVersion);
}
