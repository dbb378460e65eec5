import { shellCommand } from "../../hints/shell-command.ts";
import { shortNameList } from "../../text/text.ts";
import type { PlanStep } from "../plan/cluster-plan.ts";
import type { PlanRequest } from "../plan/plan-request.ts";
import { viewOf } from "../plan/view.ts";
import { streamKey } from "../state/ledger.ts";
import type { GivenUpStream } from "../state/pending-restores.ts";
import type { LeftOver } from "./recovery-request.ts";

/** The cluster creates a lost copy again at once. No restore can take back what its consumers got from it. Pure. */
export const lostCopy = (account: string, stream: string): LeftOver => ({
  step: `ask:repeats:${streamKey(account, stream)}`,
  text:
    `${streamKey(account, stream)} was lost, and began to copy its origins from their start. It may hold messages twice, ` +
    "or lack some that they dropped meanwhile. Its consumers may get acknowledged messages again",
  hint: `Compare it with its origins, and see where its consumers are: ${shellCommand`nats consumer report ${stream}`}`,
});

/** The copies that lose their last replica by a removal. One that fills up by itself gets no later step. Pure. */
export function copiesLostBy({ kind, givesUp }: PlanStep, request: PlanRequest): readonly GivenUpStream[] {
  if (kind !== "peer-remove") return [];
  const { backups, memory } = viewOf(request);
  return givesUp.filter(({ account, stream, backup }) => {
    const settings = backups.get(stream)?.find(({ path }) => path === backup?.backup)?.settings;
    return settings?.mirror || settings?.sources.length || memory.get(streamKey(account, stream))?.origins?.length;
  });
}

/** The warning before that removal. Pure. */
export function lostCopiesWarning(copies: readonly GivenUpStream[]): string {
  const names = shortNameList(copies.map(({ account, stream }) => streamKey(account, stream)));
  return `after this removal the cluster copies ${names} again from the start, and consumers there may get acknowledged messages again`;
}
