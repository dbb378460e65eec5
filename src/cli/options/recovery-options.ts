import { existsSync } from "node:fs";
import { join } from "node:path";
import type { Command } from "commander";
import type { ClusterSession } from "../../cluster/apply/cluster-session.ts";
import type { LedgerChoice } from "../../cluster/ledger/open-ledger.ts";
import type { OperatorWords } from "../../cluster/plan/plan-request.ts";
import type { BackupSources } from "../../cluster/status/read-cluster-status.ts";
import { RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { addressForms, isStoreUrl } from "../../repository/store/store-kinds.ts";
import type { Context } from "../../system/context.ts";
import type { CommandContext } from "../perform-command.ts";
import { connectCluster } from "../run-command.ts";
import { addFlags, flagOption } from "./flag-option.ts";
import { enterSite } from "./open-sites.ts";
import { addRepositoryOptions, type Opening, openWhole, type RepositoryFlags } from "./repository-options.ts";
import { siteNameOf } from "./site-choice.ts";

/** The flags that give backups to a command for clusters. */
export interface BackupSourceFlags extends RepositoryFlags {
  readonly backups?: readonly string[];
}

/** Adds `-r`, and the options that open a repository. */
export function addRepositorySource(command: Command): Command {
  const option = addRepositoryOptions(command).options.find(({ long }) => long === Flag.repository);
  if (option)
    option.description = `restore from the latest backups in this repository: ${addressForms} ($RELIGHT_REPOSITORY is ignored)`;
  return command;
}

/**
 * Opens the cluster's site in the repository that `-r` names, or that is among `--backups`. $RELIGHT_REPOSITORY does not
 * count: a person has to ask for restores, with the flag or in the agent's file.
 * Throws USAGE, and what opening a repository and `siteOfCluster` throw.
 */
export async function openBackupSources(
  { signal }: Context,
  flags: BackupSourceFlags,
  session: () => Promise<ClusterSession> | ClusterSession,
  opening?: Opening,
): Promise<BackupSources> {
  const { backups = [], repository: named } = flags;
  const [address, second] = new Set([...(named === undefined ? [] : [named]), ...backups.filter(isRepository)]);
  if (second !== undefined) {
    throw new RelightError("USAGE", `only one repository can be specified: ${address} or ${second}`, {
      hint: `Export the second repository with relight export-dir, and pass the directory to ${Flag.backups}.`,
    });
  }
  const directories = backups.filter((path) => path !== address);
  if (address === undefined) return { backups: directories, repository: undefined };
  const whole = await openWhole({ ...flags, repository: address }, opening);
  const { siteOfCluster } = await import("../../cluster/apply/site-of-cluster.ts");
  const repository = await siteOfCluster({ signal }, whole, await session(), siteNameOf(flags));
  return { backups: directories, repository: await enterSite(repository, false) };
}

/** The backups, and the way to the cluster. Its first connection is the one that has told the site. */
export async function openRecoverySources(
  { command, signal, use }: Pick<CommandContext, "command" | "signal" | "use">,
  flags: BackupSourceFlags,
): Promise<BackupSources & { readonly connect: () => Promise<ClusterSession> }> {
  const opened: ClusterSession[] = [];
  const sources = await openBackupSources({ signal }, flags, async () => {
    opened.push(use(await connectCluster(command, signal)));
    return opened[0] as ClusterSession;
  });
  return { ...sources, connect: async () => opened.pop() ?? (await connectCluster(command, signal)) };
}

/** An account may have streams with the names "config" and "keys". Their backups are directories with a backup.json. */
export function isRepository(path: string): boolean {
  const has = (name: string): boolean => existsSync(join(path, name));
  return isStoreUrl(path) || (has("config") && has("keys") && !has("config/backup.json"));
}

/** The flags of `cluster plan` and `cluster apply`: what only the operator knows or decides. */
export interface RecoveryFlags extends BackupSourceFlags {
  readonly gone?: readonly string[];
  readonly allowLoss?: readonly string[];
  readonly restore?: readonly string[];
  readonly accept?: readonly string[];
  readonly drain?: readonly string[];
  readonly ifExists?: "merge";
  readonly withoutSpare?: boolean;
  readonly cluster?: string;
  readonly dropPlacement?: boolean;
  readonly ledger?: LedgerChoice;
  readonly explain?: boolean;
  readonly json?: boolean;
}

export function addRecoveryOptions(command: Command): Command {
  return addRepositorySource(
    addFlags(command, [
      "gone",
      "backups",
      "allowLoss",
      "restore",
      "accept",
      "drain",
      "withoutSpare",
      "ifExistsInCluster",
      "explain",
    ])
      .addOption(flagOption("cluster", "restore lost streams in this cluster, e.g. after losing a region"))
      .addOption(flagOption("dropPlacement", "restore lost streams without their placement tags and cluster")),
  );
}

export function operatorWords(flags: RecoveryFlags): OperatorWords {
  return {
    gone: flags.gone ?? [],
    released: flags.allowLoss ?? [],
    restore: flags.restore ?? [],
    ifExists: flags.ifExists,
    drain: flags.drain ?? [],
    withoutSpare: flags.withoutSpare ?? false,
    cluster: flags.cluster,
    dropPlacement: flags.dropPlacement,
  };
}
