import { statSync } from "node:fs";
import { hostname } from "node:os";
import { resolve } from "node:path";
import { isDeepStrictEqual } from "node:util";
import type { Command } from "commander";
import { soleConnectionWords } from "../../agent/agent-hint-args.ts";
import { withoutUsers } from "../../agent/configuration/accounts.ts";
import { ConfigurationText } from "../../agent/configuration/configuration-text.ts";
import {
  checkKeyNames,
  readBackupParallel,
  readChoice,
  readConnections,
  readCopies,
  readCopyNames,
  readCopyTargets,
  readFileTargets,
  readRepository,
  readRetention,
  readSiteName,
} from "../../agent/configuration/for-commands.ts";
import type { RepositorySettings } from "../../agent/configuration/settings.ts";
import { ignoring, isRelightError } from "../../errors.ts";
import { expandHome } from "../../jetstream/connection/file-reference.ts";
import { selectedContext } from "../../jetstream/connection/nats-context.ts";
import { namesKey } from "../../repository/not-encrypted.ts";
import { shortHash } from "../../system/process-mark.ts";
import { commandPath } from "../command-path.ts";
import { warnOnce } from "../output/print-text.ts";
import type { UsedSettings } from "../output/settings-line.ts";
import { meansServersOf, namesServer, takeConnection, takeDrillKeys } from "./configured-connection.ts";
import {
  type ConfiguredLocation,
  findConfigured,
  keyOf,
  type NamedLocation,
  normalizeLocation,
  storeSettingsWithServer,
} from "./configured-locations.ts";
import { hasOption, namesCopy, setConfigured } from "./configured-options.ts";
import { connectionFromVariables, systemFlags, typedConnection } from "./connection-options.ts";
import { namedDestination, takeDestination, takeNamedDestinations } from "./copy-destinations.ts";
import type { Supplied } from "./hint-args.ts";
import { takeKeyLocations } from "./key-locations.ts";
import { findCopy } from "./named-copies.ts";
import { systemConfiguration } from "./own-configuration.ts";
import { hasPasswordInEnvironment } from "./read-password.ts";
import { type BackupSourceFlags, isRepository } from "./recovery-options.ts";
import { addSiteSigns } from "./site-choice.ts";
import { storeSettingsIn } from "./store-options.ts";

/**
 * Gives a command the repository, the key and the connection of the agent's file, as far as flags and variables leave
 * them open. Returns what it took, if anything. `isNamed`: a flag or RELIGHT_CONFIG names the file. Throws what reading
 * the file and choosing an account throw.
 */
export async function takeFromConfiguration(
  command: Command,
  path: string,
  { isNamed = true } = {},
): Promise<UsedSettings | undefined> {
  if (path === systemConfiguration && isMissing(path)) return undefined;
  const name = commandPath(command);
  const flags = command.optsWithGlobals<BackupSourceFlags & { readonly againstLive?: boolean }>();
  let loading: Promise<ConfigurationText> | undefined;
  // Each part has its own faults, so that those of one do not fail another.
  const file = async (): Promise<ConfigurationText> => {
    loading ??= ConfigurationText.load(path);
    return (await loading).withoutFaults();
  };

  const isForCluster = isClusterCommand(command);
  const opens = hasOption(command, "repository");
  const copy = flags.copy === undefined ? undefined : await takeCopy(command, file, flags.copy);
  const named = namedLocation(command);
  const takesRepository = named !== undefined || (opens && !isForCluster);
  const source = copy ?? (takesRepository ? await takeRepository(command, file, named) : undefined);
  if (source) checkKeyNames(await file());
  const isOwnRepository = opens && source?.isOwn === true;
  const destination = namedDestination(command);
  if (destination) {
    const locations = await readLocations(file);
    if (findConfigured(locations, destination)) checkKeyNames(await file());
    takeDestination(command, locations, source);
  } else if (name === "copy" && command.getOptionValue("to") === undefined) {
    takeNamedDestinations(command, await file(), source);
  }
  if (source && hasOption(command, "thisRepositoryOnly")) await takeKeyLocations(command, file, source);
  if (name === "release" && isOwnRepository) setConfigured(command, { copyNames: readCopyNames(await file()) });
  const connects = hasOption(command, "server") && (name !== "verify" || flags.againstLive === true);
  const usesServers = connects && (isNamed || (await meansFileServers(command, path, isOwnRepository)));
  const connection = usesServers ? await takeConnection(command, file) : undefined;
  if (name === "drill restore" && isOwnRepository && command.getOptionValue("allAccounts")) {
    takeDrillKeys(command, await file());
  }
  if ((isOwnRepository && /^(?:status|web|backup)$/.test(name)) || (source && name === "report")) {
    // A fault in the file must not hide the status, or stop a backup.
    const targets = await file().then(readFileTargets).catch(ignoring());
    const copies = await file().then(readCopyTargets).catch(ignoring());
    setConfigured(command, { fileTargets: targets && { ...targets, copies } });
  }
  if (/^(?:forget|prune|site remove)$/.test(name)) await takeRetention(command, file, isOwnRepository);
  if (connection?.isOwnServer) {
    // Only the file says which cluster a repository belongs to, so a recovery of another cluster does not get it.
    if (opens && isForCluster && !named && !flags.backups) {
      // The status can do without a repository.
      await takeRepository(command, file, undefined).catch((error: unknown) => {
        if (name !== "cluster status") throw error;
      });
    }
    // The file's `exclude` only stops backups. A restore still includes the last backup of such a stream.
    const selectsBackups = hasOption(command, "exclude") && name !== "restore";
    if (isOwnRepository && selectsBackups) takeChoice(command, await file(), connection.usesAllAccounts);
    if (isOwnRepository && /^(?:backup|check)$/.test(name) && command.getOptionValueSource("auditEvents") !== "cli") {
      command.setOptionValueWithSource("auditEvents", readChoice(await file()).audit_events, "config");
    }
    // With variables, several jobs may share one file and back up different accounts.
    if (name === "backup" && isOwnRepository && connection.isOnlyFromFile && !(await file()).hasVariables) {
      setConfigured(command, { accountsFile: shortHash(`${hostname()} ${resolve(path)}`) });
    }
    if (name === "backup" && command.getOptionValue("parallel") === undefined) {
      setConfigured(command, { parallel: readBackupParallel(await file()) });
    }
    if (restoresDirectory(command) && !named) {
      // A restore from a directory only records itself there, and must not fail for that.
      await takeRepository(command, file, undefined).catch(() => {});
    }
  }
  if (opens || connection?.isOwnServer) await takeSiteSigns(command, file, connection?.isOwnServer ?? !connects);
  const repository = opens && (copy || !named) ? command.getOptionValue("repository") : undefined;
  const connections = (connection?.labels ?? []).map(withoutUsers);
  if (!isNamed && connections.length > 0) setConfigured(command, { foundFile: path });
  if (isOwnRepository) setConfigured(command, { supplied: await findSupplied(command, file, path) });
  return repository || connections.length > 0 ? { repository, connections } : undefined;
}

/**
 * The flags that a command pasted into this shell can do without. A variable ranks between a flag and the file, so it
 * would take the place of an omitted flag.
 */
async function findSupplied(command: Command, file: () => Promise<ConfigurationText>, path: string): Promise<Supplied> {
  const own = readRepository(await file());
  const { passwordFile, passwordCommand, identity } = command.opts<BackupSourceFlags>();
  const hasOtherKey = Boolean(passwordCommand || identity || own.passwordCommand || own.identity);
  const hasSamePassword = passwordFile !== undefined && resolve(expandHome(passwordFile)) === own.passwordFile;
  const isOverridden = Object.keys({ ...connectionFromVariables(), ...typedConnection(command) }).length > 0;
  // Only the status shows the flags that an agent has recorded.
  const readsConnection = command.name() === "status" && !isOverridden;
  const connections = readsConnection ? await file().then(readConnections).catch(ignoring()) : undefined;
  return {
    repository: !process.env.RELIGHT_REPOSITORY,
    passwordFile: hasSamePassword && !hasOtherKey && !hasPasswordInEnvironment(),
    connection: connections && soleConnectionWords({ ...connections, file: resolve(path) }),
  };
}

/**
 * Whether a command means the file of `relight setup`, which nobody has named: it needs a repository and is given no
 * other, or it is given a location that the file describes. A command for clusters also means a file for its servers.
 */
export async function meansOwnFile(command: Command, path: string): Promise<boolean> {
  if (namesCopy(command)) return true;
  const named = namedLocation(command);
  const destination = namedDestination(command);
  if (named || destination) {
    const configured = await readLocations(() => ConfigurationText.load(path));
    if ([named, destination].some((location) => location && findConfigured(configured, location))) return true;
  }
  if (named) return false;
  if (!isClusterCommand(command)) return hasOption(command, "repository");
  const { RELIGHT_REPOSITORY: repository } = process.env;
  if (!(await isFileOfServers(command, path))) return false;
  return (
    !repository || Boolean(findConfigured(await readLocations(() => ConfigurationText.load(path)), { repository }))
  );
}

/**
 * Whether a file that nobody has named also supplies the connection. A command for clusters, or for a copy, stays with
 * the servers that the operator has named or selected: a restore from the copy often goes to other servers.
 */
async function meansFileServers(command: Command, path: string, isOwnRepository: boolean): Promise<boolean> {
  if (isClusterCommand(command)) return await isFileOfServers(command, path);
  if (isOwnRepository) return true;
  const hasOwnServers = namesServer(command) || systemFlags(command).systemContext || selectedContext(process.env);
  return hasOption(command, "repository") && !hasOwnServers;
}

/** Such a command has no `-r`, but records the restore in RELIGHT_REPOSITORY. */
const restoresDirectory = (command: Command): boolean => /^(?:stream|account) restore$/.test(commandPath(command));

/** The repository that a flag or a variable gives to the command. Commands for clusters ignore the variable. */
function namedLocation(command: Command): NamedLocation | undefined {
  if (!hasOption(command, "repository") && !restoresDirectory(command)) return undefined;
  const flags = command.optsWithGlobals<BackupSourceFlags>();
  const fallback = isClusterCommand(command) ? flags.backups?.find(isRepository) : process.env.RELIGHT_REPOSITORY;
  const repository = flags.repository || fallback;
  return repository ? { ...storeSettingsIn(flags), repository } : undefined;
}

/**
 * The main repository, and then the copies. A file that is lost or broken must not keep anybody from a repository that
 * they name, so this leaves out what it cannot read.
 */
async function readLocations(file: () => Promise<ConfigurationText>): Promise<readonly RepositorySettings[]> {
  const own = await file().then(readRepository).catch(ignoring());
  return own ? [own, ...((await file().then(readCopies).catch(ignoring())) ?? [])] : [];
}

const isClusterCommand = (command: Command): boolean => ["cluster", "server"].includes(command.parent?.name() ?? "");

/** Throws CONFIGURATION_INVALID unless something else names the servers: the default port may be another cluster. */
async function isFileOfServers(command: Command, path: string): Promise<boolean> {
  const isNamed = namesServer(command) || systemFlags(command).systemContext !== undefined;
  let isParsed = false;
  try {
    const file = await ConfigurationText.load(path);
    isParsed = true;
    return meansServersOf(command, readConnections(file));
  } catch (error) {
    // A valid file may refer to variables that only the agent has.
    const usesSelectedContext = isParsed && selectedContext(process.env) !== undefined;
    if (isRelightError(error) && (isNamed || usesSelectedContext)) return false;
    throw error;
  }
}

/**
 * The file's site counts for the repositories that the file names. Servers that a flag names may be any site, so it
 * then tells only whose backups are restored.
 */
async function takeSiteSigns(
  command: Command,
  file: () => Promise<ConfigurationText>,
  isOwnServer: boolean,
): Promise<void> {
  if (!isOwnServer && !/^(?:restore|undo|web)$/.test(commandPath(command))) return;
  const address = command.getOptionValue("repository") ?? process.env.RELIGHT_REPOSITORY;
  try {
    const location = namedLocation(command) ?? { repository: address ?? "" };
    if (command.optsWithGlobals().copy === undefined && !findConfigured(await readLocations(file), location)) return;
    addSiteSigns(command, { name: readSiteName(await file()) });
    addSiteSigns(command, { connections: readConnections(await file()) });
  } catch (error) {
    // The parts of the file that the command needs have told their faults.
    if (!isRelightError(error)) throw error;
  }
}

/**
 * For commands that delete. The policy counts only for the repositories that the file names. An invalid file stops the
 * command unless it is known to describe others, because its rules may be meant for this one.
 */
async function takeRetention(
  command: Command,
  file: () => Promise<ConfigurationText>,
  isOwnRepository: boolean,
): Promise<void> {
  const text = await file().catch(ignoring("FILE_SYSTEM"));
  if (!text) return;
  const place = normalizeLocation(command.getOptionValue("repository") ?? process.env.RELIGHT_REPOSITORY ?? "");
  const { copy } = command.opts<BackupSourceFlags>();
  const isCopy = (address: string, name?: string): boolean =>
    copy === undefined ? !isOwnRepository && normalizeLocation(address) === place : name === copy;
  const copies = await file().then(readCopies).catch(ignoring());
  const isDescribed = isOwnRepository || copy !== undefined || copies?.some(({ repository }) => isCopy(repository));
  if (isDescribed === false) return;
  const fileRetention = readRetention(text.withoutFaults(), isCopy);
  if (!isDescribed || commandPath(command) !== "forget") return;
  for (const warning of text.warnings) warnOnce(warning);
  setConfigured(command, { fileRetention });
}

function isMissing(path: string): boolean {
  try {
    return statSync(path, { throwIfNoEntry: false }) === undefined;
  } catch {
    return false;
  }
}

/** A key goes only to the repository that the file names it for: the agent's own, or a copy. */
async function takeRepository(
  command: Command,
  file: () => Promise<ConfigurationText>,
  named: NamedLocation | undefined,
): Promise<ConfiguredLocation | undefined> {
  const configured = named ? await readLocations(file) : [readRepository(await file())];
  const settings = named ? findConfigured(configured, named) : configured[0];
  if (settings === undefined) return undefined;
  const isOwn = settings === configured[0];
  setConfigured(command, { repository: named?.repository });
  setLocation(command, settings, isOwn);
  return { settings, isOwn };
}

/** It reads nothing from the main repository, which may be lost. Throws USAGE, CONFIGURATION_INVALID. */
async function takeCopy(
  command: Command,
  file: () => Promise<ConfigurationText>,
  name: string,
): Promise<ConfiguredLocation> {
  const settings = findCopy(await file(), name);
  const main = await file().then(readRepository).catch(ignoring());
  setLocation(command, settings, main !== undefined && isDeepStrictEqual(keyOf(main), keyOf(settings)));
  return { settings, isOwn: false };
}

/** `hasMainKey`: RELIGHT_PASSWORD is meant for the main repository, and would not open a copy that has its own key. */
function setLocation(command: Command, settings: RepositorySettings, hasMainKey: boolean): void {
  const key = keyOf(settings);
  const hasOtherKey = namesKey(command.optsWithGlobals()) || (hasMainKey && Boolean(process.env.RELIGHT_PASSWORD));
  // As for the agent, variables such as AWS_ENDPOINT_URL apply only to the settings that the file lacks.
  setConfigured(command, {
    repository: settings.repository,
    ...storeSettingsWithServer(settings),
    ...(!hasOtherKey && key),
    hasConfiguredKey: namesKey(key) || undefined,
  });
}

/** A backup by hand must not store what the agent leaves out, nor report the purges and deletions that it expects. */
function takeChoice(command: Command, file: ConfigurationText, hasAllAccounts: boolean): void {
  const otherWarnings = new Set(file.warnings);
  const choice = readChoice(file);
  for (const warning of file.warnings) if (!otherWarnings.has(warning)) warnOnce(warning);
  const { include: streams, exclude } = choice;
  const add = (option: string, names: readonly string[] | undefined): void => {
    if (names && hasOption(command, option))
      command.setOptionValue(option, [...(command.getOptionValue(option) ?? []), ...names]);
  };
  add("expectPurges", choice.expect_purges);
  add("expectDeletions", choice.expect_deletions);
  if (command.args.length > 0) return;
  add("exclude", exclude);
  if (streams && hasAllAccounts && command.registeredArguments.length > 0) command.processedArgs[0] = streams;
}
