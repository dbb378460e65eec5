import { existsSync } from "node:fs";
import { join } from "node:path";
import type { Command } from "commander";
import { RelightError } from "../../errors.ts";
import type { Repository } from "../../repository/repository.ts";
import { addRepositoryOptions, openRepository, type RepositoryFlags } from "./repository-options.ts";

/** The flags that give backups to a command for clusters. */
export interface BackupSourceFlags extends RepositoryFlags {
  readonly backups?: readonly string[];
}

export interface BackupSources {
  readonly backups: readonly string[];
  readonly repository: Repository | undefined;
}

/** Adds `-r`, and the options that open a repository. */
export function addRepositorySource(command: Command): Command {
  const option = addRepositoryOptions(command).options.find(({ long }) => long === "--repository");
  if (option) option.description = "use the last backups in this repository: a directory, or s3://bucket/prefix";
  return command;
}

/**
 * Opens the repository that `-r` names, or that is among `--backups`. $RELIGHT_REPOSITORY does not count: a repository
 * does not say which cluster it is of, so a person has to. Throws USAGE, and what opening a repository throws.
 */
export async function openBackupSources(flags: BackupSourceFlags): Promise<BackupSources> {
  const { backups = [], repository: named } = flags;
  const [address, second] = new Set([...(named === undefined ? [] : [named]), ...backups.filter(isRepository)]);
  if (second !== undefined) {
    throw new RelightError("USAGE", `only one repository can be used: ${address} or ${second}`, {
      hint: "Write the other one into a directory with relight export-dir, and pass that with --backups.",
    });
  }
  return {
    backups: backups.filter((path) => path !== address),
    repository: address === undefined ? undefined : await openRepository({ ...flags, repository: address }),
  };
}

/** An account may have streams with the names "config" and "keys". Their backups are directories with a backup.json. */
function isRepository(path: string): boolean {
  const has = (name: string): boolean => existsSync(join(path, name));
  return path.startsWith("s3://") || (has("config") && has("keys") && !has("config/backup.json"));
}
