import type { Command } from "commander";

export const hasOption = (command: Command, name: string): boolean =>
  command.options.some((option) => option.attributeName() === name);

/** Sets options to values from the agent's file, unless they were typed. */
export function setConfigured(command: Command, values: object): void {
  const typed = command.optsWithGlobals();
  for (const [name, value] of Object.entries(values)) {
    if (value !== undefined && (typed[name] ?? "") === "") command.setOptionValueWithSource(name, value, "config");
  }
}

/** Treats typed options as configured, so that suggested commands omit them. */
export function markConfigured(command: Command, names: readonly string[]): void {
  const values = command.optsWithGlobals();
  for (const name of names) {
    if (values[name] !== undefined) command.setOptionValueWithSource(name, values[name], "config");
  }
}

export const isConfigured = (command: Command, name: string): boolean =>
  command.getOptionValueSource(name) === "config";

/** Leaves out the options that come from the agent's file. */
export const withoutConfigured = <Flags extends object>(command: Command, flags: Flags): Partial<Flags> =>
  Object.fromEntries(Object.entries(flags).filter(([name]) => !isConfigured(command, name))) as Partial<Flags>;

/** An empty name counts too. Otherwise `--copy "$UNSET"` would select the main repository. */
export const namesCopy = (command: Command): boolean =>
  ["copy", "toCopy"].some((name) => command.optsWithGlobals()[name] !== undefined);
