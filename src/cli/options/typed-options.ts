import type { Command, Option } from "commander";
import { OtherSpelling } from "./flag-option.ts";

/** An option with its value as it was typed: "2h", and not the time that it means. */
export interface TypedOption {
  readonly option: Option;
  readonly value: string | undefined;
}

let typed: TypedOption[] = [];

/** Listens while the command line is parsed. Call it before that, with every command of the program. */
export function recordTypedOptions(commands: readonly Command[]): void {
  typed = [];
  for (const command of commands) {
    for (const option of command.options) {
      command.on(`option:${option.name()}`, (value?: string | null) => {
        typed.push({ option: option instanceof OtherSpelling ? option.meant : option, value: value ?? undefined });
      });
    }
  }
}

/** The options that were typed, also those before the command's name. */
export const typedOptions = (): readonly TypedOption[] => typed;
