import type { Command } from "commander";
import { Flag } from "../../hints/flag.ts";
import { expandHome } from "../../jetstream/connection/file-reference.ts";
import { type StoreSettings, storeOptions, storeSettingsOf } from "../../repository/store/store-kinds.ts";

/** Adds the flags of all kinds of store. */
export function addStoreOptions(command: Command): Command {
  for (const { words, value, help } of storeOptions) if (help) command.option(`--${words.join("-")} <${value}>`, help);
  return command;
}

/** The same for a second repository. They begin with `--to-`. */
export function addTargetStoreOptions(command: Command): Command {
  for (const { words, value, targetHelp } of storeOptions) {
    if (targetHelp) command.option(`${Flag.toRepository}-${words.join("-")} <${value}>`, targetHelp);
  }
  return command;
}

/** The name of a setting for the second repository: `toS3Endpoint`. */
export const targetOptionName = (name: string): string => `to${name.charAt(0).toUpperCase()}${name.slice(1)}`;

/** The settings that the flags of `addTargetStoreOptions` give. */
export const targetStoreSettings = (flags: object): StoreSettings =>
  storeSettingsOf(({ name }) => Reflect.get(flags, targetOptionName(name)));

/** The settings among the flags. A file's name may begin with "~". */
export const storeSettingsIn = (flags: StoreSettings): StoreSettings =>
  storeSettingsOf(({ name, value }) => (value === "file" ? expandHome(flags[name] ?? "") : flags[name]));
