import assert from "node:assert/strict";
import { mkdirSync } from "node:fs";
import type { RepositoryBackup, RepositoryBackupOptions } from "../../src/backup/repository/backup-to-repository.ts";
import type { Shard } from "../../src/repository/snapshots/shard.ts";
import { assertSameStream } from "./compare-streams.ts";
import { readStream } from "./read-stream.ts";
import { type RelightRun, runRelight } from "./relight-process.ts";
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

let hosts = 0;

/** The words of a command on the story's repository and server. */
export function commandOf(story: RepositoryStory, line: string, url = story.server.server.url): string[] {
  const words = line.split(" ");
  const connects = ["backup", "restore"].includes(words[0] ?? "");
  return [...words, "-r", story.store.address, ...(connects ? ["-s", url] : [])];
}

/** An empty home directory, as a new pod has. */
export function newHost(story: RepositoryStory): string {
  const home = story.server.path(`host-${++hosts}`);
  mkdirSync(home);
  return home;
}

/** Runs a command on a new host, and checks its exit code. */
export async function exits(story: RepositoryStory, code: number, line: string): Promise<RelightRun> {
  const run = await runRelight(newHost(story), commandOf(story, line));
  assert.equal(run.code, code, `${line}:\n${run.stdout}${run.stderr}`);
  return run;
}

/** Reads the streams and deletes them. Returns a check that they are back. */
export async function loseStreams({ server }: RepositoryStory, names: readonly string[]): Promise<() => Promise<void>> {
  const before = await Array.fromAsync(names, (name) => readStream(server.nc, name));
  for (const name of names.toReversed()) await server.session.api.deleteStream(name);
  return async () => {
    for (const one of before) assertSameStream(one, await readStream(server.nc, one.name));
  };
}
