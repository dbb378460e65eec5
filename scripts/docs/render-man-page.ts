import { version } from "../../src/cli/version.ts";
import { ExitCode } from "../../src/errors.ts";
import { type CommandEntry, commandReference, type ReferenceRow } from "./command-reference.ts";

const exitStatus: Readonly<Record<keyof typeof ExitCode, string>> = {
  ok: "Success.",
  failed: "The command failed.",
  usage: "Invalid command line or configuration file.",
  incomplete: "The command completed only in part.",
  noRepository: "The repository does not exist.",
  locked: "Another Relight process holds a lock.",
  wrongKey: "Wrong password or key.",
  damaged: "A backup is damaged.",
  unreachable: "The server or the storage is unreachable, or denied access.",
  drillFailed: "A drill failed.",
  diverged: "Data loss was detected, or a stream has diverged from its backups.",
  cancelled: "The command was cancelled.",
};

const environment: readonly ReferenceRow[] = [
  ["RELIGHT_CONFIG", "Path of the configuration file."],
  ["RELIGHT_REPOSITORY", "Repository location."],
  ["RELIGHT_PASSWORD_FILE", "File that contains the repository password."],
  ["RELIGHT_PASSWORD_COMMAND", "Shell command that prints the repository password."],
  ["RELIGHT_PASSWORD", "The repository password, if neither of the previous two variables is set."],
  ["NATS_URL, NATS_CONTEXT, NATS_CREDS", "Connection settings, as in the nats CLI."],
];

/** Renders relight(1) as roff, from the command definitions. */
export function renderManPage(): string {
  const { commands, sharedGroups } = commandReference();
  const exitRows = Object.entries(exitStatus).map(
    ([name, text]): ReferenceRow => [String(ExitCode[name as keyof typeof ExitCode]), text],
  );
  const lines = [
    `.TH RELIGHT 1 "" "Relight ${version}" "User Commands"`,
    // Hyphenation and justification would break flags and URLs.
    ".nh",
    ".ad l",
    ".SH NAME",
    "relight \\- disaster recovery for NATS JetStream",
    ".SH SYNOPSIS",
    "\\fBrelight\\fR \\fIcommand\\fR [\\fIflags\\fR]",
    ".SH DESCRIPTION",
    "Relight backs up and restores JetStream streams, undoes accidental deletions, and recovers clusters.",
    "To get started, run \\fBrelight setup\\fR.",
    ".SH COMMANDS",
    ...commands.flatMap(renderCommand),
    ".SH SHARED FLAGS",
    ...sharedGroups.flatMap(({ title, rows }) => [...(title ? [`.SS ${title}`] : []), ...renderRows(rows)]),
    ".SH ENVIRONMENT",
    ...renderRows(environment),
    ".SH EXIT STATUS",
    ...renderRows(exitRows),
    ".SH SEE ALSO",
    "The manual in /usr/share/doc/relight/docs.",
  ];
  return `${lines.join("\n")}\n`;
}

function renderCommand({ usage, description, rows, sharedFlags, notes }: CommandEntry): readonly string[] {
  return [
    `.SS ${escapeRoff(usage)}`,
    escapeRoff(description),
    ...renderRows(rows),
    ...(sharedFlags.length > 0 ? [".PP", escapeRoff(`Shared flags: ${sharedFlags.join(", ")}.`)] : []),
    ...notes.split("\n\n").filter(Boolean).flatMap(renderParagraph),
  ];
}

/** Indented lines are examples or list items, so each starts a new line. All other lines are filled. */
function renderParagraph(paragraph: string): readonly string[] {
  const renderLine = (line: string): readonly string[] =>
    line.startsWith(" ") ? [".RS 2", escapeRoff(line.trim()), ".RE"] : [escapeRoff(line)];
  return [".PP", ...paragraph.split("\n").flatMap(renderLine)];
}

function renderRows(rows: readonly ReferenceRow[]): readonly string[] {
  return rows.flatMap(([name, description]) => [".TP", `\\fB${escapeRoff(name)}\\fR`, escapeRoff(description)]);
}

/** Some formatters typeset hyphens, quotes and tildes, which would break commands that are copied from the page. */
const roffEscapes: Readonly<Record<string, string>> = {
  "\\": "\\e",
  "-": "\\-",
  "'": "\\(aq",
  "`": "\\(ga",
  '"': "\\(dq",
  "~": "\\(ti",
};

function escapeRoff(text: string): string {
  return text.replace(/[\\\-'`"~]/g, (character) => roffEscapes[character] ?? character).replace(/^\./gm, "\\&.");
}
