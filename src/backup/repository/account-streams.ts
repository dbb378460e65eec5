import { keyOf } from "../../repository/snapshots/latest-entries.ts";
// Lists the streams of one account, and sorts them into those to back up, those that do not respond, and those that
// have vanished since their last backup. A stream counts as vanished only if a complete list lacks it.

import { ignoring, type RelightError } from "../../errors.ts";
import { failedToLoad, findLoadFailures } from "../../jetstream/accounts/load-failures.ts";
import { silentStream } from "../../jetstream/api-error.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { StreamList } from "../../jetstream/jetstream-api.ts";
import { type KnownStreams, listReachableStreams } from "../../jetstream/reachable-streams.ts";
import { isTemporary } from "../../jetstream/restore-leftovers.ts";
import type { Session } from "../../jetstream/session.ts";
import { type UnfinishedRestore, unfinishedRestores } from "../../jetstream/unfinished-restore.ts";
import { isUnusedName } from "../../jetstream/unused-name.ts";
import { type AgentScope, findUnreachableAccounts } from "../../repository/losses/unreachable-accounts.ts";
import { type UnreleasedLoss, unreleasedLosses } from "../../repository/losses/unreleased-losses.ts";
import type { Repository } from "../../repository/repository.ts";
import type { RestoreRecord } from "../../repository/restores/restore-records.ts";
import { inShard, isInShard, type Shard } from "../../repository/snapshots/shard.ts";
import { type Presence, type StreamEntry, type Unexpected, wasPresent } from "../../repository/snapshots/snapshot.ts";
import { matchesStreamName } from "../../source/select-streams.ts";
import type { Context } from "../../system/context.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { streamMeant } from "../../text/bucket-names.ts";
import { noStreams } from "../account/no-streams.ts";

export interface BackupSelection {
  /** Names such as "ORDERS" or "APP/ORDERS"; default: all. */
  readonly streams?: readonly string[] | undefined;
  readonly exclude?: readonly string[] | undefined;
  /** An additional filter. Unlike with `exclude`, a stream that it rejects is still reported if it vanishes. */
  readonly isCovered?: ((stream: Pick<StreamEntry, "account" | "stream">) => boolean) | undefined;
  /** Only the streams of this shard. No other stream counts as gone. */
  readonly shard?: Shard | undefined;
  /** Streams whose messages are deleted on purpose: that is not reported as a loss. */
  readonly expectPurges?: readonly string[] | undefined;
  /** Streams that are deleted on purpose. A confirmed deletion is not a loss, and the backups expire. */
  readonly expectDeletions?: readonly string[] | undefined;
  readonly allowEmpty?: boolean | undefined;
  /** Set in the agent's runs, once it knows all its accounts. */
  readonly agent?: AgentScope | undefined;
  /** Set if the run has all accounts of a configuration file: see `AgentScope.file`. */
  readonly accountsFile?: string | undefined;
  /** For a safety backup: only these streams. The account is not listed, so no other stream counts as gone. */
  readonly listed?: readonly StreamInfo[] | undefined;
  /** Streams that are known from another source than the backups. They are requested by name if listing fails. */
  readonly knownStreams?: ((account: string) => readonly string[]) | undefined;
}

export interface FailedStream {
  readonly account: string;
  readonly stream: string;
  readonly status: "failed";
  readonly error: RelightError;
}

/** The streams of an account that are selected for a backup. */
export interface AccountStreams {
  /** The largest first. */
  readonly streams: readonly StreamInfo[];
  /** Whether a stream of this name is selected. */
  readonly isWanted: (stream: string) => boolean;
  /** Streams that do not answer, and those that failed to load, selected or not. */
  readonly silent: readonly FailedStream[];
  /** All streams of the account, selected or not. */
  readonly present: readonly Pick<StreamEntry, "account" | "stream">[];
  /** Last backups of streams that the account no longer has, and that are not excluded. */
  readonly vanished: readonly StreamEntry[];
  /**
   * All listed streams, as evidence that a cluster has kept its metadata. Set only if a stream has vanished, and there
   * is no sign of a wiped server.
   */
  readonly witnesses?: readonly StreamInfo[] | undefined;
  /** The server has confirmed that none of `vanished` merely failed to load. */
  readonly isLoadChecked?: boolean | undefined;
  /** Streams that reject publishes because of a restore, selected or not. `run`: whether that restore still runs. */
  readonly blocked: readonly (Pick<StreamEntry, "account" | "stream"> & Pick<UnfinishedRestore, "run">)[];
  /** Set if the account could not be listed. `present` then has only the known streams, and none counts as vanished. */
  readonly unlisted?: Unexpected | undefined;
}

type Named = Pick<StreamEntry, "account" | "stream">;

/** For names of streams. What the user has typed needs {@link streamSelector}. */
export const isSelected = (stream: Named, { streams, exclude, shard }: BackupSelection): boolean =>
  isInShard(stream, shard) &&
  !isTemporary(stream) &&
  (streams?.some((name) => matchesStreamName(stream, name)) ?? true) &&
  !exclude?.some((name) => matchesStreamName(stream, name));

/** Like `isSelected`, but a name may also be that of a bucket, unless another `known` stream could be meant. Pure. */
export function streamSelector(selection: BackupSelection, known: readonly Named[]): (stream: Named) => boolean {
  const { streams: names } = selection;
  if (!names) return (candidate) => isSelected(candidate, selection);
  const knownKeys = new Set(known.map(keyOf));
  return (candidate) => {
    const { account } = candidate;
    const bucket = candidate.stream.replace(/^(?:KV|OBJ)_/, "");
    const namesakes = [bucket, `KV_${bucket}`, `OBJ_${bucket}`].map((stream) => ({ account, stream }));
    const rivals = namesakes.filter((namesake) => knownKeys.has(keyOf(namesake)));
    const streams = names.map((name) => streamMeant(name, [candidate, ...rivals]));
    return isSelected(candidate, { ...selection, streams });
  };
}

const largestFirst = (a: StreamInfo, b: StreamInfo): number => b.state.bytes - a.state.bytes;

/** The losses of the selected streams that are neither undone nor released, whichever run found them. Pure. */
export function selectedLosses(
  entries: readonly StreamEntry[],
  accounts: readonly { readonly account: string }[],
  { restores, ...selection }: BackupSelection & { readonly restores: readonly RestoreRecord[] },
): readonly UnreleasedLoss[] {
  const names = new Set(accounts.map(({ account }) => account));
  const isOfRun = ({ account, unreachable }: UnreleasedLoss): boolean =>
    names.has(account) || names.has(unreachable?.successor ?? account);
  return unreleasedLosses(entries, restores).filter(isOfRun).filter(streamSelector(selection, entries));
}

interface ListContext extends Context {
  readonly session: Session;
  readonly account: string;
  readonly repository: Pick<Repository, "readRecord">;
}

/** Lists the streams. Throws NO_STREAMS, and what listing the streams throws. */
export async function accountStreams(
  context: ListContext,
  lastEntries: ReadonlyMap<string, StreamEntry>,
  selection: BackupSelection,
): Promise<AccountStreams> {
  const { exclude = [], listed, shard, isCovered = () => true } = selection;
  if (listed)
    return {
      streams: listed.toSorted(largestFirst),
      isWanted: () => false,
      silent: [],
      present: [],
      vanished: [],
      blocked: [],
    };
  const { session, account } = context;
  const accountEntries = [...lastEntries.values()].filter((entry) => entry.account === account);
  const list = await listStreams(context, accountEntries, selection);
  const { streams, offline, others: inOtherShards = [], notFound = [], listError } = list;
  const notFoundEntries = accountEntries.filter(({ stream }) => notFound.includes(stream));
  const orphanedNames = await findOrphanedNames(context, notFoundEntries);
  const unresponsive = list.missing.filter((stream) => !orphanedNames.has(stream));
  const isEmpty = streams.length + unresponsive.length + inOtherShards.length === 0;
  if (isEmpty && !mayBeEmpty(context, [...lastEntries.values()], selection)) throw await noStreams(session.api);

  const present = new Set([...streams.map(({ config }) => config.name), ...unresponsive, ...inOtherShards]);
  const isAbsent = (entry: StreamEntry): boolean =>
    !present.has(entry.stream) && isInShard(entry, shard) && !exclude.some((name) => matchesStreamName(entry, name));
  // Only a complete list proves that a stream is gone.
  const absent = listError ? [] : accountEntries.filter(isAbsent);
  const absentNames = absent.map(({ stream }) => stream);
  const notLoaded = await findLoadFailures(context, session, absentNames);
  for (const stream of notLoaded.streams) present.add(stream);

  const presentStreams = [...present].map((stream) => ({ account, stream }));
  const selects = streamSelector(selection, presentStreams);
  const isWanted = (stream: string): boolean => isCovered({ account, stream }) && selects({ account, stream });
  const failure = (stream: string, error: RelightError): FailedStream => ({ account, stream, status: "failed", error });
  return {
    streams: streams.filter(({ config }) => isWanted(config.name)).sort(largestFirst),
    isWanted,
    silent: [
      ...unresponsive.filter(isWanted).map((stream) => failure(stream, silentStream(stream, offline[stream]))),
      ...Array.from(notLoaded.streams, (stream) => failure(stream, failedToLoad({ ...notLoaded.location, stream }))),
    ],
    present: presentStreams,
    vanished: absent.filter(({ stream }) => !notLoaded.streams.has(stream)),
    witnesses: absent.length > 0 && orphanedNames.size === 0 ? streams : undefined,
    isLoadChecked: notLoaded.isComplete,
    unlisted: listError && unlistedNote(account, listError),
    blocked: (await unfinishedRestores(session.api, streams))
      .flatMap(({ name, kind, run }) => (kind === "blocked" ? [{ account, stream: name, run }] : []))
      .filter((stream) => isInShard(stream, shard)),
  };
}

async function listStreams(
  { session, account }: ListContext,
  entries: readonly StreamEntry[],
  selection: BackupSelection,
) {
  const knownStreams = knownStreamsOf(account, entries, selection);
  const list = await listReachableStreams(session.api, knownStreams, inShard(account, selection.shard));
  // Race: a shard reads the names in pages, and a deletion between two pages hides another stream.
  const mayHaveSkipped = list.others && !list.listError && lacksBackedUpStream(entries, list);
  return mayHaveSkipped ? await listReachableStreams(session.api, knownStreams) : list;
}

/** An empty account is normally an error, because it suggests the wrong credentials. */
function mayBeEmpty({ account, session }: ListContext, entries: readonly StreamEntry[], selection: BackupSelection) {
  const { allowEmpty = false, shard, agent } = selection;
  const unreachable = findUnreachableAccounts(entries, new Map([[account, session.logins ?? []]]), agent);
  const hasLossToReport = entries.some(
    (entry) => wasPresent(entry) && (entry.account === account || unreachable.has(entry.account)),
  );
  const isLeftToFirstShard = shard !== undefined && shard.index > 0;
  return allowEmpty || hasLossToReport || isLeftToFirstShard;
}

/** The names to request if the account cannot be listed. `entries`: its last backups. Pure. */
export function knownStreamsOf(
  account: string,
  entries: readonly (Pick<StreamEntry, "stream"> & Presence)[],
  { streams: wanted = [], knownStreams }: Pick<BackupSelection, "streams" | "knownStreams">,
): KnownStreams {
  const { existing = [], vanished = [] } = Object.groupBy(entries, (entry) =>
    wasPresent(entry) ? "existing" : "vanished",
  );
  const resolvedNames = wanted
    .map((name) => ({ name, stream: name.slice(name.lastIndexOf("/") + 1) }))
    .filter(({ name, stream }) => !/[*>.\s]/.test(stream) && matchesStreamName({ account, stream }, name))
    // The name may be that of a bucket.
    .flatMap(({ stream }) => [stream, `KV_${stream}`, `OBJ_${stream}`]);
  return {
    expected: [...existing.map(({ stream }) => stream), ...(knownStreams?.(account) ?? [])],
    possible: [...vanished.map(({ stream }) => stream), ...resolvedNames],
  };
}

function unlistedNote(account: string, error: RelightError): Unexpected {
  const cause = error.code === "TIMEOUT" ? "the request timed out" : "no meta leader";
  return {
    account,
    stream: "*",
    code: "incomplete",
    text: `cannot list streams (${cause}), so new streams may be missing from the backup`,
  };
}

/**
 * Finds lost streams whose names the cluster still lists. That happens on 2.15 if a recently restored stream's server
 * returns with an empty disk. Replicated streams do not count, because their other replicas may only be down.
 */
async function findOrphanedNames(
  { session, repository }: ListContext,
  entries: readonly StreamEntry[],
): Promise<Set<string>> {
  const orphanedNames = new Set<string>();
  await inParallel(entries, 256, async ({ stream, record }) => {
    const last = await repository.readRecord(record).catch(ignoring());
    const hasOneReplica = last !== undefined && (last.config.num_replicas ?? 1) <= 1;
    if (hasOneReplica && (await isUnusedName(session.api, stream).catch(ignoring()))) orphanedNames.add(stream);
  });
  return orphanedNames;
}

function lacksBackedUpStream(entries: readonly StreamEntry[], { streams, missing }: StreamList): boolean {
  const names = new Set([...streams.map(({ config }) => config.name), ...missing]);
  return entries.some((entry) => wasPresent(entry) && !names.has(entry.stream));
}
