import type { Command } from "commander";
import { connectionWords, optionWords, repositoryWords } from "../../hints/suggested-commands.ts";
import type { ConnectionFlags } from "../../jetstream/connection/resolve-connection-settings.ts";
import { withoutConfigured } from "./configured-options.ts";
import { givenConnectionFlags } from "./connection-options.ts";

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
 * The typed flags that a suggested cluster command repeats, by that command's last word. Commands outside
 * `relight cluster` pass on only their connection and their system user.
 */
export function clusterCommandArgs(command: Command): Readonly<Record<string, readonly string[]>> {
  const { agentConfig } = command.optsWithGlobals<{ agentConfig?: string }>();
  const connection = explicitConnection(command);
  const own = Object.entries(command.opts()).filter(([name]) => command.getOptionValueSource(name) === "cli");
  const changesPeers = ["server raft", "stream cluster"].includes(
    `${command.parent?.parent?.name()} ${command.parent?.name()}`,
  );
  if (changesPeers || command.parent?.name() !== "cluster") {
    const systemUser = Object.fromEntries(own.filter(([name]) => name.startsWith("system")));
    const words = [...connectionWords({ ...connection }), ...optionWords({ ...systemUser, agentConfig })];
    return { status: words, plan: words, ...(changesPeers && { apply: words, verify: words }) };
  }
  const typed = Object.entries({ ...Object.fromEntries(own), ...connection });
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

/**
 * Cluster commands use every configured account. Repeating the context that the configuration implies for one account
 * would restrict a recovery to that account.
 */
function explicitConnection(command: Command): ConnectionFlags {
  const flags = Object.entries(withoutConfigured(command, givenConnectionFlags(command)));
  return Object.fromEntries(flags.filter(([name]) => command.getOptionValueSource(name) !== "implied"));
}
