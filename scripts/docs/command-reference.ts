import type { Command, Option } from "commander";
import { buildProgram, everyCommand } from "../../src/cli/build-program.ts";
import { commandPath } from "../../src/cli/command-path.ts";
import { addedHelpText } from "../../src/cli/output/command-help.ts";

/** An argument or a flag. */
export type ReferenceRow = readonly [name: string, description: string];

export interface CommandEntry {
  readonly usage: string;
  readonly description: string;
  /** The arguments, and the flags that are not shared. */
  readonly rows: readonly ReferenceRow[];
  /** The shared flags that the command accepts, each as its long name or as the title of its group. */
  readonly sharedFlags: readonly string[];
  /** Examples and exit codes, as the help prints them. */
  readonly notes: string;
}

export interface CommandReference {
  readonly commands: readonly CommandEntry[];
  /** The first group has no title. */
  readonly sharedGroups: readonly { readonly title: string | undefined; readonly rows: readonly ReferenceRow[] }[];
}

/** Flags that many commands accept together, by one flag of each group. */
const groupTitles: Readonly<Record<string, string>> = {
  "--server": "Connection",
  "--s3-endpoint": "Storage and password",
  "--system-creds": "System account",
  "--account-context": "Additional accounts",
  "--exclude-subject": "Filters",
};

/** A flag that this many commands accept is described only once. */
const minCommandsToShare = 4;

const visibleOptions = (command: Command): readonly Option[] => command.options.filter(({ hidden }) => !hidden);

/** Collects the content of the command reference and the man page from the command definitions. */
export function commandReference(): CommandReference {
  const program = buildProgram();
  const help = program.createHelp();
  const isRunnable = (command: Command): boolean => command.commands.length === 0 || visibleOptions(command).length > 0;
  const commands = everyCommand(program).filter((command) => command.parent && isRunnable(command));
  const rowOf = (option: Option): ReferenceRow => [option.flags, help.optionDescription(option)];
  const keyOf = (option: Option): string => rowOf(option).join();
  const uses = Map.groupBy(
    commands.flatMap((command) => visibleOptions(command).map((option) => ({ option, path: commandPath(command) }))),
    ({ option }) => keyOf(option),
  );
  const commandsWith = (option: Option): string => (uses.get(keyOf(option)) ?? []).map(({ path }) => path).join();
  const frequent = [...uses.values()]
    .filter(({ length }) => length >= minCommandsToShare)
    .toSorted((a, b) => b.length - a.length)
    .map(([first]) => first!.option);
  // If a name has several meanings, only the most common one is shared.
  const shared = [...Map.groupBy(frequent, ({ long }) => long).values()].map(([mostCommon]) => mostCommon!);
  const groupTitle = (option: Option): string | undefined => {
    const leader = shared.find(
      (other) => groupTitles[other.long ?? ""] && commandsWith(other) === commandsWith(option),
    );
    return groupTitles[leader?.long ?? ""];
  };

  const entryOf = (command: Command): CommandEntry => {
    const { own = [], common = [] } = Object.groupBy(visibleOptions(command), (option) =>
      shared.some((other) => keyOf(other) === keyOf(option)) ? "common" : "own",
    );
    const argumentRows = command.registeredArguments
      .map((argument): ReferenceRow => [argument.name(), help.argumentDescription(argument)])
      .filter(([, description]) => description);
    return {
      usage: help.commandUsage(command).replace(/(?<= [\w-]+)\|[\w-]+| \[options\]| \[command\]/g, ""),
      description: help.commandDescription(command) || command.summary(),
      rows: [...argumentRows, ...own.map(rowOf)],
      sharedFlags: [...new Set(common.map((option) => groupTitle(option)?.toLowerCase() ?? option.long ?? ""))],
      notes: addedHelpText(command),
    };
  };
  const groups = [...Map.groupBy(shared, groupTitle)].map(([title, options]) => ({ title, rows: options.map(rowOf) }));
  return {
    commands: commands.map(entryOf),
    sharedGroups: [...groups.filter(({ title }) => !title), ...groups.filter(({ title }) => title)],
  };
}
