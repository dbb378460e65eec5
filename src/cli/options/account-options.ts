import { type Command, Option } from "commander";
import type { FurtherAccountFlags, SystemFlags } from "../../jetstream/connection/resolve-system-settings.ts";
import { addConnectionOptions, connectionHeading } from "./connection-options.ts";

/** Adds the flags of further accounts. Only an account itself can list its streams on a dead server. */
export function addAccountOptions(command: Command): Command {
  const options = [
    [
      "--account-context <name...>",
      "Further accounts of the same cluster: contexts of the nats CLI, by name or .json file",
    ],
    ["--account-creds <file...>", "Further accounts of the same cluster: user credentials"],
  ] as const;
  for (const [flags, help] of options) command.addOption(new Option(flags, help).helpGroup(connectionHeading));
  return command;
}

export function accountFlags(command: Command): FurtherAccountFlags {
  const { accountContext, accountCreds } = command.opts<FurtherAccountFlags>();
  return { accountContext, accountCreds };
}

const systemHeading = "System account (to ask the servers themselves):";

const systemOptions = [
  ["--system-creds <file>", "User credentials of the system account"],
  ["--system-nkey <file>", "User NKEY of the system account"],
  ["--system-user <user>", "Username of the system account"],
  ["--system-password <password>", "Password for --system-user"],
  ["--system-context <name>", "Context of the nats CLI for the system account, by name or .json file"],
] as const;

/** Adds the flags of the system account's credential. */
export function addSystemOptions(command: Command): Command {
  for (const [flags, help] of systemOptions) command.addOption(new Option(flags, help).helpGroup(systemHeading));
  return command;
}

export function systemFlags(command: Command): SystemFlags {
  const { systemCreds, systemNkey, systemUser, systemPassword, systemContext } = command.opts<SystemFlags>();
  return { systemCreds, systemNkey, systemUser, systemPassword, systemContext };
}

/** Adds the flags of all connections of a command for clusters. */
export const addClusterOptions = (command: Command): Command =>
  addConnectionOptions(addAccountOptions(addSystemOptions(command)));
