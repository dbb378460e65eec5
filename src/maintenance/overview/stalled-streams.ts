import { type FollowerNote, renewMs } from "../../repository/log/confirmations.ts";
import { presentStreams } from "../../repository/losses/loss-status.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { timeText } from "../../text/text.ts";
import { newestTime } from "../../time/newest-time.ts";
import type { DraftAlarm } from "./alarm.ts";
import { type Alarm, causedBy, type Failure } from "./alarm.ts";
import type { RepositoryFacts } from "./facts.ts";
import type { RepositoryOverview } from "./overview.ts";

/** A follower that has something to say renews its note within this time. */
const silentMs = renewMs + 60_000;

type Named = Pick<StreamEntry, "account" | "stream">;

interface StalledStream extends Failure, Named {
  readonly since: string;
}

/** A follower that has backed up would have renewed its note. So a much later backup is that of its successor. */
function currentNotes({ followers = [], streams }: RepositoryFacts): readonly FollowerNote[] {
  if (followers.length === 0) return [];
  const backedUp = Date.parse(newestTime(streams.map(({ takenAt }) => takenAt))) || 0;
  return followers.filter(({ at }) => backedUp < Date.parse(at) + silentMs);
}

/**
 * Whether every stream of the account, or of all accounts for "*", has a backup after that time. A healthy agent writes
 * no note, so only this ends the account-wide stall in the last note of its predecessor.
 */
function isAccountBackedUp(facts: RepositoryFacts, account: string, since: string): boolean {
  const live = presentStreams(facts).filter((entry) => account === "*" || entry.account === account);
  return live.length > 0 && live.every(({ takenAt }) => takenAt > since);
}

/** Whether a stall is in an account whose loss has its own alarm, or which the agent has given up since the note. */
function isOfFormerAccount({ streams, newest, withoutAgent }: RepositoryFacts, account: string, at: string): boolean {
  const backups = streams.filter((entry) => entry.account === account);
  if (backups.length > 0) return backups.every(({ unreachable }) => unreachable);
  if (account === "*" || withoutAgent || !newest.targets || newest.targets.at < at) return false;
  return newest.targets.content.accounts.every(({ name }) => name !== null && name !== account);
}

/** The streams that a follower cannot get on with, by "ACCOUNT/STREAM", unless they were stored since it said so. Pure. */
export function stalledStreams(
  facts: RepositoryFacts,
  overview: RepositoryOverview,
): ReadonlyMap<string, StalledStream> {
  const notes = currentNotes(facts).filter(({ stalls }) => stalls.length > 0);
  if (notes.length === 0) return new Map();
  const safeUntil = new Map(overview.streams.map((one) => [keyOf(one), one.vanishedAt ?? one.safeUntil]));
  const isStoredSince = (named: Named, at: string): boolean =>
    named.stream === "*" ? isAccountBackedUp(facts, named.account, at) : (safeUntil.get(keyOf(named)) ?? "") > at;
  const stalled = notes.flatMap(({ at, stalls }) =>
    stalls.flatMap(({ streams, ...why }) =>
      [...Map.groupBy(streams, ({ account }) => account)]
        .flatMap(([account, ofAccount]) => (isOfFormerAccount(facts, account, at) ? [] : ofAccount))
        .filter((one) => !isStoredSince(one, at))
        .map((one) => ({ ...one, ...why })),
    ),
  );
  return new Map(stalled.map((one) => [keyOf(one), one]));
}

/** Why a stream is late, if its follower knows, or if a restore runs. Pure. */
export type CauseOf = (stream: { readonly account: string; readonly stream: string }) => Failure | undefined;

const duringRestore: Failure = {
  text: "backups skip streams that are being restored",
  hint: "Backups resume when the restore finishes, or three minutes after it is killed.",
};

export const causesOf =
  ({ unmoved, restoring }: RepositoryFacts, stalled: ReadonlyMap<string, Failure>): CauseOf =>
  (stream) =>
    unmoved?.get(keyOf(stream)) ??
    stalled.get(keyOf(stream)) ??
    (restoring?.has(keyOf(stream)) ? duringRestore : undefined);

/**
 * Alarms for stalled streams, and for followers that have fallen silent. `others`: the other alarms. Under an agent, a
 * stalled stream is only due until its `rpo` raises one of those. Pure.
 */
export function followingAlarms(
  facts: RepositoryFacts,
  overview: RepositoryOverview,
  stalled: ReadonlyMap<string, StalledStream>,
  others: readonly DraftAlarm[],
): readonly Alarm[] {
  const late = others.filter(({ kind }) => ["no-backup", "stream-not-backed-up", "no-shard"].includes(kind));
  const told = new Set(late.map(({ account, stream, cause }) => `${account ?? "*"}/${stream ?? "*"} ${cause}`));
  const kind = facts.withoutAgent ? "stream-not-backed-up" : "not-followed";
  const ofStreams = [...stalled].flatMap(([key, { account, stream, since, ...failure }]): readonly Alarm[] => {
    if ([key, `${account}/*`, "*/*"].some((about) => told.has(`${about} ${failure.text}`))) return [];
    const wrong = `continuous backup of ${key} has been stalled since ${timeText(since)}`;
    const about = { account: account === "*" ? null : account, stream: stream === "*" ? null : stream };
    return [
      {
        id: `not-followed ${key}`,
        kind,
        code: "not-followed",
        ...about,
        since,
        until: null,
        ...causedBy(wrong, failure),
      },
    ];
  });
  const now = Date.parse(overview.at);
  const silent = currentNotes(facts).filter(({ at, isRenewed }) => isRenewed && now > Date.parse(at) + silentMs);
  return [
    ...ofStreams,
    ...silent.map(({ id, host, at }): Alarm => {
      const words = causedBy(`continuous backup on ${host} has not reported since ${timeText(at)}`, {
        text: "the process was killed or cannot write to the repository",
        hint: "Check the logs of the continuous backup process, and restart it if it has exited.",
      });
      return {
        id: `no-follower ${id}`,
        kind: "no-backup",
        code: "no-follower",
        account: null,
        stream: null,
        since: at,
        until: null,
        ...words,
      };
    }),
  ];
}
