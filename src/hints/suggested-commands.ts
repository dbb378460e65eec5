import { shellCommand } from "./shell-command.ts";

/** The flags that lead a command to a repository and to a server, as they are typed. They may hold secrets. */
export interface Whereabouts {
  readonly repository: readonly string[];
  readonly connection: readonly string[];
  /** Only with `--all-accounts`: all flags of "relight cluster plan" and the like, by the command's last word. */
  readonly cluster?: Readonly<Record<string, readonly string[]>> | undefined;
  /** The flags that open accounts through the system account. */
  readonly site?: readonly string[] | undefined;
  /** The value of `--as-of`. */
  readonly asOf?: string | undefined;
}

type FlagKind = "repository" | "connection";

/** These need a repository that they can change, so they have no `--as-of`. */
export const writingCommands: readonly string[] = [
  ...["init", "backup", "import", "check", "forget", "prune", "hold", "release"],
  ...["key add", "key remove", "key rotate"],
];

export const nowhere: Whereabouts = { repository: [], connection: [] };

/** The commands that {@link withWhereabouts} completes, by the flags that they take. */
export const completed: Readonly<Record<FlagKind, readonly string[]>> = {
  repository: [
    ...["backup", "restore", "undo", "check", "snapshots", "show", "ls", "find", "diff", "verify", "forget", "prune"],
    ...["hold", "release", "key list", "key add", "drill restore", "thaw"],
  ],
  connection: [
    ...["backup", "restore", "undo", "check", "stream ls", "stream info", "stream backup", "stream restore"],
    // These ask no server, but pass the flags on to the commands that they suggest.
    ...["snapshots", "show", "release"],
  ],
};

const withSite = ["backup", "restore", "undo", "check", "snapshots", "show", "release"];

/** A command for the streams of one account needs no `--all-accounts`, unless nothing else leads to the site. */
function siteWordsFor(command: string, { site = [] }: Whereabouts): readonly string[] {
  const hasWayIn = site.includes("--signing-keys") || site.includes("--credentials-command");
  const isForOne = /^relight (?:undo|restore \S+) [^-]/.test(command);
  const rest = site.filter((word) => word !== "--all-accounts");
  if (site.length === 0 || command.includes(" --all-accounts") || (hasWayIn && isForOne)) return rest;
  return ["--all-accounts", ...rest];
}

const word = String.raw`(?:'[^']*'|"[^"]*"|\\.|[^\s'"\\\x60])`;
/** A command follows a colon or a backtick, or stands on an indented line. It ends with its sentence. */
const suggestion = new RegExp(
  String.raw`(?<=: |\x60|^ {2,})relight(?: ${word}+?)+?(?=\x60|$|[.,;](?: (?!-)|$)(?<!\.\.\. ?))`,
  "gm",
);

/** The commands that a text tells its reader to type. */
export const commandsIn = (text: string): readonly string[] => text.match(suggestion) ?? [];

/** Adds the flags that they lack to the commands in a text, so that each one works when it is pasted. Pure. */
export function withWhereabouts(text: string, whereabouts: Whereabouts): string {
  const { cluster } = whereabouts;
  // The flags take the place of the words that ask for them.
  const plain = cluster ? text.replace(/(: relight cluster .*?), with the same (?:flags|credentials)/g, "$1") : text;
  return plain.replace(suggestion, (command: string, at: number) => {
    const isOneOf = (names: readonly string[]): boolean =>
      names.some((name) => `${command} `.startsWith(`relight ${name} `));
    const takes = (kind: FlagKind): boolean => isOneOf(completed[kind]);
    // A name in backticks, without more, is spoken of and not suggested.
    if (plain[at - 1] === "`" && Object.values(completed).flat().includes(command.slice("relight ".length))) {
      return command;
    }
    const { repository, connection, asOf } = whereabouts;
    const takesTime = takes("repository") && !isOneOf(writingCommands) && !command.includes(" --as-of ");
    const ofCluster = plain[at - 1] === "`" ? undefined : cluster?.[/^relight cluster (\w+)/.exec(command)?.[1] ?? ""];
    const typed = [
      ...(ofCluster && !command.includes(" --all-accounts") ? ofCluster : []),
      ...(asOf && takesTime ? ["--as-of", asOf] : []),
      ...(takes("repository") && !/ (?:-r|--repository) /.test(command) ? repository : []),
      ...(takes("connection") && !/ (?:-s|--server|--context|--creds|--agent-config) /.test(command) ? connection : []),
      ...(isOneOf(withSite) && !/ --(?:system-|signing-keys )/.test(command) ? siteWordsFor(command, whereabouts) : []),
    ];
    if (typed.length === 0) return command;
    const [head, ...behind] = command.split(" -- ");
    return [`${head} ${shellCommand`${{ typed }}`}`, ...behind].join(" -- ");
  });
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

/** Those of a repository. A password command that spells the password out is left out, so that the command asks. */
export const repositoryWords = ({ passwordCommand, ...flags }: Values): readonly string[] =>
  optionWords({
    ...flags,
    passwordCommand: /\b(?:echo|printf)\b|<</.test(String(passwordCommand)) ? undefined : passwordCommand,
  });
