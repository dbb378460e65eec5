import { proveArchive } from "../../archive/prove-archive.ts";
import type { StoredStream } from "../../archive/read-backup.ts";
import type { StoredConfiguration } from "../../archive/read-configuration.ts";
import type { ConsumerConfig } from "../../jetstream/api-types.ts";
import type { UpdateSource } from "./update-streams.ts";

interface Consumer {
  readonly name: string;
  readonly config: ConsumerConfig;
}

/** Ephemeral consumers belong to the client that created them. */
const durable = (consumers: readonly Consumer[]): readonly Consumer[] =>
  consumers.filter(({ config }) => config.durable_name !== undefined);

/** Settings from backups in the directories layout. In a backup of the `nats` CLI, the consumers are in the archive. */
export function updateSources(streams: readonly StoredStream[]): UpdateSource[] {
  return streams.flatMap((stored) => {
    const { config, manifest } = stored;
    if (!config) return [];
    const consumers = async (): Promise<readonly Consumer[]> =>
      durable(manifest?.consumers ?? (await proveArchive(stored, {})).facts.consumers);
    return [{ config, consumers }];
  });
}

/** Settings from backups in the configuration layout. */
export const configurationSources = (streams: readonly StoredConfiguration[]): UpdateSource[] =>
  streams.map(({ config, consumers, data }) => ({
    config,
    consumers: () => consumers,
    note: data ? "its messages were not restored: only the settings of an existing stream are updated" : undefined,
  }));
