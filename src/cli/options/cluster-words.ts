import type { Command } from "commander";
import { optionWords, repositoryWords } from "../../hints/suggested-commands.ts";
import { withoutConfigured } from "./configured-options.ts";
import { connectionFlags } from "./connection-options.ts";

/** Flags that say how one run shows itself or how far it goes. They are no part of the next command. */
const ofOneRun = ["json", "progress", "all", "once", "yes", "dryRun", "deep", "stream", "sample", "rate"];
/** What a person has decided about a recovery. Only a plan passes that on, to the command that carries it out. */
const decisions = ["gone", "backups", "allowLoss", "restore", "accept", "drain", "ifExists", "withoutSpare"];

/**
 * The typed flags of a cluster command with `--all-accounts` that each of the other cluster commands takes too, by that
 * command's last word. Undefined for all other commands.
 */
export function clusterWords(command: Command): Readonly<Record<string, readonly string[]>> | undefined {
  const own = Object.entries(command.opts()).filter(([name]) => command.getOptionValueSource(name) === "cli");
  if (command.parent?.name() !== "cluster" || !own.some(([name]) => name === "allAccounts")) return undefined;
  const typed = Object.entries({ ...Object.fromEntries(own), ...withoutConfigured(command, connectionFlags(command)) });
  const wordsFor = (next: Command): readonly string[] => {
    const isDecided = ["plan", "apply"].includes(command.name()) && next.name() === "apply";
    const taken = new Set(next.options.map((option) => option.attributeName()));
    const kept = typed.filter(([name]) => {
      return taken.has(name) && !ofOneRun.includes(name) && (isDecided || !decisions.includes(name));
    });
    const { asOf, ...flags } = Object.fromEntries(kept);
    return [...repositoryWords(flags), ...optionWords({ asOf: (asOf as Date | undefined)?.toISOString() })];
  };
  return Object.fromEntries(command.parent.commands.map((next) => [next.name(), wordsFor(next)]));
}
