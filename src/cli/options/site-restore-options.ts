import type { Command } from "commander";
import { RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { addFlags } from "./flag-option.ts";
import { addSiteOptions, checkSiteFlags, usesSite } from "./site-options.ts";
import { streamsNameAccount } from "./stream-arguments.ts";
import { typedOptions } from "./typed-options.ts";

export interface SiteRestoreFlags {
  readonly allAccounts?: boolean;
  readonly mapAccount?: readonly (readonly [string, string])[];
  readonly whatFits?: boolean;
}

/** Adds the ways into all accounts, and the flags that only their restore has. */
export function addSiteRestoreOptions(command: Command): Command {
  return addFlags(addSiteOptions(command, "restore"), ["mapAccount", "whatFits"], "All accounts:");
}

/** These change what a stream holds or is called, so its copies would no longer fit it. */
const forOneAccount = [
  Flag.as,
  Flag.streamConfig,
  Flag.subject,
  Flag.lastSeq,
  Flag.before,
  Flag.safetyDir,
  Flag.safetySnapshot,
];

/** Throws USAGE. */
export function checkSiteRestoreFlags(command: Command): void {
  checkSiteFlags(command);
  const { allAccounts, whatFits, mapAccount } = command.opts<SiteRestoreFlags>();
  if (!allAccounts) {
    if (whatFits) throw new RelightError("USAGE", `${Flag.whatFits} requires ${Flag.allAccounts}`);
    if (mapAccount && !usesSite(command)) {
      throw new RelightError(
        "USAGE",
        `${Flag.mapAccount} requires credentials for the system account and the target account`,
        {
          hint: `Add ${Flag.systemCreds} and ${Flag.signingKeys}, or omit ${Flag.mapAccount} to restore into the connected account.`,
        },
      );
    }
    return;
  }
  const flag = singleAccountFlag(command);
  if (flag === undefined) return;
  if (!streamsNameAccount(command)) {
    throw new RelightError("USAGE", `${flag} cannot be combined with ${Flag.allAccounts}`, {
      hint: "Specify streams from a single account, e.g. SHOP/ORDERS.",
    });
  }
  if (whatFits) throw new RelightError("USAGE", `${flag} cannot be combined with ${Flag.whatFits}`);
}

/**
 * Whether `restore` plans the whole site. With a flag that only the restore of one account has, `--all-accounts` just
 * opens that account by name.
 */
export const restoresSite = (command: Command): boolean =>
  Boolean(command.getOptionValue("allAccounts")) && singleAccountFlag(command) === undefined;

function singleAccountFlag(command: Command): string | undefined {
  const ifExists = command.getOptionValue("ifExists");
  if (ifExists === "replace" || ifExists === "side-by-side") return `${Flag.ifExists} ${ifExists}`;
  return typedOptions().find(({ option }) => forOneAccount.includes(option.long ?? ""))?.option.long;
}
