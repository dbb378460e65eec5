import { resolve } from "node:path";
import type { Command, Option } from "commander";
import { Flag } from "../../hints/flag.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import { type Environment, expandPath } from "../../jetstream/connection/file-reference.ts";
import { selectedContext } from "../../jetstream/connection/nats-context.ts";
import { storeOptions } from "../../repository/store/store-kinds.ts";
import { type RestoredFrom, restoreWords } from "../../restore/journal/pending/pending-restore.ts";
import { commandPath } from "../command-path.ts";
import { isConfigured } from "./configured-options.ts";
import { connectionHeading, connectionVariables } from "./connection-options.ts";
import { fixedTime } from "./moments.ts";
import { usesSite } from "./site-options.ts";
import { type TypedOption, typedOptions } from "./typed-options.ts";

/** Options that must not be written down. The new command takes them from the environment again. */
const secret = new Set(["password", "token", "seed", "jwt", "systemPassword"]);
const files = new Set([
  "creds",
  "nkey",
  "tlscert",
  "tlskey",
  "tlsca",
  "config",
  "agentConfig",
  "repository",
  "passwordFile",
  "identity",
  "systemCreds",
  "systemNkey",
  "signingKeys",
  "safetyDir",
]);
/** Options of the restore itself, which the new command does not repeat. */
const notRepeated = new Set(["ifExists", "updateStreams", "progress", "json", "dryRun"]);

const opensRepository = ({ option }: TypedOption): boolean =>
  /^(?:repository|copy|passwordFile|identity|signingKeys|credentialsCommand|system[A-Z]\w+)$/.test(
    option.attributeName(),
  ) || storeOptions.some(({ name }) => name === option.attributeName());

/**
 * Builds a command that restores a directory into the same account later, from any directory and shell. It includes the
 * connection from the flags, the environment or the selected context. `allFlags` adds the other flags.
 * `source` holds the arguments of a restore from a repository. They are repeated as typed, but "2h" becomes a time.
 */
export function restoreCommand(
  command: Command,
  typed: readonly TypedOption[] = typedOptions(),
  environment: Environment = process.env,
  source?: readonly string[],
): (from: RestoredFrom, ifExists: string, allFlags: boolean) => string {
  const hidden = hiddenOptions(typed, environment);
  const isConnection = ({ option }: TypedOption): boolean => option.helpGroupHeading === connectionHeading;
  // The configured user is only one of several, and as a flag it would redirect the restore to its own account.
  const isAccountFromStream = isConfigured(command, "viaSystemAccount");
  const connection = isAccountFromStream
    ? [...typed.filter(isConnection), ...configurationFile(command, typed, environment)]
    : [...typed.filter(isConnection), ...fromEnvironment(command, typed, hidden, environment)];
  return (from, ifExists, allFlags) => {
    const isSnapshot = typeof from !== "string";
    const others = typed.filter(
      (one) =>
        (allFlags || (isSnapshot && opensRepository(one))) &&
        !isConnection(one) &&
        !notRepeated.has(one.option.attributeName()),
    );
    const repeated = allFlags ? source : undefined;
    const repository = repeated || isSnapshot ? repositoryOf(command, typed, environment) : [];
    const unnamed = repository.filter(({ option }) => !connection.some((one) => one.option === option));
    const flags = [...others, ...unnamed, ...connection].flatMap((one) => wordsOf(one, hidden, environment));
    const words = repeated ? ["restore", ...repeated.map(fixedTime)] : restoreWords(from, usesSite(command));
    // The restore of a directory cannot open an account by name.
    if (usesSite(command) && !repeated && !isSnapshot)
      return shellCommand`relight ${words} --if-exists ${ifExists} --context ${"<context of its account>"}`;
    return shellCommand`relight ${words} --if-exists ${ifExists} ${{ typed: flags }}`;
  };
}

/** All options of the command line, to repeat it in the same shell. Secrets are dots, and "2h" becomes a time. */
export function typedWords(except: readonly string[] = []): readonly string[] {
  const hidden = hiddenOptions(typedOptions(), process.env);
  return typedOptions()
    .filter(({ option }) => !except.includes(option.attributeName()))
    .flatMap((one) => wordsOf(one, hidden, process.env));
}

/** The running command with more flags, and without the options in `except`. */
export function typedCommand(command: Command, added: readonly string[], except: readonly string[] = []): string {
  const typed = [...added, ...typedWords(except)];
  return shellCommand`relight ${commandPath(command).split(" ")} ${command.args} ${{ typed }}`;
}

function hiddenOptions(typed: readonly TypedOption[], environment: Environment): ReadonlySet<string> {
  const hasPassword = environment.NATS_PASSWORD || typed.some(({ option }) => option.long === Flag.password);
  // A user without a password is a token.
  return hasPassword ? secret : new Set([...secret, "user"]);
}

function fromEnvironment(
  command: Command,
  typed: readonly TypedOption[],
  hidden: ReadonlySet<string>,
  environment: Environment,
): readonly TypedOption[] {
  const given = new Set(typed.map(({ option }) => option.attributeName()));
  const named = (name: string): Option | undefined => command.options.find((option) => option.long === name);
  const found: TypedOption[] = [];
  const add = (name: string, value: string | undefined): void => {
    const option = named(name);
    if (!option || !value || given.has(option.attributeName())) return;
    given.add(option.attributeName());
    found.push({ option, value });
  };
  // What is set and was not typed comes from the agent's file, which takes the place of the selected context.
  const configured = command.opts();
  for (const { name, variable } of connectionVariables) {
    if (!hidden.has(name.slice(2))) add(name, environment[variable] || configured[name.slice(2)] || undefined);
  }
  if (!given.has("context") && !isConfigured(command, "context")) add(Flag.context, selectedContext(environment));
  // Without another server, a command uses that of the system context.
  if (!given.has("context") && !configured.systemContext) add(Flag.server, "nats://127.0.0.1:4222");
  return found;
}

/** The configuration file of the environment, unless one was typed. */
function configurationFile(
  command: Command,
  typed: readonly TypedOption[],
  { RELIGHT_CONFIG: value }: Environment,
): readonly TypedOption[] {
  const option = command.options.find(({ long }) => long === Flag.agentConfig);
  if (!option || !value || typed.some((one) => one.option.long === option.long)) return [];
  return [{ option, value }];
}

/** The repository of the environment or the agent's file, unless one was typed. A named copy needs its file instead. */
function repositoryOf(
  command: Command,
  typed: readonly TypedOption[],
  environment: Environment,
): readonly TypedOption[] {
  if (command.getOptionValue("copy") !== undefined) return configurationFile(command, typed, environment);
  const option = command.options.find(({ long }) => long === Flag.repository);
  if (!option || typed.some((one) => one.option.long === option.long)) return [];
  return [{ option, value: environment.RELIGHT_REPOSITORY || command.getOptionValue("repository") }];
}

function wordsOf(
  { option, value }: TypedOption,
  hidden: ReadonlySet<string>,
  environment: Environment,
): readonly string[] {
  const name = option.attributeName();
  const long = option.long ?? `${option.short}`;
  if (value === undefined) return [long];
  if (hidden.has(name)) return [long, "..."];
  if (["at", "after", "before", "asOf"].includes(name)) return [long, fixedTime(value)];
  if (name === "server") return [long, value.replace(/(^|,)([a-z][\w+.-]*:\/\/)?[^,]*@/gi, "$1$2...@")];
  const isFile = files.has(name) || (name === "context" && value.endsWith(".json"));
  return [long, isFile && !/^[a-z][a-z0-9+.-]+:/i.test(value) ? resolve(expandPath(value, environment)) : value];
}
