import type { Command } from "commander";
import type { Repository } from "../../repository/repository.ts";
import { suggestConnections } from "../output/suggest.ts";
import { accountChoiceOf } from "./account-choice.ts";
import { whereaboutsOf } from "./hint-args.ts";
import type { RepositoryFlags } from "./repository-options.ts";

/**
 * A command that reads only the repository cannot tell which account its connection belongs to, and an explicit
 * connection allows a restore into another account. So if `sites` have backups of several accounts, hints get a
 * placeholder, unless a configuration file will choose the user by the stream. `extraAccounts`: those in hints that the
 * latest snapshots may not list. Returns whether the connection is withheld.
 */
export async function withholdAmbiguousConnection(
  command: Command,
  sites: readonly Repository[],
  extraAccounts: readonly string[] = [],
): Promise<boolean> {
  const opensAccountsByName = (whereaboutsOf(command).site ?? []).length > 0;
  const hasConfiguredUsers = command.opts<RepositoryFlags>().siteSigns?.connections !== undefined;
  if (opensAccountsByName || (hasConfiguredUsers && accountChoiceOf(command) !== "flag")) return false;
  const { latestEntries } = await import("../../repository/snapshots/latest-entries.ts");
  const accounts = new Set(extraAccounts);
  for (const site of sites) {
    const entries = (await latestEntries(site)).values();
    for (const { account, unreachable } of entries) accounts.add(unreachable?.successor ?? account);
  }
  if (accounts.size <= 1) return false;
  suggestConnections(new Map());
  return true;
}
