import assert from "node:assert/strict";
import { backupToRepository, type RepositoryBackupOptions } from "../../src/backup/repository/backup-to-repository.ts";
import type { KeptProgress } from "../../src/backup/repository/kept-progress.ts";
import { RelightError } from "../../src/errors.ts";
import { pendingPrefix } from "../../src/repository/runs/prune-notes.ts";
import { readStream } from "./read-stream.ts";
import type { RepositoryStory } from "./repository-story.ts";

export const mebibyte = 1024 * 1024;

/**
 * Runs a backup until it has cut this many MiB into segments, and then closes its connections or cancels it. The link
 * stalls a little later, so that the run cannot finish. Returns what the run says it has kept.
 */
export async function interruptBackup(
  story: RepositoryStory,
  mebibytes: number,
  how: "disconnect" | "cancel",
  options: Partial<RepositoryBackupOptions> = {},
): Promise<KeptProgress | undefined> {
  const { proxy, session } = await story.server.through();
  const cancel = new AbortController();
  void proxy.stallAfter("toClient", (mebibytes + 4) * mebibyte);
  const read = Promise.withResolvers<void>();
  let kept: KeptProgress | undefined;
  const running = backupToRepository(await story.open(), session, {
    tool: "test",
    signal: cancel.signal,
    onRead: (done) => done >= mebibytes * mebibyte && read.resolve(),
    onKept: (progress) => {
      kept = progress;
    },
    ...options,
  });
  await Promise.race([read.promise, running]);
  if (how === "cancel") cancel.abort(new RelightError("CANCELLED", "cancelled"));
  else void session.api.connection.close();
  await proxy.stop();
  if (how === "cancel") await assert.rejects(running);
  else assert.ok((await running).results.some(({ status }) => status === "failed"));
  return kept;
}

/** Backs up without a fault, and compares a restore with the server. Returns the MiB that the backup read and stored. */
export async function finishBackup(
  story: RepositoryStory,
  stream: string,
  options: Partial<RepositoryBackupOptions> = {},
) {
  const { proxy, session } = await story.server.through();
  const { snapshot, results } = await backupToRepository(await story.open(), session, { tool: "test", ...options });
  for (const result of results) if (result.status === "failed") throw result.error;
  await assertWhole(story, stream);
  return { snapshot, read: proxy.bytes("toClient") / mebibyte, stored: snapshot.addedBytes / mebibyte };
}

/** Restores the latest backup of a stream under another name, and compares every message with the original. */
export async function assertWhole(story: RepositoryStory, stream: string): Promise<void> {
  const restored = await story.restored({ streams: [stream] }, await story.open());
  assert.deepEqual(restored.messages, (await readStream(story.server.nc, stream)).messages);
}

export const checkpointsOf = ({ store }: RepositoryStory) => store.list(pendingPrefix);

export const mebibytesIn = async ({ store }: RepositoryStory): Promise<number> =>
  (await store.list("packs/")).reduce((sum, { bytes }) => sum + bytes, 0) / mebibyte;

export const assertBelow = (actual: number, limit: number, what: string): void =>
  assert.ok(actual < limit, `${what}: ${actual.toFixed(1)} MiB, expected below ${limit}`);
