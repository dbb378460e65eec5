import type { Command } from "commander";
import { type FlagKey, flagDeclarations } from "../../hints/flag.ts";
import { selectedContext } from "../../jetstream/connection/nats-context.ts";
import type { ConnectionFlags } from "../../jetstream/connection/resolve-connection-settings.ts";
import type { FurtherAccountFlags, SystemFlags } from "../../jetstream/connection/resolve-system-settings.ts";
import { hasOption } from "./configured-options.ts";
import { addFlags, flagOption } from "./flag-option.ts";
import { serverOfSystemContext } from "./system-context-server.ts";

export const connectionHeading = "Connection:";

const connectionKeys: readonly FlagKey[] = [
  "server",
  "user",
  "password",
  "token",
  "connectionName",
  "creds",
  "nkey",
  "jwt",
  "seed",
  "tlscert",
  "tlskey",
  "tlsca",
  "tlsfirst",
  "noTlsfirst",
  "timeout",
  "socksProxy",
  "jsApiPrefix",
  "jsDomain",
  "inboxPrefix",
  "context",
  "noContext",
  "agentConfig",
];

/** The flags that a variable can replace: `{ name: "--server", variable: "NATS_URL" }`. */
export const connectionVariables = connectionKeys.flatMap((key) => {
  const { name, variable } = flagDeclarations[key];
  return variable === undefined ? [] : [{ name, variable }];
});

/**
 * Adds the connection flags of the nats CLI to a command. The help lists the environment variables, which
 * `resolveConnectionSettings` reads. `hideHelp` is for the root program, which also accepts the flags.
 *
 * @example
 * const command = addConnectionOptions(new Command("ls"));
 * command.action(async () => {
 *   const connection = await connect(resolveConnectionSettings(connectionFlags(command)));
 * });
 */
export function addConnectionOptions(command: Command, settings: { readonly hideHelp?: boolean } = {}): Command {
  for (const key of connectionKeys) {
    if (key === "agentConfig" && hasOption(command, key)) continue;
    command.addOption(
      flagOption(key)
        .helpGroup(connectionHeading)
        .hideHelp(settings.hideHelp === true),
    );
  }
  return command;
}

/**
 * The flags to connect with. If no flag, variable or context names a server, the system context's servers take the place
 * of the default address.
 */
export function connectionFlags(command: Command): ConnectionFlags {
  const flags = givenConnectionFlags(command);
  const system = serverOfSystemContext(systemFlags(command).systemContext);
  if (system === undefined) return flags;
  const given = { ...connectionFromVariables(), ...withoutEmpty(Object.entries(flags)) };
  if (given.server || (given.context ?? selectedContext(process.env))) return flags;
  return { ...flags, ...Object.fromEntries(Object.entries(system).filter(([name]) => !(name in given))) };
}

/** The connection flags that were typed after the command or before it, or that the configuration has filled in. */
export function givenConnectionFlags(command: Command): ConnectionFlags {
  const options = command.optsWithGlobals();
  const names = connectionKeys.map((key) => flagOption(key).attributeName());
  return Object.fromEntries(names.map((name) => [name, options[name]]));
}

/** The connection flags on the command line, without those that the configuration has filled in. */
export function typedConnection(command: Command): ConnectionFlags {
  const isTyped = (name: string): boolean => command.getOptionValueSourceWithGlobals(name) === "cli";
  return withoutEmpty(Object.entries(givenConnectionFlags(command)).filter(([name]) => isTyped(name)));
}

export const connectionFromVariables = (): ConnectionFlags =>
  withoutEmpty(connectionVariables.map(({ name, variable }) => [name.slice(2), process.env[variable]]));

const withoutEmpty = (entries: readonly (readonly [string, unknown])[]): ConnectionFlags =>
  Object.fromEntries(entries.filter(([, value]) => value !== undefined && value !== ""));

/** Adds the flags of the ledger. `required`: the command cannot work without one. */
export function addLedgerOptions(command: Command, { required = false } = {}): Command {
  command.addOption(flagOption("ledger"));
  if (!required) command.addOption(flagOption("noLedger"));
  return command;
}

/** Adds the flags of further accounts. Only an account itself can list its streams on a dead server. */
export const addAccountOptions = (command: Command): Command =>
  addFlags(command, ["accountContext", "accountCreds"], connectionHeading);

export function accountFlags(command: Command): FurtherAccountFlags {
  const { accountContext, accountCreds } = command.opts<FurtherAccountFlags>();
  return { accountContext, accountCreds };
}

const systemHeading = "System account (for server-level requests):";

/** Adds the flags of the system account's credential. */
export const addSystemOptions = (command: Command): Command =>
  addFlags(command, ["systemCreds", "systemNkey", "systemUser", "systemPassword", "systemContext"], systemHeading);

export function systemFlags(command: Command): SystemFlags {
  const { systemCreds, systemNkey, systemUser, systemPassword, systemContext } = command.opts<SystemFlags>();
  return { systemCreds, systemNkey, systemUser, systemPassword, systemContext };
}

/** Adds the flags of all connections of a command for clusters. */
export const addClusterOptions = (command: Command): Command =>
  addConnectionOptions(addAccountOptions(addSystemOptions(command)));
