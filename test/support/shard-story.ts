import type { RepositoryBackup, RepositoryBackupOptions } from "../../src/backup/repository/backup-to-repository.ts";
import type { Shard } from "../../src/repository/shard.ts";
import type { RepositoryStory } from "./repository-story.ts";
import { createStream } from "./stream-setup.ts";

export const shardsOf = (count: number): Shard[] => Array.from({ length: count }, (_, index) => ({ index, count }));

/** Creates S0, S1 and so on, each with one message more than its number. */
export async function addStreams(story: RepositoryStory, count: number): Promise<string[]> {
  const names = Array.from({ length: count }, (_, index) => `S${index}`);
  for (const [index, name] of names.entries()) {
    await createStream(story.server.nc, { name, subjects: [`${name}.>`] });
    await story.publish(name, index + 1);
  }
  return names;
}

/** Runs shards at the same time, each like a process of its own. */
export function backUpShards(
  story: RepositoryStory,
  shards: readonly Shard[],
  options: Partial<RepositoryBackupOptions> = {},
): Promise<RepositoryBackup[]> {
  return Promise.all(shards.map(async (shard) => await story.backUp(await story.open(), { ...options, shard })));
}
