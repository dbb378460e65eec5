import {
  confirmedTimes,
  type FollowerNote,
  followerNotes,
  lastConfirmations,
} from "../../repository/log/confirmations.ts";
import { withFollowed } from "../../repository/log/latest-followed.ts";
import { followedBelowMs, strictestLossMs, type Targets } from "../../repository/reports/targets.ts";
import type { Repository } from "../../repository/repository.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { hourMs } from "../../time/duration.ts";

/** What followers add to the last backups. The keys are "ACCOUNT/STREAM". */
export interface FollowedFacts {
  /** `streams` have a followed state after their last backup. The log has every moment from `since` on. */
  readonly followed?: { readonly streams: ReadonlyMap<string, StreamEntry>; readonly since: string } | undefined;
  /** The repository has all messages of these streams up to these times, which may be later than their last change. */
  readonly confirmed?: ReadonlyMap<string, string> | undefined;
  /** What followers have last said of themselves. */
  readonly followers?: readonly FollowerNote[] | undefined;
}

/** Older notes are not read. By then the age of the last backup has raised an alarm. */
const notesMs = { ofAgent: hourMs, ofCommand: 26 * hourMs };

/** `last`: the last backups. Throws the store's errors. */
export async function followedFacts(
  repository: Repository,
  last: readonly StreamEntry[],
  targets: Targets | undefined,
  now: Date,
): Promise<FollowedFacts> {
  const begins = await repository.log.begins();
  const backups = new Map(last.map((entry) => [keyOf(entry), entry]));
  const entries = begins === undefined ? backups : await withFollowed(repository, backups);
  const streams = new Map([...entries].filter(([, { record }]) => record.followed));
  const isFollowed = targets !== undefined && strictestLossMs(targets) < followedBelowMs;
  const notes = await lastConfirmations(repository, now.getTime() - (targets ? notesMs.ofAgent : notesMs.ofCommand));
  const followers = followerNotes(notes);
  return {
    ...(followers.length > 0 && { followers }),
    ...(begins !== undefined && { followed: { streams, since: new Date(begins).toISOString() } }),
    ...(isFollowed && { confirmed: confirmedTimes(notes, entries) }),
  };
}

/** Keeps the later time of each stream. Pure. */
export function withConfirmed<Facts extends FollowedFacts>(facts: Facts, times: ReadonlyMap<string, string>): Facts {
  const later = [...times].filter(([key, at]) => at > (facts.confirmed?.get(key) ?? ""));
  return later.length === 0 ? facts : { ...facts, confirmed: new Map([...(facts.confirmed ?? []), ...later]) };
}
