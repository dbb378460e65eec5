import { RelightError } from "../errors.ts";
import { hintWith } from "../hints/hint.ts";
import { suggested } from "../hints/shell-command.ts";
import { successorOf } from "../repository/losses/unreachable-accounts.ts";
import { streamMatcher } from "../repository/reports/targets.ts";
import type { Repository } from "../repository/repository.ts";
import { lastBackups } from "../repository/retention/backup-histories.ts";
import { withAccountKeys } from "../repository/sites/site-records.ts";
import type { ExpiredEntry, StreamName } from "../repository/snapshots/kept-backups.ts";
import { keyOf, latestEntries } from "../repository/snapshots/latest-entries.ts";
import { readReleases } from "../repository/snapshots/releases.ts";
import { type StreamEntry, wasMissing, wasPresent } from "../repository/snapshots/snapshot.ts";
import { suspectedList } from "../text/comma-list.ts";
import { didYouMean } from "../text/nearest-name.ts";
import type { Moment } from "./choose-state.ts";
import { readChosenStates, resolveChoice, type StreamState } from "./choose-state.ts";
import { type BackupCommand, backupExpiredError } from "./expired-streams.ts";

export interface StreamSelection extends Moment {
  /** Names such as "ORDERS" or "APP/ORDERS". Empty: all streams. */
  readonly streams: readonly string[];
  /** Gets the streams that "all streams" leaves out, because they were gone by then. */
  readonly onGone?: ((entries: readonly StreamEntry[]) => void) | undefined;
  /** "All streams" and patterns include those that are gone, until somebody releases them. It is the default of `withSafety`. */
  readonly withGone?: boolean | undefined;
  /** Gets the streams that "all streams" or a pattern leaves out, because their backups have expired. Default: throw. */
  readonly onExpired?: ((streams: readonly StreamName[]) => void) | undefined;
  /** The command that the hint of BACKUP_EXPIRED suggests. Default: `relight ls`. */
  readonly backupCommand?: BackupCommand | undefined;
}

/** The account that a restore is connected to, and the `logins` of its session. */
export interface ConnectedAccount {
  readonly account?: string | undefined;
  readonly logins?: readonly string[] | undefined;
}

/** The streams that a selection means. */
export interface StreamMatches {
  readonly states: readonly StreamState[];
  readonly expired: readonly ExpiredEntry[];
  /** The names of the selection, with accounts as the repository spells them. */
  readonly names: readonly string[];
  /** All streams at that snapshot or time, including those that are deleted, expired or not selected. */
  readonly available: readonly StreamName[];
}

/** Throws if the stream was deleted as expected. The usual "did you mean" could suggest another tenant's stream. */
async function refuseExpectedDeletion(repository: Repository, name: string): Promise<void> {
  const releases = await readReleases(repository);
  if (!releases.some((release) => release.isExpectedDeletion && matchesStreamName(release, name))) return;
  const backups = await lastBackups(repository, await repository.snapshots());
  if (![...backups.values()].some(({ entry }) => matchesStreamName(entry, name))) {
    throw new RelightError("STREAM_NOT_FOUND", `stream ${name} was deleted as expected, and no backups of it remain`, {
      hint: "Check for an off-site copy with longer retention. The stream's backups in this repository have expired.",
    });
  }
  throw new RelightError(
    "STREAM_NOT_FOUND",
    `stream ${name} was deleted as expected or merged into another account, so it is not included in \`latest\``,
    {
      hint: hintWith`Specify a snapshot ID. List the stream's snapshots with: ${suggested`relight snapshots ${name}`}`,
    },
  );
}

/**
 * Finds streams and their states. Streams that were deleted by then are only included if they are named.
 *
 * Throws SNAPSHOT_NOT_FOUND, STREAM_NOT_FOUND, BACKUP_EXPIRED.
 */
export async function findStreams(repository: Repository, selection: StreamSelection): Promise<readonly StreamState[]> {
  const matches = await matchStreams(repository, selection);
  await reportExpired(repository, matches, selection);
  return matches.states;
}

/** Like {@link findStreams}, but returns the streams whose backups have expired. */
export async function matchStreams(
  repository: Repository,
  { streams: typed, onGone, withGone, withSafety = withGone, ...moment }: StreamSelection,
): Promise<StreamMatches> {
  const { states: byKey, expired } = await resolveChoice(repository, { ...moment, withSafety });
  const states = [...byKey.values()];
  const available = [...states.map(({ entry }) => entry), ...expired];
  const names = await withAccountKeys(repository, typed, available);
  for (const name of names) {
    if (available.some((entry) => matchesStreamName(entry, name))) continue;
    await throwNotFound(repository, name, available, { ...moment, withSafety });
  }
  const isSelected = (entry: ExpiredEntry, includesGone = false): boolean => {
    // A deleted stream can always be selected by its exact name.
    const isIncluded = includesGone || wasPresent(entry);
    if (names.length === 0) return isIncluded;
    return names.some((name) => matchesStreamName(entry, name) && (isIncluded || !isPattern(name)));
  };
  const gone = states.map(({ entry }) => entry).filter(wasMissing);
  if (!withGone && names.length === 0 && gone.length > 0) onGone?.(gone);
  return {
    states: states.filter(({ entry }) => isSelected(entry, withGone)),
    expired: expired.filter((entry) => isSelected(entry)),
    names,
    available,
  };
}

/** Throws the most specific STREAM_NOT_FOUND for a name that matches none of the available streams. */
async function throwNotFound(
  repository: Repository,
  name: string,
  available: readonly StreamName[],
  moment: Moment,
): Promise<never> {
  const saved = moment.withSafety
    ? []
    : [...(await readChosenStates(repository, { ...moment, withSafety: true })).values()];
  if (saved.some(({ entry }) => matchesStreamName(entry, name))) {
    throw new RelightError("STREAM_NOT_FOUND", `stream ${name} exists only in a safety backup`, {
      hint: hintWith`Specify the snapshot ID of the safety backup. List the snapshots with: ${suggested`relight snapshots`}`,
    });
  }
  if (moment.snapshot === "latest" && !moment.at) await refuseExpectedDeletion(repository, name);
  const suggestion = available.length === 0 ? ": the repository has no backups that old" : didYouMean(name, available);
  throw new RelightError("STREAM_NOT_FOUND", `stream ${name} not found in the selected backups${suggestion}`, {
    hint:
      available.length === 0
        ? hintWith`List the available snapshots with: ${suggested`relight snapshots`}`
        : hintWith`List the backed-up streams with: ${suggested`relight show latest`}`,
  });
}

/** A wildcard that only stands for the account's JetStream domain does not make a name a pattern. */
export const isPattern = (name: string): boolean => name.replace("@*/", "/").includes("*");

/** The rest of a selection can do without expired streams, unless one was named or nothing is left. */
async function reportExpired(
  repository: Repository,
  { states, expired, names }: Omit<StreamMatches, "available">,
  selection: StreamSelection,
): Promise<void> {
  const { onExpired, backupCommand } = selection;
  const isRequired = (stream: StreamName): boolean =>
    names.some((name) => !isPattern(name) && matchesStreamName(stream, name));
  const [first, ...others] = onExpired && states.length > 0 ? expired.filter(isRequired) : expired;
  if (first) throw await backupExpiredError(repository, [first, ...others], selection, backupCommand);
  if (expired.length > 0) onExpired?.(expired.map(({ account, stream }) => ({ account, stream })));
}

/**
 * Like {@link findStreams}, but limited to one account for a restore. If the names do not select one of several
 * accounts, `account` does, or the one that it has replaced. Throws USAGE if the account is still ambiguous,
 * STREAM_NOT_FOUND and NO_STREAMS.
 */
export async function selectStreams(
  repository: Repository,
  { account, logins, ...selection }: StreamSelection & ConnectedAccount,
): Promise<readonly StreamState[]> {
  const { states, expired, names, available } = await matchStreams(repository, selection);
  if (states.length + expired.length === 0) {
    throw new RelightError("NO_STREAMS", "the account had no streams at the specified time", {
      hint: hintWith`Specify another snapshot or time, or specify deleted streams by name. List the snapshots with: ${suggested`relight snapshots`}`,
    });
  }
  // Expired streams take part, or another account's stream of that name would be selected in their place.
  const candidates = [...states, ...expired.map((entry) => ({ entry }))];
  const isLatest = selection.snapshot === "latest" && !selection.at;
  const hasOtherAccount = account !== undefined && candidates.some(({ entry }) => entry.account !== account);
  // A released stream has left `latest`, but its name still belongs to its account.
  const released = isLatest && hasOtherAccount ? await readReleases(repository) : [];
  const ownStreams = [...available, ...released].filter((stream) => stream.account === account);
  let preferred: readonly StreamName[] = ownStreams;
  if (preferred.length === 0) preferred = streamsOfPredecessor(states, { account, logins });
  // An account that got its first stream after this snapshot is another tenant, and no successor.
  if (preferred.length === 0 && hasOtherAccount && !isLatest)
    preferred = [...(await latestEntries(repository)).values()].filter((entry) => entry.account === account);
  const chosen = inOneAccount(withoutOtherTenants(candidates, names, preferred), selection.streams);
  const statesByKey = new Map(states.map((state) => [keyOf(state.entry), state]));
  const matches = {
    states: chosen.flatMap(({ entry }) => statesByKey.get(keyOf(entry)) ?? []),
    expired: chosen.flatMap(({ entry }) => (statesByKey.has(keyOf(entry)) ? [] : entry)),
    names,
  };
  await reportExpired(repository, matches, selection);
  return matches.states;
}

/** The streams of the account that the connected one has replaced, as in a rename. None if it has replaced several. Pure. */
function streamsOfPredecessor(
  states: readonly StreamState[],
  { account, logins = [] }: ConnectedAccount,
): readonly StreamName[] {
  if (account === undefined) return [];
  const byAccount = Map.groupBy(
    states.map(({ entry }) => entry),
    (entry) => entry.account,
  );
  const reached = new Map([[account, logins]]);
  const [only, ...others] = [...byAccount].filter(([name, entries]) => successorOf(entries, name, reached) === account);
  return only && others.length === 0 ? only[1] : [];
}

/**
 * A name or pattern without an account, or "all streams", means the connected account's streams if it matches any of
 * `ownStreams`. That holds even if none of them can be restored, or another tenant's streams would take their place.
 * Throws NO_STREAMS or STREAM_NOT_FOUND in that case. Pure.
 */
function withoutOtherTenants<Match extends { readonly entry: StreamName }>(
  matches: readonly Match[],
  names: readonly string[],
  ownStreams: readonly StreamName[],
): readonly Match[] {
  const account = ownStreams[0]?.account ?? "";
  const selected = new Set<Match>();
  for (const name of names.length > 0 ? names : ["*"]) {
    const matching = matches.filter(({ entry }) => matchesStreamName(entry, name));
    const meansOwn = !name.includes("/") && ownStreams.some((stream) => matchesStreamName(stream, name));
    const meant = meansOwn ? matching.filter(({ entry }) => entry.account === account) : matching;
    const other = matching[0]?.entry.account;
    if (meant.length === 0 && other !== undefined) {
      const what = name === "*" ? "streams" : `stream ${name}`;
      const message = `account ${account} has no ${what} to restore in the selected backups`;
      throw new RelightError(isPattern(name) ? "NO_STREAMS" : "STREAM_NOT_FOUND", message, {
        hint: hintWith`To restore from account ${other} into ${account}, specify '${other}/${name}'. To find an earlier backup, run: ${suggested`relight snapshots`}`,
      });
    }
    for (const match of meant) selected.add(match);
  }
  return matches.filter((match) => selected.has(match));
}

/** Requires one account for each stream name, or one for all streams if no names were typed. Throws USAGE. */
function inOneAccount<Match extends { readonly entry: StreamName }>(
  matches: readonly Match[],
  typed: readonly string[],
): readonly Match[] {
  const isAll = typed.length === 0;
  return [...Map.groupBy(matches, ({ entry }) => (isAll ? "*" : entry.stream))].flatMap(([stream, states]) => {
    const byAccount = Map.groupBy(states, ({ entry }) => entry.account);
    if (byAccount.size === 1) return states;
    const names = [...byAccount.keys()].map((name) => `'${name}/${stream}'`).join(" or ");
    throw new RelightError(
      "USAGE",
      `${isAll ? "the repository contains streams from" : `stream ${stream} exists in`} more than one account`,
      {
        hint: `Specify the account: ${names}`,
      },
    );
  });
}

/** `name`: "ORDERS", "APP/ORDERS", or a pattern such as "KV_*" or "APP/*". */
export const matchesStreamName = (entry: Pick<StreamEntry, "account" | "stream">, name: string): boolean =>
  entry.stream === name || keyOf(entry) === name || (name.includes("*") && streamMatcher([name])(entry));

/** A sentence for each name that matches no stream, but nearly does. Other names may be meant for later streams. */
export function nearMisses(
  names: readonly string[],
  streams: readonly Pick<StreamEntry, "account" | "stream">[],
): readonly string[] {
  return names.flatMap((name) => {
    if (streams.some((entry) => matchesStreamName(entry, name))) return [];
    if (suspectedList(name)) return `no stream matches "${name}"; specify each name or pattern separately`;
    if (streams.some(({ account }) => account === name)) {
      return `no stream matches "${name}"; for all streams of that account, use '${name}/*'`;
    }
    const suggestion = didYouMean(name, streams);
    return suggestion === "" ? [] : `no stream matches "${name}"${suggestion}`;
  });
}
