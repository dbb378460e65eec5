import { Flag } from "../../hints/flag.ts";
import { commandText, type SuggestedCommand, suggested, withFlags } from "../../hints/shell-command.ts";
import type { ClusterPlan } from "../plan/cluster-plan.ts";
import type { OperatorWords } from "../plan/plan-request.ts";

/**
 * The next step for a cluster in trouble, in words for a person. The status, the plan, the alarm and the web UI all show
 * this advice.
 */
export interface Advice {
  /** What is wrong, without a full stop: "nats-1 is unreachable". */
  readonly cause: string;
  /** The servers that cannot serve, if they are the cause. */
  readonly servers: readonly string[];
  /** Keys of the streams whose trouble has this cause. */
  readonly streams: readonly string[];
  /** What is lost, or would be. Empty: nothing that Relight knows of. */
  readonly losses: readonly string[];
  /** What a person has to do, in order. */
  readonly steps: readonly AdvisedStep[];
  /** The second way. Its text begins with its condition. */
  readonly otherwise: AdvisedStep | null;
  /** What the command among `steps` does: "restore 1 stream from backups". null: it changes nothing. */
  readonly work: string | null;
  /** The recovery that `steps` begin with; null: a person has to act first. */
  readonly recovery: DecidedRecovery | null;
}

export interface AdvisedStep {
  /** Whole sentences. With a command, the last one leads to it, and lacks its colon. */
  readonly text: string;
  /** It lacks the flags that lead to the cluster and to its backups. */
  readonly command?: SuggestedCommand;
}

/** What a person tells `cluster plan` and `cluster apply`. */
export interface Decisions {
  readonly words: OperatorWords;
  /** Keys of the streams that are right as they are. */
  readonly accept: readonly string[];
}

export interface DecidedRecovery extends Decisions {
  readonly plan: ClusterPlan;
}

/** The command that plans or carries out a recovery with these decisions. */
export function recoveryCommand(verb: "plan" | "apply", { words, accept }: Decisions): SuggestedCommand {
  const { gone, released, restore, ifExists, drain, withoutSpare, cluster, dropPlacement } = words;
  const typed = [...(dropPlacement ? [Flag.dropPlacement] : []), ...(withoutSpare ? [Flag.withoutSpare] : [])];
  const command = verb === "plan" ? suggested`relight cluster plan` : suggested`relight cluster apply`;
  const flags = suggested`--gone ${gone} --drain ${drain} --allow-loss ${released} --restore ${restore} --if-exists ${ifExists} --accept ${accept} --cluster ${cluster} ${{ typed }}`;
  return { words: [...command.words, ...flags.words], behind: [] };
}

/** Steps as running text. `typed`: the flags that their commands lack. */
export function stepsText(steps: readonly AdvisedStep[], typed: readonly string[]): string {
  const sentences = steps.map(({ text, command }, index) => {
    if (command === undefined) return text;
    const line = commandText(withFlags(command, typed));
    // A full stop right behind a command would be pasted with it.
    return index === steps.length - 1 ? `${text}: ${line}` : `${text}: \`${line}\`.`;
  });
  return sentences.join(" ");
}

export const statusCommand: SuggestedCommand = suggested`relight cluster status`;
