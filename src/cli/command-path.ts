import type { Command } from "commander";

/** The name of a command as it is typed after "relight": "stream backup". */
export function commandPath(command: Command): string {
  const { parent } = command;
  return parent?.parent ? `${commandPath(parent)} ${command.name()}` : command.name();
}

/** The subcommand that a word names, by its name or an alias. */
export const subcommand = ({ commands }: Command, word: string): Command | undefined =>
  commands.find((one) => one.name() === word || one.aliases().includes(word));
