import { type Command, Option } from "commander";
import { type FlagKey, flagDeclarations } from "../../hints/flag.ts";
import type { FlagDeclaration } from "../../hints/flags/flag-declaration.ts";
import { parsers } from "./value-types.ts";

const declarations = new WeakMap<Option, FlagDeclaration>();

/** Makes the option of a declared flag. `help` says more exactly what the flag does in one command. */
export function flagOption(key: FlagKey, help?: string): Option {
  const flag = flagDeclarations[key];
  const { name, short, value, type, choices, variable } = flag;
  const usage = [short && `${short},`, name, value].filter(Boolean).join(" ");
  const option = new Option(usage, `${help ?? flag.help}${variable ? ` ($${variable})` : ""}`);
  const parse = (text: string, previous?: unknown): unknown =>
    type ? parsers[type](text, previous as never, flag) : text;
  if (type) option.argParser(parse);
  if (choices) option.choices(choices);
  if (flag.default !== undefined) option.default(parse(flag.default), type && flag.default);
  declarations.set(option, flag);
  return option;
}

/** Adds declared flags to a command. `heading`: their group in its help. */
export function addFlags(command: Command, keys: readonly FlagKey[], heading?: string): Command {
  for (const option of keys.map((key) => flagOption(key)))
    command.addOption(heading ? option.helpGroup(heading) : option);
  return command;
}

/** A hidden spelling of an option, which sets the same value. */
export class OtherSpelling extends Option {
  readonly meant: Option;

  constructor(name: string, meant: Option) {
    super([name, declarations.get(meant)?.value].filter(Boolean).join(" "));
    this.meant = meant;
    this.hideHelp();
    if (meant.parseArg) this.argParser(meant.parseArg);
  }

  override attributeName(): string {
    return this.meant.attributeName();
  }
}

/** Adds the other spellings of a command's flags. */
export function acceptOtherSpellings(command: Command): void {
  for (const option of [...command.options]) {
    for (const name of declarations.get(option)?.otherNames ?? []) command.addOption(new OtherSpelling(name, option));
  }
}
