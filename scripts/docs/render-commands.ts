import type { Command, Option } from "commander";
import { buildProgram, everyCommand } from "../../src/cli/build-program.ts";
import { commandPath } from "../../src/cli/command-path.ts";
import { page, prose, table } from "./markdown.ts";

/** Flags that many commands have together. Each group is listed once, and named by its first flag. */
const groupNames: Readonly<Record<string, string>> = {
  "--server": "Connection",
  "--s3-endpoint": "Store and key",
  "--system-creds": "System account",
  "--account-context": "Further accounts",
  "--exclude-subject": "Filters",
};

/** Any other flag of so many commands is explained once too. */
const manyCommands = 4;

/** Renders docs/commands.md from the command tree. */
export function renderCommands(): string {
  const program = buildProgram();
  const help = program.createHelp();
  const shown = (command: Command): readonly Option[] => command.options.filter(({ hidden }) => !hidden);
  const commands = everyCommand(program).filter((one) => one.parent && (!one.commands[0] || shown(one).length > 0));
  const rowOf = (option: Option): string[] => [`\`${option.flags}\``, help.optionDescription(option)];
  const keyOf = (option: Option): string => rowOf(option).join();
  const uses = Map.groupBy(
    commands.flatMap((command) => shown(command).map((option) => ({ option, path: commandPath(command) }))),
    ({ option }) => keyOf(option),
  );
  const usersOf = (option: Option): string[] => (uses.get(keyOf(option)) ?? []).map(({ path }) => path);
  const frequent = [...uses.values()]
    .filter(({ length }) => length >= manyCommands)
    .toSorted((a, b) => b.length - a.length);
  // A name stands for the most common of its meanings.
  const shared = [...Map.groupBy(frequent, ([first]) => first!.option.long).values()].map(([most]) => most![0]!.option);
  const groupOf = (option: Option): string | undefined =>
    groupNames[
      shared.find((one) => groupNames[one.long ?? ""] && `${usersOf(one)}` === `${usersOf(option)}`)?.long ?? ""
    ];
  const flagTable = (options: readonly Option[]): string => table(["flag", "meaning"], options.map(rowOf));

  const sectionOf = (command: Command): string[] => {
    const { own = [], common = [] } = Object.groupBy(shown(command), (option) =>
      shared.some((one) => keyOf(one) === keyOf(option)) ? "common" : "own",
    );
    const named = new Set(common.map((option) => groupOf(option)?.toLowerCase() ?? `\`${option.long}\``));
    const args = command.registeredArguments.map((one) => [`\`${one.name()}\``, help.argumentDescription(one)]);
    const rows = [...args.filter(([, meaning]) => meaning), ...own.map(rowOf)];
    return [
      `## ${help
        .commandUsage(command)
        .replace(/(?<= [\w-]+)\|[\w-]+| \[options\]| \[command\]/g, "")
        .replaceAll("<", "\\<")}`,
      prose(help.commandDescription(command).split(/(?<=\.) /)[0] ?? ""),
      rows.length > 0 ? table(["takes", "meaning"], rows) : "",
      named.size > 0 ? `[Shared flags](#shared-flags): ${[...named].join(", ")}.` : "",
    ];
  };
  const groups = Map.groupBy(shared, groupOf);
  return page(
    "Commands and flags",
    "src/cli/commands/",
    "The help of a command says more than this page, and has examples:",
    "```sh\nrelight help restore\n```",
    ...commands.flatMap(sectionOf),
    "## Shared flags",
    flagTable(groups.get(undefined) ?? []),
    ...[...groups].flatMap(([title, options]) => (title ? [`### ${title}`, flagTable(options)] : [])),
  );
}
