import type { Command } from "commander";
import type { FlagKey } from "../../hints/flag.ts";
import { optionWords } from "../../hints/suggested-commands.ts";
import type { ChoiceFlags, Choices } from "../../restore/plan/choices.ts";
import { flagOption } from "./flag-option.ts";

/** `helps`: what some of the flags do in this command. */
export function addChoiceOptions(
  command: Command,
  table: ChoiceFlags,
  helps: Partial<Record<FlagKey, string>> = {},
): Command {
  for (const key of Object.values(table).flat()) command.addOption(flagOption(key, helps[key]));
  return command;
}

/** The value that the parser has given each flag of a table, with the names of the choice and of the parsed flag. */
const valuesOf = (
  flags: object,
  table: ChoiceFlags,
): readonly (readonly [choice: string, parsed: string, value: never])[] =>
  Object.entries(table).map(([choice, [key]]) => {
    const parsed = flagOption(key).attributeName();
    return [choice, parsed, Reflect.get(flags, parsed) as never];
  });

/** The choices that the flags of a table have made. */
export const choicesIn = (flags: object, table: ChoiceFlags): Partial<Choices> =>
  Object.fromEntries(valuesOf(flags, table).map(([choice, , value]) => [choice, value]));

/** The same flags as they are typed, for a command that repeats this one. */
export const choiceWords = (flags: object, table: ChoiceFlags): readonly string[] =>
  optionWords(Object.fromEntries(valuesOf(flags, table).map(([, parsed, value]) => [parsed, value])));
