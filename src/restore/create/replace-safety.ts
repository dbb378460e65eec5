import { resolve } from "node:path";
import { isRelightError } from "../../errors.ts";
import type { Repository } from "../../repository/repository.ts";
import { isDamage } from "../../repository/snapshots/latest-entries.ts";
import type { RestoreJob } from "../job/restore-job.ts";
import type { FoundNote } from "../journal/pending/pending-restores.ts";
import { inDirectories } from "../journal/safety/in-directories.ts";
import { inRepository } from "../journal/safety/in-repository.ts";
import { requireWritable, withDirectoryHint } from "../journal/safety/require-writable.ts";
import { SafetyBackups, type SafetyStore } from "../journal/safety/safety-backups.ts";
import type { SavedPlace } from "../journal/safety/saved-stream.ts";
import type { PreparedRestore } from "../plan/prepare-restore.ts";

/** Undefined if the backups are directories, or the operator has named a directory. */
function defaultRepository({ options, choices }: RestoreJob): Repository | undefined {
  return choices.safetyDirectory === undefined || choices.safetySnapshot ? options.repository : undefined;
}

/**
 * A directory is not encrypted, so a failing repository never falls back to one. The reverse is safe, and is announced.
 */
export function replaceSafety(job: RestoreJob): SafetyBackups {
  const { session, place, context, options } = job;
  const { repository, tool } = options;
  const { onEvent } = context;
  const snapshots = repository ? [inRepository(session, { repository, tool, onEvent, beforeReplacing: true })] : [];
  if (defaultRepository(job)) return new SafetyBackups(snapshots.map(suggestingDirectory));
  const directories = inDirectories(session, { tool, place, onEvent });
  const fallback = repository?.store.asOf ? [] : snapshots;
  return new SafetyBackups([directories, ...fallback], { passesOver: ({ code }) => code === "FILE_SYSTEM" });
}

/** A store can pass the test of the plan and still reject packs, run out of space, or lack packs that are reused. */
function suggestingDirectory(store: SafetyStore): SafetyStore {
  return {
    ...store,
    save: (...args) =>
      store.save(...args).catch((error: unknown) => {
        if (!isRelightError(error)) throw error;
        const isStoreError = isRelightError(error, "STORE_DENIED", "FILE_SYSTEM", "OBJECT_ARCHIVED");
        throw isStoreError || isDamage(error) ? withDirectoryHint(error) : error;
      }),
  };
}

/** Refuses the whole job if its safety backups belong in a repository that rejects writes. Throws the store's errors. */
export async function requireReplaceSafety(job: RestoreJob): Promise<void> {
  const repository = defaultRepository(job);
  if (repository && !job.choices.isReadOnly) await requireWritable(repository);
}

/** The safety backup of an interrupted replacement of this stream, unless that is the backup being restored. */
export function interruptedOriginal(
  notes: readonly FoundNote[],
  { plan, source }: PreparedRestore,
): SavedPlace | undefined {
  const { before } = notes.find(({ restore }) => restore.stream === plan.stream && restore.before)?.restore ?? {};
  if (!before || [source.location, resolve(source.location)].includes(before.backup)) return undefined;
  return before.snapshot ? { snapshot: before.snapshot } : { directory: before.backup };
}
