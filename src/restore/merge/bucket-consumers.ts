// The writes into a live bucket restore no consumer, because a backed-up position means nothing among the new revisions.
import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { isAmong } from "../../jetstream/server-times.ts";
import type { BackupDescription } from "../../source/backup-source.ts";
import { shortNameList } from "../../text/text.ts";

export interface MissingConsumers {
  readonly warnings: readonly string[];
  /** The names of those that went with a deleted bucket. Any other may have been deleted on purpose. */
  readonly lost: readonly string[];
}

/** Finds the durable consumers of the backups that the bucket lacks. `backups`: oldest first. Throws what the API throws. */
export async function findMissingConsumers(
  api: JetStreamApi,
  { config, created }: StreamInfo,
  backups: readonly BackupDescription[],
): Promise<MissingConsumers> {
  const durables = backups.flatMap(({ facts }) => facts.consumers.filter((consumer) => consumer.config.durable_name));
  if (durables.length === 0) return { warnings: [], lost: [] };
  const { consumers, missing: unresponsive } = await api.consumers(config.name);
  const liveNames = new Set([...consumers.map(({ name }) => name), ...unresponsive]);
  const missingNames = new Set(durables.map(({ name }) => name)).difference(liveNames);
  if (missingNames.size === 0) return { warnings: [], lost: [] };

  const ofPreviousBucket = backups.findLast((backup) => backup.created && !isAmong(backup.created, [created]));
  // The server recreates the consumers of mirrors and sources, and one that can expire may have done so.
  const lost = (ofPreviousBucket?.facts.consumers ?? []).filter(
    ({ name, config }) => missingNames.has(name) && !config.sourcing && !config.inactive_threshold,
  );
  return {
    warnings: [`deleted consumers are not restored: ${shortNameList([...missingNames])}`],
    lost: lost.map(({ name }) => name),
  };
}
