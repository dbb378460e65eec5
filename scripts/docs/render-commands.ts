import { type CommandEntry, commandReference, type ReferenceRow } from "./command-reference.ts";
import { page, prose, table } from "./markdown.ts";

/** Renders docs/commands.md from the command tree. */
export function renderCommands(): string {
  const { commands, sharedGroups } = commandReference();
  return page(
    "Commands and flags",
    "src/cli/commands/",
    "For full descriptions and examples, see `man relight` or the command's help:",
    "```sh\nrelight help restore\n```",
    ...commands.flatMap(renderCommand),
    "## Shared flags",
    ...sharedGroups.flatMap(({ title, rows }) => [title ? `### ${title}` : "", renderRows("flag", rows)]),
  );
}

function renderCommand({ usage, description, rows, sharedFlags }: CommandEntry): readonly string[] {
  const [firstSentence = ""] = description.split(/(?<=\.) /);
  const shared = sharedFlags.map((name) => (name.startsWith("-") ? `\`${name}\`` : name));
  return [
    `## ${usage.replaceAll("<", "\\<")}`,
    prose(firstSentence),
    rows.length > 0 ? renderRows("argument", rows) : "",
    shared.length > 0 ? `[Shared flags](#shared-flags): ${shared.join(", ")}.` : "",
  ];
}

function renderRows(heading: string, rows: readonly ReferenceRow[]): string {
  return table(
    [heading, "description"],
    rows.map(([name, description]) => [`\`${name}\``, description]),
  );
}
