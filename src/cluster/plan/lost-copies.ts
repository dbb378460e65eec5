import { shellCommand } from "../../hints/shell-command.ts";
import { shortNameList } from "../../text/text.ts";
import { type ManualCheck, streamKey } from "../state/ledger.ts";
import type { GivenUpStream } from "../state/pending-restores.ts";
import type { View } from "./view.ts";

/** The mirrors and streams with sources among those that lose their last replica. Pure. */
export function copiesAmong(givenUp: readonly GivenUpStream[], { backups, memory }: View): readonly GivenUpStream[] {
  return givenUp.filter(({ account, stream, backup }) => {
    const settings = backups.get(stream)?.find(({ path }) => path === backup?.backup)?.settings;
    const isCopyInBackup = Boolean(settings?.mirror || settings?.sources.length);
    const originsInLedger = memory.get(streamKey(account, stream))?.origins ?? [];
    return isCopyInBackup || originsInLedger.length > 0;
  });
}

/** The warning that comes first in a removal's risk. Empty without copies. Pure. */
export function lostCopiesRisk(copies: readonly GivenUpStream[]): string {
  if (copies.length === 0) return "";
  const names = shortNameList(copies.map(({ account, stream }) => streamKey(account, stream)));
  return (
    `stop the consumer applications of ${names} first. A lost mirror or sourcing stream restarts from the ` +
    "beginning and may redeliver acknowledged messages; "
  );
}

/**
 * The manual check for a lost mirror or sourcing stream. The cluster recreates it immediately, so its consumers may
 * receive duplicates before any restore. Pure.
 */
export const lostCopy = (account: string, stream: string): ManualCheck => ({
  step: `ask:repeats:${streamKey(account, stream)}`,
  text:
    `${streamKey(account, stream)} was lost and restarted copying from the beginning of its source streams. ` +
    "It may contain duplicates or be missing messages that the sources no longer have. " +
    "Its consumers may redeliver acknowledged messages",
  hint:
    "Compare the stream with its source streams, and check the consumer positions: " +
    `${shellCommand`nats consumer report ${stream}`}`,
});

/**
 * The manual checks for mirrors without a leader whose origins have removed messages that no replica has copied. Once a
 * mirror runs again, it continues after that gap, and no counter shows the cause. Pure.
 */
export function mirrorGaps({ streams, streamsByKey }: View): readonly ManualCheck[] {
  return streams.flatMap(({ key, account, name, leader, replicas, remembered, settings }) => {
    const mirror = settings?.mirror;
    const isLocal = mirror?.external === null;
    const origin = isLocal ? streamsByKey.get(streamKey(account, mirror.name)) : undefined;
    const [furthest] = replicas;
    if (leader !== null || !furthest || !origin?.state) return [];
    const first = Math.max(furthest.state.lastSeq, remembered?.counters?.lastSeq ?? 0) + 1;
    const last = origin.state.firstSeq - 1;
    if (first > last) return [];
    return {
      step: `ask:gap:${key}`,
      text: `mirror ${key} was down while ${origin.key} removed sequences ${first} to ${last}, and has not copied those messages`,
      hint: `If the applications of ${name} need them, check the origin's backups: ${shellCommand`relight snapshots ${origin.key}`}`,
    };
  });
}
