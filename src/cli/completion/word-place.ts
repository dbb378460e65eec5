import type { Command, Option } from "commander";
import { commandPath, subcommand } from "../command-path.ts";

/** The place of the cursor in a command line, and what it expects. */
export interface WordPlace {
  readonly command: Command;
  /** The part of the word that is typed already. */
  readonly typed: string;
  readonly expects: "name" | "flag" | "value";
  /** Undefined when the command takes no more arguments. */
  readonly value?: ExpectedValue;
}

export interface ExpectedValue {
  /** Its flag, or its argument as "stream restore dir". */
  readonly of: string;
  /** The value's name in the help: "file". */
  readonly name: string;
  readonly choices?: readonly string[] | undefined;
}

/** Finds the place of the last word, which may be empty. It sets the flags that were typed on their command. */
export function placeOfWord(program: Command, words: readonly string[]): WordPlace {
  let command = program;
  let given = 0;
  let open: Option | undefined;
  const optionOf = (flag: string): Option | undefined => {
    for (let one: Command | null = command; one; one = one.parent) {
      const found = one.options.find(({ short, long }) => short === flag || long === flag);
      if (found) return found;
    }
    return undefined;
  };
  const typed = words.at(-1) ?? "";
  for (const word of words.slice(0, -1)) {
    if (word.startsWith("-")) {
      const [flag = "", value] = word.split(/=(.*)/s, 2);
      const option = optionOf(flag);
      open = option?.required && value === undefined ? option : undefined;
      if (option && !open) command.setOptionValue(option.attributeName(), value ?? !option.negate);
    } else if (open) {
      command.setOptionValue(open.attributeName(), word);
      if (!open.variadic) open = undefined;
    } else {
      const child = subcommand(command, word);
      if (child) command = child;
      else given++;
    }
  }
  const inline = typed.includes("=") ? optionOf(typed.replace(/=.*/s, "")) : undefined;
  if (inline?.required) return { command, typed, expects: "value", value: expectedValue(inline) };
  if (typed.startsWith("-")) return { command, typed, expects: "flag" };
  if (open) return { command, typed, expects: "value", value: expectedValue(open) };
  if (command.commands.length > 0) return { command, typed, expects: "name" };
  const argument =
    command.registeredArguments[given] ?? command.registeredArguments.findLast(({ variadic }) => variadic);
  if (!argument) return { command, typed, expects: "value" };
  const name = argument.name();
  const value = { of: `${commandPath(command)} ${name}`, name, choices: argument.argChoices };
  return { command, typed, expects: "value", value };
}

function expectedValue({ long, flags, argChoices }: Option): ExpectedValue {
  return { of: long ?? flags, name: /<([\w-]+)/.exec(flags)?.[1] ?? "", choices: argChoices };
}
