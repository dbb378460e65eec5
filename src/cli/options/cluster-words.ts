import type { Command } from "commander";
import { optionWords, repositoryWords } from "../../hints/suggested-commands.ts";
import { withoutConfigured } from "./configured-options.ts";
import { connectionFlags } from "./connection-options.ts";

/** Flags that say how one run shows itself or how far it goes. They are no part of the next command. */
const ofOneRun = ["json", "progress", "all", "explain", "once", "yes", "dryRun", "deep", "stream", "sample", "rate"];
/** What a person has decided about a recovery. A suggested command names those that it needs itself. */
const decisions = [
  "gone",
  "allowLoss",
  "restore",
  "accept",
  "drain",
  "ifExists",
  "withoutSpare",
  "cluster",
  "dropPlacement",
];

/**
 * The typed flags of a cluster command that each of the other cluster commands takes too, by that command's last
 * word. Undefined for all other commands.
 */
export function clusterWords(command: Command): Readonly<Record<string, readonly string[]>> | undefined {
  const own = Object.entries(command.opts()).filter(([name]) => command.getOptionValueSource(name) === "cli");
  if (command.parent?.name() !== "cluster") return undefined;
  const { agentConfig } = command.optsWithGlobals<{ agentConfig?: string }>();
  const typed = Object.entries({ ...Object.fromEntries(own), ...withoutConfigured(command, connectionFlags(command)) });
  const wordsFor = (next: Command): readonly string[] => {
    const taken = new Set(next.options.map((option) => option.attributeName()));
    const kept = typed.filter(([name, value]) => {
      const isRefused = name === "ledger" && value === false && next.name() === "apply";
      return taken.has(name) && !ofOneRun.includes(name) && !decisions.includes(name) && !isRefused;
    });
    const { asOf, ...flags } = Object.fromEntries(kept);
    return [
      ...repositoryWords(flags),
      ...optionWords({ agentConfig, asOf: (asOf as Date | undefined)?.toISOString() }),
    ];
  };
  return Object.fromEntries(command.parent.commands.map((next) => [next.name(), wordsFor(next)]));
}
