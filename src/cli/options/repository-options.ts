import type { Command } from "commander";
import { hintOf, isRelightError, RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import { writingCommands } from "../../hints/suggested-commands.ts";
import { expandHome } from "../../jetstream/connection/file-reference.ts";
import { isKnownLocation } from "../../repository/known-locations.ts";
import type { LocationTrust } from "../../repository/location-trust.ts";
import { namesKey } from "../../repository/not-encrypted.ts";
import type { KeyHolder, Unlock } from "../../repository/packs/keys.ts";
import type { FileTargets } from "../../repository/reports/targets.ts";
import type { Repository } from "../../repository/repository.ts";
import { localAfterAll, seemsRemote } from "../../repository/store/other-spellings.ts";
import type { Store } from "../../repository/store/store.ts";
import { addressForms, isStoreUrl, openStore, type StoreSettings } from "../../repository/store/store-kinds.ts";
import { askSecret } from "../ask-secret.ts";
import { commandPath } from "../command-path.ts";
import { printMessage, warnOnce } from "../output/print-text.ts";
import { isBackupDirectory } from "./backup-kind.ts";
import { hasOption } from "./configured-options.ts";
import { connectionHeading } from "./connection-options.ts";
import { addFlags, flagOption } from "./flag-option.ts";
import {
  hasPasswordInEnvironment,
  passwordVariable,
  readIdentities,
  readPassword,
  trimPassword,
} from "./read-password.ts";
import { type SiteChoiceFlags, siteOption } from "./site-choice.ts";
import { addStoreOptions, storeSettingsIn } from "./store-options.ts";
import { typedOptions } from "./typed-options.ts";

export interface RepositoryFlags extends StoreSettings, SiteChoiceFlags {
  readonly repository?: string | undefined;
  /** The name of a configured copy. The other flags have its settings by the time a command runs. */
  readonly copy?: string | undefined;
  /** Opens the repository as it was at this time. */
  readonly asOf?: Date | undefined;
  readonly passwordFile?: string | undefined;
  readonly passwordCommand?: string | undefined;
  readonly identity?: readonly string[] | undefined;
  readonly fileTargets?: FileTargets | undefined;
  /** Identifies the configuration file, if a backup has all of its accounts. */
  readonly accountsFile?: string | undefined;
  /** The agent's file gives a key, also if another one takes its place. */
  readonly hasConfiguredKey?: boolean | undefined;
  /** Bytes per second. */
  readonly limitUpload?: number | undefined;
  readonly limitDownload?: number | undefined;
}

/** These are for the whole repository, or have a `--site` of their own. */
const withoutSite = /^(?:init|show|key .*|site .*)$/;

/** Adds the options that name a repository and open it. */
export function addRepositoryOptions(command: Command): Command {
  command.addOption(flagOption("repository", `${addressForms} (default: $RELIGHT_REPOSITORY)`));
  if (command.name() !== "setup") command.addOption(flagOption("copy").conflicts("repository"));
  if (!withoutSite.test(commandPath(command))) command.addOption(siteOption());
  if (!writingCommands.includes(commandPath(command))) {
    command.addOption(flagOption("asOf"));
  }
  if (!hasOption(command, "agentConfig")) addFlags(command, ["agentConfig"], connectionHeading);
  return addStoreOptions(command)
    .addOption(flagOption("passwordFile"))
    .addOption(flagOption("passwordCommand"))
    .addOption(flagOption("identity"))
    .addOption(flagOption("limitUpload"))
    .addOption(flagOption("limitDownload"));
}

/** The end of a command's help. */
export const examples = (...lines: readonly string[]): string =>
  `\nExamples:\n${lines.map((line) => `  relight ${line}\n`).join("")}`;

/** Throws USAGE if no repository is given. */
export function repositoryAddress({ repository = process.env.RELIGHT_REPOSITORY }: RepositoryFlags): string {
  if (repository) return repository;
  throw new RelightError("USAGE", "no repository specified", {
    hint: hintWith`Pass -r <location>, or set RELIGHT_REPOSITORY or RELIGHT_CONFIG. To get started, run: ${suggested`relight setup`}`,
  });
}

/** Opens the store that the flags name. Throws USAGE. */
export async function storeOf(
  flags: RepositoryFlags,
  { pageSize }: { readonly pageSize?: number } = {},
): Promise<Store> {
  const { limitedStore } = await import("../../repository/store/limited-store.ts");
  const address = expandHome(repositoryAddress(flags));
  const store = await openStore(address, { ...storeSettingsIn(flags), ...(pageSize && { pageSize }) });
  if (seemsRemote(address) && !isStoreUrl(address)) warnOnce(localAfterAll(store.address));
  const { storeAsOf } = await import("../../repository/store/store-as-of.ts");
  return limitedStore(flags.asOf ? storeAsOf(store, flags.asOf) : store, {
    upload: flags.limitUpload,
    download: flags.limitDownload,
  });
}

/** Where the password comes from if no flag gives it. */
interface PasswordSource {
  readonly variable: string;
  readonly question: string;
}

const ownPassword: PasswordSource = { variable: passwordVariable, question: "Enter repository password: " };

export interface Opening extends Pick<Unlock, "meanwhile"> {
  readonly source?: PasswordSource;
  /** Messages will be stored, so a substituted repository is refused at once, and not only at the first write. */
  readonly isForBackups?: boolean | undefined;
  /** Refuses an unencrypted repository even if no key is given for it. */
  readonly requiresEncryption?: boolean | undefined;
  /** The command can do without the repository, so it asks for no password. */
  readonly isOptional?: boolean | undefined;
  /** Gets each password or set of age keys that is tried, also a typed one. */
  readonly onUnlock?: ((unlock: Unlock) => void) | undefined;
  /** Intercepts all requests to the store. */
  readonly wrap?: ((store: Store) => Store) | undefined;
}

/** Opens the repository with all its sites. Throws REPOSITORY_NOT_FOUND, WRONG_KEY, NOT_ENCRYPTED, REPOSITORY_CHANGED. */
export async function openWhole(
  flags: RepositoryFlags & { readonly dryRun?: boolean | undefined },
  opening: Opening = {},
): Promise<Repository> {
  const repository = await unlockWhole(flags, opening);
  await guardWrites(repository, flags, opening);
  return flags.dryRun ? repository.withoutDamageLog() : repository;
}

/** Whether a flag, the configuration file or a variable gives a key. */
export const hasKey = (flags: RepositoryFlags, variable?: string): boolean =>
  namesKey(flags) || Boolean(flags.hasConfiguredKey) || hasPasswordInEnvironment(variable);

/** This host's record of the location that the flags name. */
export async function trustOf(
  flags: RepositoryFlags,
  { source, requiresEncryption }: Opening = {},
): Promise<LocationTrust> {
  const { LocationTrust } = await import("../../repository/location-trust.ts");
  return await LocationTrust.at(expandHome(repositoryAddress(flags)), storeSettingsIn(flags), {
    requiresEncryption: requiresEncryption || hasKey(flags, source?.variable),
  });
}

/**
 * Keeps messages out of a substituted repository. A command that stores backups fails here. A restore works, and
 * asks for a directory if the repository could expose its safety backup.
 */
export async function guardWrites(
  repository: Repository,
  flags: RepositoryFlags,
  opening: Opening = {},
): Promise<void> {
  const trust = await trustOf(flags, opening);
  repository.location = trust.location;
  const refusal = await trust.findRefusal(repository);
  if (refusal && opening.isForBackups) throw refusal;
  if (refusal?.code === "REPOSITORY_CHANGED") warnOnce(refusal.message);
  else if (refusal) {
    warnOnce(
      `a password or key was specified, but ${repository.store.address} is not encrypted; anyone with access to it can read the messages`,
    );
  }
  if (opening.isForBackups) return repository.keyRing.guardMessages(() => trust.admit(repository));
  repository.keyRing.guardMessages(() =>
    trust.admitForRestore(repository, { hasAgeKey: Boolean(flags.identity?.length) }).catch((error: unknown) => {
      if (!isRelightError(error)) throw error;
      const hint = hintWith`To keep a restore's safety backup out of the repository, pass ${Flag.safetyDir} <dir>. ${hintOf(error)}`;
      throw new RelightError("STORE_DENIED", error.message, { cause: error, hint });
    }),
  );
}

async function unlockWhole(
  flags: RepositoryFlags,
  { source = ownPassword, wrap = (store) => store, meanwhile, isForBackups, isOptional, onUnlock }: Opening,
): Promise<Repository> {
  const { Repository } = await import("../../repository/repository.ts");
  const { fateOf } = await import("../../repository/repository-config.ts");
  const store = wrap(await storeOf(flags));
  const { encryption } = await Repository.readConfig(store).catch((error: unknown) => {
    if (!isRelightError(error, "REPOSITORY_NOT_FOUND") || fateOf(error)) throw error;
    const hadRepository = isKnownLocation(store);
    const mayBeNew = isForBackups && !hadRepository;
    if (mayBeNew || isStoreUrl(store.address)) throw error;
    // The default hint would have the operator run `init` in a bare mount point.
    const hint = isBackupDirectory(store.address)
      ? hintWith`This is a backup directory. To preview a restore, run: ${suggested`relight stream restore ${store.address} --dry-run`}`
      : "Check that the repository location is correct and that its disk or network share is mounted.";
    throw new RelightError(error.code, error.message, {
      cause: error,
      hint,
      ...(hadRepository && { context: { hadRepository } }),
    });
  });
  if (encryption === "none") return await Repository.open(store, {});
  if (isOptional) return await Repository.open(store, (await givenUnlock(flags, source.variable)) ?? {});
  for (let attempt = 1; ; attempt++) {
    const { isTyped, ...unlock } = await unlockOf(store, flags, source, attempt);
    onUnlock?.(unlock);
    try {
      return await Repository.open(store, { ...unlock, meanwhile });
    } catch (error) {
      if (!isTyped || attempt === passwordTries || !isRelightError(error, "WRONG_KEY")) throw error;
      printMessage(`${error.message}. Try again.\n`);
    }
  }
}

const passwordTries = 3;

/** Call it before a question for a repository's password. */
function explainPasswordFlag(): void {
  if (!typedOptions().some(({ option }) => option.long === Flag.password)) return;
  printMessage(
    `${Flag.password} is the NATS user's password. For the repository password, use ${Flag.passwordFile}.\n`,
  );
}

async function unlockOf(
  store: Store,
  flags: RepositoryFlags,
  { variable, question }: PasswordSource,
  attempt: number,
): Promise<Unlock & { readonly isTyped?: true }> {
  const given = await givenUnlock(flags, variable);
  if (given) return given;
  if (await takesPassword(store)) {
    if (attempt === 1) explainPasswordFlag();
    return { password: await askSecret(question, variable), isTyped: true };
  }
  throw new RelightError("WRONG_KEY", `${store.address} requires an age key`, {
    hint: `Specify the identity file with ${Flag.identity} <file>`,
  });
}

/** The key that flags or the environment give. Undefined if somebody would have to type it. */
export async function givenUnlock(flags: RepositoryFlags, variable?: string): Promise<Unlock | undefined> {
  if (flags.identity?.length) return { identities: (await Promise.all(flags.identity.map(readIdentities))).flat() };
  const password = await readPassword(flags, variable);
  return password === undefined ? undefined : { password };
}

async function takesPassword(store: Store): Promise<boolean> {
  const { listKeys } = await import("../../repository/keys/key-files.ts");
  return (await listKeys(store)).some(({ opens }) => opens === "password" || opens === "unknown: not readable");
}

/** Returns the password for a new key. If none is given, it prompts twice. Throws USAGE, WRONG_KEY. */
export async function newPassword(flags: RepositoryFlags): Promise<KeyHolder> {
  const password = await readPassword(flags);
  return password === undefined ? await askNewPassword() : checkNewPassword(password);
}

/**
 * Returns the password for an additional key. The variables that open the repository are not the new password, with one
 * exception: scripts can pass it in RELIGHT_PASSWORD. Throws USAGE.
 */
export async function additionalPassword(flags: RepositoryFlags, newPasswordFile?: string): Promise<KeyHolder> {
  if (newPasswordFile) return await newPassword({ passwordFile: newPasswordFile });
  const inVariable = process.env[passwordVariable];
  const isOpenedByFlag = namesKey(flags);
  const shouldPrompt = inVariable === undefined || (process.stdin.isTTY && !isOpenedByFlag);
  if (shouldPrompt) return await askNewPassword(`Specify the new password with ${Flag.newPasswordFile}.`);
  if (!isOpenedByFlag) {
    warnOnce(`the new key uses the password in ${passwordVariable}. To set another, pass ${Flag.newPasswordFile}.`);
  }
  return checkNewPassword(trimPassword(inVariable));
}

function checkNewPassword(password: string): KeyHolder {
  if (password.trim() === "") throw new RelightError("USAGE", "the password is empty");
  if (/[\p{C}\ufffd]/u.test(password.trim()))
    warnOnce("the password contains line breaks or unprintable characters. Keep a copy of the password file.");
  return { password };
}

/** `hint`: what to do without a terminal. */
async function askNewPassword(hint?: string): Promise<KeyHolder> {
  explainPasswordFlag();
  const password = await askSecret("Enter new password: ", passwordVariable, hint);
  if (password !== (await askSecret("Confirm new password: ")))
    throw new RelightError("USAGE", "the passwords do not match");
  return { password };
}

/** Returns the holder of the credentials in the flags. Without credentials, it prompts for a new password. */
export async function sameHolder(flags: RepositoryFlags): Promise<KeyHolder> {
  if (!flags.identity?.length) return await newPassword(flags);
  const { identityToRecipient } = await import("age-encryption");
  const identities = (await Promise.all(flags.identity.map(readIdentities))).flat();
  return { recipients: await Promise.all(identities.map(identityToRecipient)) };
}
