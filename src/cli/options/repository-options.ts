import { once } from "node:events";
import { stat } from "node:fs/promises";
import type { Readable } from "node:stream";
import { text as textOf } from "node:stream/consumers";
import type { Command } from "commander";
import { isRelightError, RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { hintWith } from "../../hints/hint.ts";
import { shellCommand, suggested } from "../../hints/shell-command.ts";
import { writingCommands } from "../../hints/suggested-commands.ts";
import { expandHome } from "../../jetstream/connection/file-reference.ts";
import { namesKey, notEncrypted } from "../../repository/not-encrypted.ts";
import type { KeyHolder, Unlock } from "../../repository/packs/keys.ts";
import type { FileTargets } from "../../repository/reports/targets.ts";
import type { Repository } from "../../repository/repository.ts";
import { localAfterAll, seemsRemote } from "../../repository/store/other-spellings.ts";
import type { Store } from "../../repository/store/store.ts";
import { addressForms, isStoreUrl, openStore, type StoreSettings } from "../../repository/store/store-kinds.ts";
import { readSecretText } from "../../system/files/read-limited.ts";
import { isNotFound, startShell } from "../../system/start-shell.ts";
import { askSecret } from "../ask-secret.ts";
import { commandPath } from "../command-path.ts";
import { printMessage, warnOnce } from "../output/print-text.ts";
import { hasOption } from "./configured-options.ts";
import { connectionHeading } from "./connection-options.ts";
import { addFlags, flagOption } from "./flag-option.ts";
import { type SiteChoiceFlags, siteOption } from "./site-choice.ts";
import { addStoreOptions, storeSettingsIn } from "./store-options.ts";
import { typedOptions } from "./typed-options.ts";

export interface RepositoryFlags extends StoreSettings, SiteChoiceFlags {
  readonly repository?: string | undefined;
  /** Opens the repository as it was at this time. */
  readonly asOf?: Date | undefined;
  readonly passwordFile?: string | undefined;
  readonly passwordCommand?: string | undefined;
  readonly identity?: readonly string[] | undefined;
  readonly fileTargets?: FileTargets | undefined;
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
  throw new RelightError("USAGE", "no repository is named", {
    hint: hintWith`Pass -r <place>, or set RELIGHT_REPOSITORY or RELIGHT_CONFIG. To begin: ${suggested`relight setup`}`,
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

const ownPassword: PasswordSource = { variable: "RELIGHT_PASSWORD", question: "Password of the repository: " };

export interface Opening extends Pick<Unlock, "meanwhile"> {
  readonly source?: PasswordSource;
  /** Messages will be stored, so a key that a flag or the agent's file gives demands encryption. */
  readonly isForBackups?: boolean | undefined;
  /** The command can do without the repository, so it asks for no password. */
  readonly isOptional?: boolean | undefined;
  /** Intercepts all requests to the store. */
  readonly wrap?: ((store: Store) => Store) | undefined;
}

/** Opens the repository with all its sites. Throws REPOSITORY_NOT_FOUND, WRONG_KEY, NOT_ENCRYPTED. */
export async function openWhole(
  flags: RepositoryFlags,
  { source = ownPassword, wrap = (store) => store, meanwhile, isForBackups, isOptional }: Opening = {},
): Promise<Repository> {
  const { Repository } = await import("../../repository/repository.ts");
  const store = wrap(await storeOf(flags));
  const { encryption } = await Repository.readConfig(store);
  if (encryption === "none") {
    if (isForBackups && (namesKey(flags) || flags.hasConfiguredKey)) throw notEncrypted(store);
    if (namesKey(flags) || process.env[source.variable])
      warnOnce(`${store.address} is not encrypted, although a key is given: whoever reads it sees the messages`);
    return await Repository.open(store, {});
  }
  if (isOptional) return await Repository.open(store, (await givenUnlock(flags, source.variable)) ?? {});
  for (let attempt = 1; ; attempt++) {
    const { isTyped, ...unlock } = await unlockOf(store, flags, source, attempt);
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
    `${Flag.password} is the password of the NATS user. The repository has its own: see ${Flag.passwordFile}.\n`,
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
  throw new RelightError("WRONG_KEY", `${store.address} opens only with an age key`, {
    hint: `Name the file that has the secret key: ${Flag.identity} <file>`,
  });
}

/** The key that flags or the environment give. Undefined if somebody would have to type it. */
export async function givenUnlock(flags: RepositoryFlags, variable?: string): Promise<Unlock | undefined> {
  if (flags.identity?.length) return { identities: (await Promise.all(flags.identity.map(readIdentities))).flat() };
  const password = await givenPassword(flags, variable);
  return password === undefined ? undefined : { password };
}

async function takesPassword(store: Store): Promise<boolean> {
  const { listKeys } = await import("../../repository/keys/key-files.ts");
  return (await listKeys(store)).some(({ opens }) => opens === "password" || opens === "unknown: not readable");
}

/** Returns the password for a new key. If none is given, it prompts twice. Throws USAGE, WRONG_KEY. */
export async function newPassword(flags: RepositoryFlags): Promise<KeyHolder> {
  const given = await givenPassword(flags);
  if (given?.trim() === "") throw new RelightError("USAGE", "the password is empty");
  if (/[\p{C}\ufffd]/u.test(given?.trim() ?? ""))
    warnOnce("the password has several lines, or characters that nobody can type. Keep a copy of its file");
  if (given !== undefined) return { password: given };
  explainPasswordFlag();
  const password = await askSecret("New password: ");
  if (password !== (await askSecret("Repeat the password: ")))
    throw new RelightError("USAGE", "the two passwords differ");
  return { password };
}

/** Returns the holder of the credentials in the flags. Without credentials, it prompts for a new password. */
export async function sameHolder(flags: RepositoryFlags): Promise<KeyHolder> {
  if (!flags.identity?.length) return await newPassword(flags);
  const { identityToRecipient } = await import("age-encryption");
  const identities = (await Promise.all(flags.identity.map(readIdentities))).flat();
  return { recipients: await Promise.all(identities.map(identityToRecipient)) };
}

/** The password that a flag or the environment gives. */
async function givenPassword(
  { passwordFile, passwordCommand }: RepositoryFlags,
  variable = ownPassword.variable,
): Promise<string | undefined> {
  const password = passwordFile
    ? await readText(passwordFile)
    : passwordCommand
      ? await outputOf(passwordCommand)
      : process.env[variable];
  if (password === undefined) return undefined;
  // Editors and commands add a line ending, which is not part of the password.
  const text = password.replace(/\r?\n$/, "");
  if (text !== "") return text;
  throw new RelightError("USAGE", `the password${passwordFile ? ` in ${passwordFile}` : ""} is empty`);
}

/** The error shows neither the command nor what it printed, because each may hold the password. */
async function outputOf(command: string): Promise<string> {
  const child = startShell(command, { stdio: ["ignore", "pipe", "ignore"] });
  const ended = once(child, "close").catch(({ code }: NodeJS.ErrnoException) => [code, null]);
  const [output, [code, signal]] = await Promise.all([textOf(child.stdout as Readable), ended]);
  if (code === 0) return output;
  const how = isNotFound(code) ? "its program was not found" : `it ended with ${signal ?? `exit code ${code}`}`;
  throw new RelightError("PASSWORD_COMMAND_FAILED", `the password command failed: ${how}`);
}

/** Reads an age identity file, in which comments begin with "#". */
async function readIdentities(path: string): Promise<readonly string[]> {
  const keys = (await readText(path)).match(/AGE-SECRET-KEY-(?<=^[ \t]*AGE-SECRET-KEY-)\S*/gm) ?? [];
  if (keys.length > 0) return keys;
  throw new RelightError("CREDENTIALS_INVALID", `${path} holds no secret age key`);
}

async function readText(given: string): Promise<string> {
  const path = expandHome(given);
  const text = await readSecretText(path);
  // Pipes and the files of Windows have no such modes.
  const file = process.platform === "win32" ? undefined : await stat(path).catch(() => undefined);
  if (file?.isFile() && file.mode & 0o004)
    warnOnce(`everybody on this host may read ${path}. Protect it with: ${shellCommand`chmod o-rwx ${path}`}`);
  return text;
}
