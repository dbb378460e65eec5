import { shellCommand } from "../../hints/shell-command.ts";
import { shortNameList } from "../../text/text.ts";
import { type ManualCheck, streamKey } from "../state/ledger.ts";
import type { GivenUpStream } from "../state/pending-restores.ts";
import type { View } from "./view.ts";

/** The mirrors and streams with sources among those that lose their last replica. Pure. */
export function copiesAmong(givenUp: readonly GivenUpStream[], { backups, memory }: View): readonly GivenUpStream[] {
  return givenUp.filter(({ account, stream, backup }) => {
    const settings = backups.get(stream)?.find(({ path }) => path === backup?.backup)?.settings;
    return settings?.mirror || settings?.sources.length || memory.get(streamKey(account, stream))?.origins?.length;
  });
}

/** The warning that comes first in a removal's risk. Empty without copies. Pure. */
export function lostCopiesRisk(copies: readonly GivenUpStream[]): string {
  if (copies.length === 0) return "";
  const names = shortNameList(copies.map(({ account, stream }) => streamKey(account, stream)));
  return `stop the workers of ${names} first, or they may get acknowledged messages again: a lost copy starts anew; `;
}

/** The cluster creates a lost copy again at once. No restore can take back what its consumers got from it. Pure. */
export const lostCopy = (account: string, stream: string): ManualCheck => ({
  step: `ask:repeats:${streamKey(account, stream)}`,
  text:
    `${streamKey(account, stream)} was lost, and began to copy its origins from their start. It may hold messages twice, ` +
    "or lack some that they dropped meanwhile. Its consumers may get acknowledged messages again",
  hint: `Compare it with its origins, and see where its consumers are: ${shellCommand`nats consumer report ${stream}`}`,
});
