import { type Command, Option } from "commander";
import type { ConnectionFlags } from "../../jetstream/connection/resolve-connection-settings.ts";
import type { FurtherAccountFlags, SystemFlags } from "../../jetstream/connection/resolve-system-settings.ts";

export const connectionHeading = "Connection:";

interface ConnectionOption {
  readonly flags: string;
  readonly help: string;
  /** The environment variable that can replace the flag. */
  readonly variable?: string;
  /** Another spelling of a flag, not shown in the help. */
  readonly hidden?: true;
}

const connectionOptions: readonly ConnectionOption[] = [
  { flags: "-s, --server <url>", help: "NATS server urls, separated by commas", variable: "NATS_URL" },
  { flags: "--user <user>", help: "Username or Token", variable: "NATS_USER" },
  { flags: "--password <password>", help: "Password", variable: "NATS_PASSWORD" },
  { flags: "--token <token>", help: "Token", variable: "NATS_TOKEN" },
  { flags: "--connection-name <name>", help: "Nickname of the NATS connection (default: relight)" },
  { flags: "--creds <file>", help: "User credentials", variable: "NATS_CREDS" },
  { flags: "--nkey <file>", help: "User NKEY", variable: "NATS_NKEY" },
  { flags: "--jwt <jwt>", help: "User JWT, or file://path", variable: "NATS_JWT" },
  { flags: "--seed <seed>", help: "User seed for --jwt, or file://path", variable: "NATS_SEED" },
  { flags: "--tlscert <file>", help: "TLS public certificate", variable: "NATS_CERT" },
  { flags: "--tlskey <file>", help: "TLS private key", variable: "NATS_KEY" },
  { flags: "--tlsca <file>", help: "TLS certificate authority chain", variable: "NATS_CA" },
  { flags: "--tlsfirst", help: "TLS handshake before the server's greeting" },
  { flags: "--no-tlsfirst", help: "The greeting first, even if the context says otherwise" },
  { flags: "--tls-first", help: "--tlsfirst", hidden: true },
  {
    flags: "--timeout <duration>",
    help: "Time to wait on responses from NATS (default: 5s)",
    variable: "NATS_TIMEOUT",
  },
  {
    flags: "--socks-proxy <proxy>",
    help: 'Not supported; "none" overrides the context\'s',
    variable: "NATS_SOCKS_PROXY",
  },
  { flags: "--js-api-prefix <prefix>", help: "Subject prefix for access to the JetStream API" },
  { flags: "--js-domain <domain>", help: "JetStream domain to access" },
  { flags: "--domain <domain>", help: "--js-domain", hidden: true },
  { flags: "--inbox-prefix <prefix>", help: "Custom prefix of inboxes" },
  { flags: "--context <name>", help: "Context of the nats CLI, by name or .json file", variable: "NATS_CONTEXT" },
  { flags: "--no-context", help: "Do not use the selected context" },
  { flags: "--agent-config <file>", help: "Take what is not given from the agent's file ($RELIGHT_CONFIG)" },
];

/** The flags that a variable can replace: `{ name: "--server", variable: "NATS_URL" }`. */
export const connectionVariables = connectionOptions.flatMap(({ flags, variable }) =>
  variable === undefined ? [] : [{ name: /--[\w-]+/.exec(flags)?.[0] ?? "", variable }],
);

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
  for (const { flags, help, variable, hidden } of connectionOptions) {
    const option = new Option(flags, variable === undefined ? help : `${help} ($${variable})`);
    option.helpGroup(connectionHeading);
    if (hidden || settings.hideHelp) option.hideHelp();
    command.addOption(option);
  }
  return command;
}

/** The connection flags that were typed after the command or before it. */
export function connectionFlags(command: Command): ConnectionFlags {
  const { tlsFirst, domain, ...options } = command.optsWithGlobals<ConnectionFlags & Aliases>();
  const names = connectionOptions.flatMap(({ flags, hidden }) => (hidden ? [] : [new Option(flags).attributeName()]));
  const typed = Object.fromEntries(names.map((name) => [name, options[name as keyof ConnectionFlags]]));
  return { ...typed, tlsfirst: options.tlsfirst ?? tlsFirst, jsDomain: options.jsDomain ?? domain };
}

/** What flags and variables set. */
export function givenConnection(command: Command): ConnectionFlags {
  const variables = connectionVariables.map(({ name, variable }) => [name.slice(2), process.env[variable]] as const);
  const entries = [...variables, ...Object.entries(connectionFlags(command))];
  return Object.fromEntries(entries.filter(([, value]) => value !== undefined && value !== ""));
}

interface Aliases {
  readonly tlsFirst?: boolean;
  readonly domain?: string;
}

/** Adds the flags of the ledger. `required`: the command cannot work without one. */
export function addLedgerOptions(command: Command, { required = false } = {}): Command {
  command.addOption(
    new Option(
      "--ledger <file>",
      "the ledger, which records what streams hold and where (default: <cluster>.json in ~/.local/state/relight/clusters)",
    ),
  );
  if (!required) command.addOption(new Option("--no-ledger", "do not use a ledger"));
  return command;
}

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
