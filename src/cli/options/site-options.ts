import type { Command } from "commander";
import { RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { hasOption, withoutConfigured } from "./configured-options.ts";
import { addAccountOptions, addSystemOptions, systemFlags } from "./connection-options.ts";
import { addFlags } from "./flag-option.ts";
import { streamsNameAccount } from "./stream-arguments.ts";

export interface SiteFlags {
  readonly allAccounts?: boolean | undefined;
  readonly signingKeys?: string | undefined;
  readonly credentialsCommand?: string | undefined;
}

/**
 * What a command does if the configuration has `all_accounts: true`.
 *
 * - `all-accounts`: it works on every account.
 * - `restore`, `undo`: it opens the one account that its streams belong to.
 * - `on-request`: it works on every account only with `--all-accounts`.
 */
export type AccountScope = "all-accounts" | "restore" | "undo" | "on-request";

export const isRestore = (scope: AccountScope | undefined): boolean => scope === "restore" || scope === "undo";

const scopes = new WeakMap<Command, AccountScope>();

export const accountScope = (command: Command): AccountScope | undefined => scopes.get(command);

/** Adds `--all-accounts` and the ways into accounts. Also adds the flags of the system account and of further ones. */
export function addSiteOptions(command: Command, scope: AccountScope = "all-accounts"): Command {
  scopes.set(command, scope);
  if (!hasOption(command, "accountContext")) addAccountOptions(command);
  addFlags(command, ["allAccounts", "signingKeys", "credentialsCommand"], "All accounts:");
  return hasOption(command, "systemCreds") ? command : addSystemOptions(command);
}

/** For a command that asks no server: it takes the flags, and passes them on to the commands that it suggests. */
export function passSiteOptions(command: Command): Command {
  const own = command.options.length;
  for (const option of addSiteOptions(command, "on-request").options.slice(own)) option.hideHelp();
  return command;
}

export function siteFlags(command: Command): SiteFlags {
  const { allAccounts, signingKeys, credentialsCommand } = command.opts<SiteFlags>();
  return { allAccounts, signingKeys, credentialsCommand };
}

/** Whether accounts are opened through the system account. One stream needs no `--all-accounts` for that. */
export function usesSite(command: Command): boolean {
  if (command.getOptionValue("viaSystemAccount") || Object.values(siteFlags(command)).some(Boolean)) return true;
  // Beside the flags of other accounts, --context names only the first user, and not the target of BANK/EVENTS.
  const typed = withoutConfigured(command, { ...systemFlags(command) });
  return isRestore(accountScope(command)) && Object.values(typed).some(Boolean) && streamsNameAccount(command);
}

/** Throws USAGE if the system account is missing. `isWhole`: the command has no use for these flags in one account. */
export function checkSiteFlags(command: Command, { isWhole = false } = {}): void {
  if (!usesSite(command)) return;
  const { allAccounts, signingKeys } = siteFlags(command);
  const credentialsFlag = signingKeys ? Flag.signingKeys : Flag.credentialsCommand;
  const flag = allAccounts ? Flag.allAccounts : credentialsFlag;
  if (isWhole && !allAccounts) throw new RelightError("USAGE", `${flag} requires ${Flag.allAccounts}`);
  if (Object.values(systemFlags(command)).some(Boolean)) return;
  throw new RelightError("USAGE", `${flag} requires system account credentials`, {
    hint: `Add ${Flag.systemCreds} or ${Flag.systemContext}.`,
  });
}
