import { dirname, join, resolve } from "node:path";
import type { Choices } from "../../restore/plan/choices.ts";
import type { RepositoryFlags } from "./repository-options.ts";
import type { RestoreFlags } from "./restore-options.ts";

interface SafetyFlags extends Pick<RestoreFlags, "ifExists" | "safetyDir">, Pick<RepositoryFlags, "asOf"> {
  readonly safetySnapshot?: boolean;
}

/** Decides where `relight restore` saves a live stream before deleting it: in the repository or a directory. Pure. */
export function chooseSafetyLocation(
  flags: SafetyFlags,
  { usesSystemAccount, safetyDirectory }: { readonly usesSystemAccount: boolean; readonly safetyDirectory: string },
): Pick<Choices, "safetyDirectory" | "safetySnapshot"> {
  const isRepositoryWritable = !flags.asOf;
  // During a merge, the safety backup is the only copy of new messages. It goes to a directory only on request.
  const needsExplicitDirectory = flags.ifExists === "merge" && isRepositoryWritable;
  // A directory cannot be restored through the system account, so it would be useless for a rollback.
  const defaultsToSnapshot = usesSystemAccount && !flags.safetyDir && isRepositoryWritable;
  return {
    safetyDirectory: needsExplicitDirectory ? flags.safetyDir : safetyDirectory,
    safetySnapshot: flags.safetySnapshot ?? defaultsToSnapshot,
  };
}

/** The current directory, unless that is inside the repository: a safety backup is not encrypted. */
export function defaultSafetyDirectory({ repository = process.env.RELIGHT_REPOSITORY }: RepositoryFlags): string {
  const currentDirectory = process.cwd();
  if (!repository) return currentDirectory;
  const repositoryPath = resolve(repository);
  const isInsideRepository = join(currentDirectory, "/").startsWith(join(repositoryPath, "/"));
  return isInsideRepository ? dirname(repositoryPath) : currentDirectory;
}
