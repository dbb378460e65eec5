import { shellCommand } from "../../hints/shell-command.ts";
import { shortNameList } from "../../text/text.ts";
import type { PlanStep } from "../plan/cluster-plan.ts";
import type { View } from "../plan/view.ts";
import { streamKey } from "../state/ledger.ts";
import type { LeftOver } from "./recovery-request.ts";

const prefix = "ask:repeats:";

/** The cluster makes a lost mirror or stream with sources again at once, and no restore takes back what that has done. Pure. */
export const lostCopy = (account: string, stream: string): LeftOver => ({
  step: prefix + streamKey(account, stream),
  text:
    `${streamKey(account, stream)} was lost, and began to copy its origins from their start. It may hold messages twice, ` +
    "or lack some that they dropped meanwhile. Its consumers may get acknowledged messages again",
  hint: `Compare it with its origins, and see where its consumers are: ${shellCommand`nats consumer report ${stream}`}`,
});

/** The copies that lose their last replica by a removal. One that fills up by itself gets no later step. Pure. */
export function copiesLostBy({ kind, givesUp }: PlanStep, { backups, memory }: View): readonly LeftOver[] {
  if (kind !== "peer-remove") return [];
  return givesUp.flatMap(({ account, stream, backup }) => {
    const settings = backups.get(stream)?.find(({ path }) => path === backup?.backup)?.settings;
    const isCopy =
      settings?.mirror || settings?.sources.length || memory.get(streamKey(account, stream))?.origins?.length;
    return isCopy ? lostCopy(account, stream) : [];
  });
}

/** For the moment before that removal. Pure. */
export function lostCopiesWarning(copies: readonly LeftOver[]): string {
  const names = shortNameList(copies.map(({ step }) => step?.slice(prefix.length) ?? ""));
  return `after this removal the cluster copies ${names} again from the start, and consumers there may get acknowledged messages again`;
}
