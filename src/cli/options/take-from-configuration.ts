import { statSync } from "node:fs";
import { resolve } from "node:path";
import type { Command } from "commander";
import { soleConnectionWords } from "../../agent/agent-hint-args.ts";
import { withoutUsers } from "../../agent/configuration/accounts.ts";
import { ConfigurationText } from "../../agent/configuration/configuration-text.ts";
import {
  readBackupParallel,
  readChoice,
  readConnections,
  readCopies,
  readFileTargets,
  readRepository,
  readRetention,
  readSiteName,
} from "../../agent/configuration/for-commands.ts";
import type { RepositorySettings } from "../../agent/configuration/settings.ts";
import { ignoring, isRelightError } from "../../errors.ts";
import { expandHome } from "../../jetstream/connection/file-reference.ts";
import { selectedContext } from "../../jetstream/connection/nats-context.ts";
import { isStoreUrl, storeSettingsOf } from "../../repository/store/store-kinds.ts";
import { commandPath } from "../command-path.ts";
import { warnOnce } from "../output/print-text.ts";
import type { UsedSettings } from "../output/settings-line.ts";
import { meansServersOf, namesServer, takeConnection, takeDrillKeys } from "./configured-connection.ts";
import { hasOption, setConfigured } from "./configured-options.ts";
import { connectionFromVariables, systemFlags, typedConnection } from "./connection-options.ts";
import type { Supplied } from "./hint-args.ts";
import { systemConfiguration } from "./own-configuration.ts";
import { hasPasswordInEnvironment } from "./read-password.ts";
import type { BackupSourceFlags } from "./recovery-options.ts";
import { addSiteSigns } from "./site-choice.ts";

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
  const named = flags.repository || (isForCluster ? undefined : process.env.RELIGHT_REPOSITORY) || undefined;
  const isOwnRepository =
    opens && (named !== undefined || !isForCluster) && (await takeRepository(command, file, named));
  const connects = hasOption(command, "server") && (name !== "verify" || flags.againstLive === true);
  const connection = connects ? await takeConnection(command, file) : undefined;
  if (name === "drill restore" && isOwnRepository && command.getOptionValue("allAccounts")) {
    takeDrillKeys(command, await file());
  }
  if (isOwnRepository && /^(?:status|web)$/.test(name)) {
    // A fault in the file must not hide the status.
    setConfigured(command, { fileTargets: await file().then(readFileTargets).catch(ignoring()) });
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
    if (isOwnRepository && hasOption(command, "exclude")) takeChoice(command, await file(), connection.usesAllAccounts);
    if (isOwnRepository && /^(?:backup|check)$/.test(name) && command.getOptionValueSource("auditEvents") !== "cli") {
      command.setOptionValueWithSource("auditEvents", readChoice(await file()).audit_events, "config");
    }
    if (name === "backup" && command.getOptionValue("parallel") === undefined) {
      setConfigured(command, { parallel: readBackupParallel(await file()) });
    }
    if (/^(?:stream|account) restore$/.test(name) && !process.env.RELIGHT_REPOSITORY) {
      // A restore from a directory only records itself there, and must not fail for that.
      await takeRepository(command, file, undefined).catch(() => {});
    }
  }
  if (opens || connection?.isOwnServer) await takeSiteSigns(command, file, connection?.isOwnServer ?? !connects);
  const repository = opens && !named ? command.getOptionValue("repository") : undefined;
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
 * Whether a command means the file of `relight setup`, which nobody has named: it needs a repository, and is given no
 * other. A command for clusters stays with the context that a person has selected, unless the file has the same one.
 */
export async function meansOwnFile(command: Command, path: string): Promise<boolean> {
  const applies = isClusterCommand(command) ? await isFileOfServers(command, path) : hasOption(command, "repository");
  if (!applies) return false;
  const named = command.getOptionValue("repository") || process.env.RELIGHT_REPOSITORY;
  if (!named) return true;
  const own = await ConfigurationText.load(path).then(readRepository).catch(ignoring());
  return own !== undefined && normalizeLocation(own.repository) === normalizeLocation(named);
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
    const isThere = ({ repository }: RepositorySettings): boolean =>
      normalizeLocation(repository) === normalizeLocation(address ?? "");
    if (!isThere(readRepository(await file())) && !readCopies(await file()).some(isThere)) return;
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
  const isCopy = (address: string): boolean => !isOwnRepository && normalizeLocation(address) === place;
  const copies = await file().then(readCopies).catch(ignoring());
  const isDescribed = isOwnRepository || copies?.some(({ repository }) => isCopy(repository));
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

/**
 * A key goes only to the repository that the file names it for: the agent's own, or a copy. Returns whether it is the
 * agent's own.
 */
async function takeRepository(
  command: Command,
  file: () => Promise<ConfigurationText>,
  named: string | undefined,
): Promise<boolean> {
  const isNamed = ({ repository }: RepositorySettings): boolean =>
    named === undefined || normalizeLocation(repository) === normalizeLocation(named);
  let found: RepositorySettings | undefined;
  let isOwn = false;
  try {
    const own = readRepository(await file());
    isOwn = isNamed(own);
    found = isOwn ? own : readCopies(await file()).find(isNamed);
  } catch (error) {
    // A file that is lost or broken must not keep anybody from a repository that they name.
    if (named === undefined) throw error;
  }
  if (found === undefined) return false;
  const settings = found;
  const key = { passwordFile: found.passwordFile, passwordCommand: found.passwordCommand, identity: found.identity };
  const { passwordFile, passwordCommand, identity } = command.optsWithGlobals<BackupSourceFlags>();
  // The variables are meant for the agent's own repository, and would open no copy that has its own key and server.
  const isSet = (variable: string): boolean => isOwn && Boolean(process.env[variable]);
  setConfigured(command, {
    repository: named ?? found.repository,
    ...storeSettingsOf(({ name, variables }) => !variables?.some(isSet) && settings[name]),
    ...(passwordFile || passwordCommand || identity || isSet("RELIGHT_PASSWORD") ? {} : key),
    hasConfiguredKey: Object.values(key).some((one) => one?.length) || undefined,
  });
  return isOwn;
}

/** An address in a form that can be compared. */
export const normalizeLocation = (address: string): string =>
  isStoreUrl(address) ? address.replace(/\/+$/, "") : resolve(expandHome(address));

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
