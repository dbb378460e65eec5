import { capitalized, nameList } from "../../text/text.ts";
import type { ServerHealth } from "../diagnose/server-health.ts";
import type { View } from "../plan/view.ts";
import { type Advice, recoveryCommand } from "./advice.ts";
import { adviseRestart, emptyStartOrder } from "./advise-restart.ts";
import { decide } from "./decide.ts";

/**
 * Like `adviseRestart`, for an operator who has ruled out restarting the servers in `words.gone`. The steps say what
 * their removal is waiting for. Pure.
 */
export function adviseReplacement(view: View, failed: readonly ServerHealth[]): Advice {
  const advice = adviseRestart(view, failed);
  const { lost = [], others = [] } = Object.groupBy(failed, ({ byWord }) => (byWord ? "lost" : "others"));
  if (lost.length === 0) return advice;
  const cause = `${namesOf(lost)} ${lost.length === 1 ? "is" : "are"} permanently lost`;
  if (others.length === 0) return { ...advice, cause, ...replacement(view, lost) };
  const pronoun = others.length === 1 ? "it" : "them";
  const texts = [
    keepStopped(lost),
    `Repair and restart ${namesOf(others)}, or treat ${pronoun} as permanently lost too.`,
  ];
  return {
    ...advice,
    cause: `${cause}, and ${namesOf(others)} ${others.length === 1 ? "has" : "have"} failed too`,
    steps: texts.map((text) => ({ text })),
    otherwise: null,
  };
}

const namesOf = (servers: readonly ServerHealth[]): string => nameList(servers.map(({ name }) => name));

const keepStopped = (lost: readonly ServerHealth[]): string => `Keep ${namesOf(lost)} stopped.`;

function replacement(view: View, lost: readonly ServerHealth[]): Pick<Advice, "steps" | "otherwise"> {
  const { words } = view.request;
  const { steps } = decide(view, words).plan;
  if (steps.some(({ id }) => id === "ask:meta")) {
    const text =
      `Replace ${namesOf(lost)} with new machines. Use empty stores and the same server names, cluster name and tags. ` +
      `This nats-server version requires the original names to elect a meta leader.${emptyStartOrder(view, lost)}`;
    return { steps: [{ text }], otherwise: null };
  }
  const additions = steps.filter(({ kind }) => kind === "add-node");
  const texts = [keepStopped(lost), ...additions.map(({ why }) => `${capitalized(why)} Use a new server name.`)];
  const withoutSpare = {
    text: `To remove ${namesOf(lost)} without a replacement, which leaves streams with fewer replicas, run`,
    command: recoveryCommand("apply", decide(view, { ...words, withoutSpare: true })),
  };
  return {
    steps: texts.map((text) => ({ text })),
    otherwise: additions.every((step) => step.arguments.fewerWillDo) ? withoutSpare : null,
  };
}
