import { type Command, InvalidArgumentError, Option } from "commander";
import { RelightError } from "../../errors.ts";
import { addSiteOptions, checkSiteFlags, usesSite } from "./site-options.ts";
import { typedOptions } from "./typed-options.ts";

export interface SiteRestoreFlags {
  readonly allAccounts?: boolean;
  readonly mapAccount?: readonly (readonly [string, string])[];
  readonly whatFits?: boolean;
}

/** Adds the ways into all accounts, and the flags that only their restore has. */
export function addSiteRestoreOptions(command: Command): Command {
  const options = [
    new Option(
      "--map-account <old=new>",
      "Restore an account into another one, by names or keys; may be repeated. '*=*' pairs equal names",
    ).argParser(addPair),
    new Option("--what-fits", "If the servers cannot hold it all, restore what they can hold"),
  ];
  addSiteOptions(command);
  for (const option of options) command.addOption(option.helpGroup("All accounts:"));
  return command;
}

function addPair(
  text: string,
  earlier: SiteRestoreFlags["mapAccount"] = [],
): NonNullable<SiteRestoreFlags["mapAccount"]> {
  const [from = "", to = "", ...rest] = text.split("=");
  if (from === "" || to === "" || rest.length > 0 || (from === "*") !== (to === "*") || text.includes("@")) {
    throw new InvalidArgumentError("Give two accounts without their domains, as in SHOP=SHOP2, or '*=*'.");
  }
  return [...earlier, [from, to]];
}

/** These change what a stream holds or is called, so its copies would no longer fit it. */
const forOneAccount = [
  "--as",
  "--config",
  "--subject",
  "--subject-map",
  "--from-seq",
  "--until-seq",
  "--until-time",
  "--safety-dir",
  "--safety-snapshot",
];

/** Throws USAGE. */
export function checkSiteRestoreFlags(command: Command): void {
  checkSiteFlags(command);
  const { allAccounts, whatFits, mapAccount, ifExists } = command.opts<SiteRestoreFlags & { ifExists: string }>();
  if (!allAccounts) {
    if (whatFits) throw new RelightError("USAGE", "--what-fits needs --all-accounts");
    if (mapAccount && !usesSite(command)) {
      throw new RelightError("USAGE", "--map-account needs the system account and a way into the new account", {
        hint: "Add --system-creds and --signing-keys. Or leave it out: the streams go into the account of the user that you give.",
      });
    }
    return;
  }
  const typed = typedOptions().map(({ option }) => option.long ?? "");
  const mode = ifExists === "replace" || ifExists === "side-by-side" ? `--if-exists ${ifExists}` : undefined;
  const flag = mode ?? typed.find((long) => forOneAccount.includes(long));
  if (flag === undefined) return;
  throw new RelightError("USAGE", `${flag} cannot be combined with --all-accounts`, {
    hint: "Leave out --all-accounts, and name the streams of one account, as in SHOP/ORDERS.",
  });
}
