import type { Command } from "commander";

export function argumentOf(command: Command, name: RegExp): string | readonly string[] | undefined {
  return command.processedArgs[command.registeredArguments.findIndex((argument) => name.test(argument.name()))];
}

export const streamArguments = (command: Command): readonly string[] =>
  [argumentOf(command, /^streams?$/) ?? []].flat();

/** "APP" of "APP/ORDERS"; undefined without an account, or for a pattern of accounts. */
export const accountIn = (name: string): string | undefined => /^([^*]*)\//.exec(name)?.[1];

/** Whether the command has stream arguments, and each includes its account. */
export function streamsNameAccount(command: Command): boolean {
  const streams = streamArguments(command);
  return streams.length > 0 && streams.every((name) => accountIn(name) !== undefined);
}
