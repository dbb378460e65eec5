import { Flag } from "./flag.ts";
import type { Hint } from "./hint.ts";
import { hintText } from "./hint.ts";
import { readHint } from "./read-hint.ts";
import type { SuggestedCommand } from "./shell-command.ts";
import { isRepeatable, suggested, withFlags } from "./shell-command.ts";

/** The flags that lead a command to a repository and to a server, as they are typed. They may hold secrets. */
export interface Whereabouts {
  readonly repository: readonly string[];
  readonly connection: readonly string[];
  /** Set if hints may be for several accounts: the flags known to lead to each. `connection` leads to only one. */
  readonly connectionsByAccount?: ReadonlyMap<string, readonly string[]> | undefined;
  /** In a cluster command: all flags of "relight cluster plan" and the like, by the command's last word. */
  readonly cluster?: Readonly<Record<string, readonly string[]>> | undefined;
  /** The flags that open accounts through the system account. */
  readonly site?: readonly string[] | undefined;
  /** The account that the command has opened by name. A stream without it could be that of any account. */
  readonly account?: string | undefined;
  /** The account that the command restores into. `release` asks no server, so no connection flag tells it that. */
  readonly targetAccount?: string | undefined;
  /** The values of `--site` and `--to-site`. */
  readonly siteName?: string | undefined;
  readonly toSiteName?: string | undefined;
  /** The agent's file, for the commands that need it. */
  readonly file?: string | undefined;
  /** `repository` omits what that file says, so a command needs the file whichever connection it gets. */
  readonly reliesOnFile?: boolean | undefined;
  /** The file of `relight setup`, if nobody has named it and the connection comes from it. */
  readonly foundFile?: string | undefined;
  /** The words of `connection` and `site` that the file supplies to every command with a repository. */
  readonly suppliedConnection?: readonly string[] | undefined;
  /** The site that the file names. It counts only together with `suppliedConnection`. */
  readonly suppliedSite?: string | undefined;
  /** The server has reported that the user of `connection` may not restore streams. */
  readonly isBackupUser?: boolean | undefined;
  /** The value of `--as-of`. */
  readonly asOf?: string | undefined;
}

export const nowhere: Whereabouts = { repository: [], connection: [] };

/** These need a repository that they can change, so they have no `--as-of`. */
export const writingCommands: readonly string[] = [
  "setup",
  "init",
  "backup",
  "import",
  "check",
  "forget",
  "prune",
  "hold",
  "release",
  "key add",
  "key remove",
  "key rotate",
  "site keep",
  "site move",
  "site rename",
  "site remove",
];

/** These ask no server, but pass its flags on to the commands that they suggest. */
const passingOn = ["snapshots", "show", "release"];
const restoring = ["restore", "undo", "stream restore"];
const online = ["backup", "restore", "undo", "check", "site move"];
const offline = [
  "status",
  "log",
  "report",
  "ls",
  "find",
  "diff",
  "verify",
  "stats",
  "forget",
  "prune",
  "hold",
  "key list",
  "key add",
  "key remove",
  "drill restore",
  "drill list",
  "thaw",
  "site ls",
  "site keep",
  "site rename",
];

/** The commands that {@link withWhereabouts} completes, by the flags that they take. */
export const completed: Readonly<Record<"repository" | "connection" | "site", readonly string[]>> = {
  repository: [...online, ...passingOn, ...offline],
  connection: [...online, ...passingOn, "stream ls", "stream info", "stream backup", "stream restore"],
  site: [...online, ...passingOn],
};

/** Gives a hint's commands the flags that they lack, so that each works when it is pasted. Pure. */
export function completeHint(hint: Hint | string, whereabouts: Whereabouts): Hint {
  const parts = typeof hint === "string" ? readHint(hint) : hint;
  return parts.map((part) => (typeof part === "string" ? part : completeCommand(part, whereabouts)));
}

export const withWhereabouts = (hint: Hint | string, whereabouts: Whereabouts): string =>
  hintText(completeHint(hint, whereabouts));

/**
 * Completes a command that changes a stream of `account`. The restore of a directory cannot open an account by name, so
 * the operator has to supply its context: with the first user, it would change another account. Pure.
 */
export function forAccount(command: SuggestedCommand, whereabouts: Whereabouts, account = whereabouts.account): string {
  const { words } = command;
  const hasSeveralAccounts = (whereabouts.site ?? []).length > 0 || whereabouts.account !== undefined;
  if (!hasSeveralAccounts || words[1] !== "stream") return withWhereabouts([{ account, ...command }], whereabouts);
  return withWhereabouts([{ ...command, words: [...words, ...contextPlaceholder(account)] }], {
    ...whereabouts,
    site: [],
  });
}

export const contextPlaceholder = (account: string | undefined): readonly string[] => [
  Flag.context,
  `<context of ${account ? `account ${account}` : "its account"}>`,
];

/** Whether the flags of a site can open one account by its name. */
const hasWayIn = (site: readonly string[]): boolean =>
  site.includes(Flag.signingKeys) || site.includes(Flag.credentialsCommand);

/** The index of the first stream in an undo or a restore. Undefined if it names none. */
function streamIndex(words: readonly string[]): number | undefined {
  const index = { undo: 2, restore: 3 }[words[1] ?? ""];
  const isNamed = index !== undefined && words.length > index && !words.slice(2, index + 1).some(isFlag);
  return isNamed ? index : undefined;
}

const isFlag = (word: string): boolean => word.startsWith("-");

/** `release` takes a snapshot or a stream. */
const snapshotId = /^\d{8}T\d/;

/** Qualifies each stream argument that lacks its account. */
function withAccount(words: readonly string[], whereabouts: Whereabouts): readonly string[] {
  const releasesStream = words[1] === "release" && !snapshotId.test(words[2] ?? "");
  const account = whereabouts.account ?? (releasesStream ? whereabouts.targetAccount : undefined);
  const first = releasesStream ? 2 : streamIndex(words);
  if (account === undefined || first === undefined) return words;
  const firstFlag = words.findIndex(isFlag);
  const isStream = (at: number): boolean => at >= first && (firstFlag < 0 || at < firstFlag);
  const [prefix] = suggested`${`${account}/`}`.words;
  return words.map((word, at) => (isStream(at) && !word.includes("/") ? `${prefix}${word}` : word));
}

function completeCommand(command: SuggestedCommand, whereabouts: Whereabouts): SuggestedCommand {
  const { account } = command;
  const words = withAccount(command.words, whereabouts);
  const { repository, cluster, asOf, toSiteName, file, foundFile, site = [] } = whereabouts;
  const siteName = isSiteSupplied(whereabouts) ? undefined : whereabouts.siteName;
  const [, first = "", second = ""] = words;
  const isOneOf = (names: readonly string[]): boolean => names.includes(first) || names.includes(`${first} ${second}`);
  const lacks = (...flags: readonly string[]): boolean => !flags.some((flag) => words.includes(flag));
  const lacksSite = lacks(Flag.signingKeys) && !words.some((word) => word.startsWith("--system-"));
  const typed: string[] = [];
  if (first === "cluster")
    typed.push(...flagGroups(cluster?.[second] ?? []).flatMap((group) => (lacks(group[0]) ? group : [])));
  if (file && first === "agent" && second !== "example" && lacks(Flag.agentConfig)) typed.push(Flag.agentConfig, file);
  if (file && first === "cluster" && words.length + typed.length === 3) typed.push(Flag.agentConfig, file);
  if (isOneOf(completed.repository)) {
    if (asOf && !isOneOf(writingCommands) && lacks(Flag.asOf)) typed.push(Flag.asOf, asOf);
    // For a backup the name would say what the servers are, and after a restore they may be another site.
    if (siteName && !["key", "site", "backup", "check"].includes(first) && lacks(Flag.site)) {
      // After a restore into staging, a release must not accept a loss of production.
      const target = (command.isInTarget || first === "release") && toSiteName;
      typed.push(Flag.site, target || siteName);
      if (toSiteName && !target && ["restore", "undo"].includes(first)) typed.push(Flag.toSite, toSiteName);
    }
    // A hint that was completed before has these already.
    const lacksSome = repository.some((word) => word.startsWith("-") && lacks(word));
    if (lacksSome && lacks("-r", Flag.repository, Flag.copy)) typed.push(...repository);
  }
  // A move to a site that has backups asks no server.
  if (first === "site" && !lacks(Flag.toRepository)) return withFlags({ ...command, words }, typed);
  let placeholder: readonly string[] = [];
  const isSupplied = isOneOf(completed.repository) && repeatsFile(whereabouts);
  if (isOneOf(completed.connection) && lacks("-s", Flag.server, Flag.context, Flag.creds, Flag.agentConfig)) {
    const needsOtherUser = isOneOf(restoring) && usesBackupUser(command, whereabouts);
    const connection = isSupplied ? [] : connectionFor(command, whereabouts);
    if (needsOtherUser) placeholder = [Flag.context, "<context of the restore user>"];
    else if (connection !== undefined) typed.push(...connection);
    else if (lacksSite) placeholder = contextPlaceholder(account);
    // A command without a repository does not look for the file, and would use the selected context instead.
    if (first === "stream" && foundFile && !needsOtherUser && connection && !connection.includes(Flag.context))
      typed.push(Flag.agentConfig, foundFile);
  }
  const lacksFile = whereabouts.reliesOnFile && lacks(Flag.agentConfig) && !typed.includes(Flag.agentConfig);
  if (file && lacksFile && isOneOf(completed.repository)) typed.push(Flag.agentConfig, file);
  // A restore of the whole site needs --all-accounts, whatever the file says.
  if (isOneOf(completed.site) && lacksSite)
    typed.push(...siteWordsFor(words, site).filter((word) => !isSupplied || word === Flag.allAccounts));
  return { ...command, words: [...words, ...suggested`${{ typed }}`.words, ...placeholder] };
}

/** Without a stream, `undo` only lists losses. The flags of a site open accounts with other users. */
function usesBackupUser(command: SuggestedCommand, whereabouts: Whereabouts): boolean {
  const { isBackupUser, connection, site = [] } = whereabouts;
  const onlyLists = command.words[1] === "undo" && streamIndex(command.words) === undefined;
  return isBackupUser === true && !onlyLists && site.length === 0 && connectionFor(command, whereabouts) === connection;
}

/** All or nothing: one remaining flag would change how the file's other settings apply. */
const repeatsFile = ({ connection, site = [], suppliedConnection }: Whereabouts): boolean =>
  JSON.stringify([...connection, ...site]) === JSON.stringify(suppliedConnection);

/** The file's site counts only for the file's servers. */
function isSiteSupplied(whereabouts: Whereabouts): boolean {
  const { siteName, suppliedSite, suppliedConnection, connection } = whereabouts;
  if (suppliedConnection === undefined || siteName !== suppliedSite) return false;
  return connection.length === 0 || repeatsFile(whereabouts);
}

/**
 * An explicit connection allows a restore into another account, so a command must never get that of the wrong one, not
 * even to pass it on. Returns undefined if the command is for an account that the running command could not reach.
 */
function connectionFor({ words, account }: SuggestedCommand, whereabouts: Whereabouts): readonly string[] | undefined {
  const { connection, connectionsByAccount } = whereabouts;
  if (connectionsByAccount === undefined) return connection;
  const onlyPassesOn = passingOn.includes(words[1] ?? "");
  if (account !== undefined) return connectionsByAccount.get(account) ?? (onlyPassesOn ? [] : undefined);
  if (onlyPassesOn) return [];
  // An incident's ID selects streams without naming their account.
  const restoresIncident = words.includes(Flag.lost) && !words.includes(Flag.allAccounts);
  return restoresIncident || streamIndex(words) !== undefined ? undefined : connection;
}

/** Each flag with its values. */
function flagGroups(words: readonly string[]): readonly (readonly [string, ...string[]])[] {
  const groups: [string, ...string[]][] = [];
  for (const word of words) {
    if (word.startsWith("--")) groups.push([word]);
    else groups.at(-1)?.push(word);
  }
  return groups;
}

/** A command for the streams of one account needs no `--all-accounts`, unless nothing else leads to the site. */
function siteWordsFor(words: readonly string[], site: readonly string[]): readonly string[] {
  const isForOne = streamIndex(words) !== undefined;
  const rest = site.filter((word) => word !== Flag.allAccounts);
  if (site.length === 0 || words.includes(Flag.allAccounts) || (hasWayIn(site) && isForOne)) return rest;
  return [Flag.allAccounts, ...rest];
}

type Values = Readonly<Record<string, string | number | boolean | readonly string[] | undefined>>;

/** Options as they are typed: { s3Endpoint: "https://..." } becomes --s3-endpoint https://... */
export function optionWords(values: Values): readonly string[] {
  return Object.entries(values).flatMap(([name, value]) => {
    const option = name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
    if (value === undefined) return [];
    if (typeof value === "boolean") return [`--${value ? "" : "no-"}${option}`];
    return [value].flat().flatMap((one) => [`--${option}`, String(one)]);
  });
}

/** Those of a connection. A user without a password is a token, which is as secret. */
export const connectionWords = ({ user, ...flags }: Values): readonly string[] =>
  optionWords({ ...flags, ...(flags.password === undefined ? { token: user ?? flags.token } : { user }) });

/** Those of a repository. A password command that may hold a secret is left out, so that the command asks. */
export const repositoryWords = ({ passwordCommand, ...flags }: Values): readonly string[] =>
  optionWords({
    ...flags,
    passwordCommand: isRepeatable(Flag.passwordCommand, String(passwordCommand)) ? passwordCommand : undefined,
  });
