import { resolve } from "node:path";
import { asRelightError, isRelightError, RelightError } from "../../../errors.ts";
import { shellCommand } from "../../../hints/shell-command.ts";
import type { Repository } from "../../../repository/repository.ts";
import { writeMergeNotes } from "../../../repository/restores/merge-notes.ts";
import { findStatePath } from "../../../system/state-directory.ts";

/** For hints. Unlike the current directory, it is private, and writable in a container. */
const suggestedSafetyDirectory = (): string => findStatePath("safety") ?? resolve("safety");

/** Stores do not report their permissions, so this writes an empty journal entry and deletes it. */
export async function tryWriting(repository: Repository): Promise<void> {
  const { name } = await writeMergeNotes(repository, []);
  await repository.store.delete(name).catch(() => {});
}

/** Call it before anything is changed. Throws the store's errors. */
export async function requireWritable(repository: Repository): Promise<void> {
  await tryWriting(repository).catch((error: unknown) => {
    throw withReadOnlyHint(asRelightError(error));
  });
}

/** Suggests a safety directory after a denied write. It says that nothing was changed, so use it only before a swap. */
export function withReadOnlyHint(error: RelightError): RelightError {
  if (!isRelightError(error, "STORE_DENIED", "FILE_SYSTEM")) return error;
  return withDirectoryHint(error, `${error.message}; nothing was changed`);
}

/** Explains that the repository has failed to take a safety backup, and names a directory to use instead. */
export function withDirectoryHint(error: RelightError, reason = error.message): RelightError {
  const directory = suggestedSafetyDirectory();
  return new RelightError(error.code, `cannot save a safety backup in the repository: ${reason}`, {
    cause: error,
    context: { ...error.context, suggestedSafetyDir: directory },
    hint: `To save the safety backup unencrypted on this host, rerun the command with ${shellCommand`--safety-dir ${directory}`}`,
  });
}
