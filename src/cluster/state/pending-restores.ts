import { resolve } from "node:path";
import { countText, timeText } from "../../text/text.ts";
import type { ObservedStream, StreamCounters } from "./cluster-state.ts";
import { knownOr } from "./known.ts";
import {
  type Ledger,
  type LedgerStream,
  type PendingRestore,
  streamKey,
  updateLedgerStream,
  withEntry,
} from "./ledger.ts";

/** A stream that loses its last replica by a step: plain JSON data, part of the plan. */
export interface GivenUpStream {
  readonly account: string;
  readonly stream: string;
  /** The backup that it comes back from; null: none, because the operator released the stream. */
  readonly backup: Omit<PendingRestore, "since" | "because"> | null;
  /** What the backup lacks or may lack; null: it has everything that is known. */
  readonly lacks: string | null;
}

/** Why a restore is pending whose stream is merged in place. */
export const mergeBegan = "a merge was started";

type NotedBackup = NonNullable<GivenUpStream["backup"]>;

/** What a pending restore notes of its backup. */
export function pendingBackup(backup: Omit<NotedBackup, "backup"> & { readonly path: string }): NotedBackup {
  const { path, created, takenAt, lastSeq, messages } = backup;
  return { backup: path, created, takenAt, lastSeq, messages };
}

/** An absolute path: the next run may start in another directory. */
export const withAbsolutePath = (one: GivenUpStream): GivenUpStream =>
  one.backup === null ? one : { ...one, backup: { ...one.backup, backup: resolve(one.backup.backup) } };

/** Whether the stream reaches as far as the backup, and its first message is from before the loss. */
export function continuesBackup({ lastSeq, since }: PendingRestore, state: StreamCounters | null): boolean {
  if (state === null || state.lastSeq < lastSeq || state.firstTime == null) return false;
  return Date.parse(state.firstTime) <= Date.parse(since);
}

/** Whether the stream is back. A new mirror has old messages too, but only those that its origin has kept. */
export function isRestored(owed: PendingRestore, seen: Pick<ObservedStream, "config" | "state"> | null): boolean {
  const state = seen && knownOr(seen.state, null);
  if (!seen || !state || !continuesBackup(owed, state)) return false;
  return !knownOr(seen.config, null)?.mirror || state.messages - (state.lastSeq - owed.lastSeq) >= owed.messages;
}

/**
 * Notes the restores that are pending after a removal or deletion. An earlier note for the same stream keeps its backup
 * and date.
 */
export function notePendingRestores(
  ledger: Ledger,
  givenUp: readonly GivenUpStream[],
  because: string,
  since: string,
): Ledger {
  let noted = ledger;
  for (const { account, stream, backup } of givenUp) {
    if (backup === null) continue;
    const pending: PendingRestore = { since, because, ...backup };
    noted = updateLedgerStream(
      withEntry(noted, { account, name: stream, created: backup.created }, since),
      streamKey(account, stream),
      (one: LedgerStream) => ({ ...one, owed: one.owed ?? pending }),
    );
  }
  return noted;
}

/** "APP/ONE: n4 was removed, and the backup from 2026-12-18 03:10:00 UTC (3,000 messages) has not been restored yet" */
export function pendingText({ account, name }: LedgerStream, { because, takenAt, messages }: PendingRestore): string {
  const backup = `the backup from ${timeText(takenAt)} (${countText(messages, "message")})`;
  return `${streamKey(account, name)}: ${because}, and ${backup} has not been restored yet`;
}

type NamedStream = { readonly account: string | null; readonly stream: string | null };

/** Notes a backup of messages that arrived while a restore was pending. */
export function withMeanwhile(
  ledger: Ledger,
  { account, stream }: NamedStream,
  aside: NonNullable<PendingRestore["meanwhile"]>[number],
): Ledger {
  return updateLedgerStream(ledger, `${account}/${stream}`, (one) => {
    if (one.owed == null) return one;
    // A run that was killed before the deletion has saved the same messages.
    const others = (one.owed.meanwhile ?? []).filter(({ firstTime }) => !firstTime || firstTime !== aside.firstTime);
    return { ...one, owed: { ...one.owed, meanwhile: [...others, aside] } };
  });
}

/** Notes that messages that arrived while a restore was pending are in a repository. */
export const withSnapshot = (ledger: Ledger, { account, stream }: NamedStream, snapshot: string): Ledger =>
  updateLedgerStream(ledger, `${account}/${stream}`, (one) =>
    one.owed ? { ...one, owed: { ...one.owed, snapshot } } : one,
  );

/** Names of streams whose restore is pending, was begun, or was asked for by name. */
export function unsettledStreams(ledger: Ledger | undefined, named: readonly string[]): ReadonlySet<string> {
  const begun = (ledger?.streams ?? []).filter(({ owed, restoringAt }) => owed != null || restoringAt !== null);
  return new Set([...begun.map(({ name }) => name), ...named.map((key) => key.slice(key.indexOf("/") + 1))]);
}
