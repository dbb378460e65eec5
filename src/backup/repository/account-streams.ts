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
import type { Repository } from "../../repository/repository.ts";
import type { RestoreRecord } from "../../repository/restores/restore-records.ts";
import { type UnreleasedLoss, unreleasedLosses } from "../../repository/retention/unreleased-losses.ts";
import { inShard, isInShard, type Shard } from "../../repository/snapshots/shard.ts";
import type { StreamEntry, Unexpected } from "../../repository/snapshots/snapshot.ts";
import { matchesStreamName } from "../../source/select-streams.ts";
import type { Context } from "../../system/context.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { streamMeant } from "../../text/bucket-names.ts";
import { noStreams } from "../account/no-streams.ts";

export interface BackupSelection {
  /** Names such as "ORDERS" or "APP/ORDERS"; default: all. */
  readonly streams?: readonly string[] | undefined;
  readonly exclude?: readonly string[] | undefined;
  /** A further test for each listed stream. Unlike `exclude`, it hides no stream that is gone. */
  readonly isCovered?: ((stream: Pick<StreamEntry, "account" | "stream">) => boolean) | undefined;
  /** Only the streams of this shard. No other stream counts as gone. */
  readonly shard?: Shard | undefined;
  /** Streams whose messages are deleted on purpose: that is not reported as a loss. */
  readonly expectPurges?: readonly string[] | undefined;
  /** Streams that are deleted on purpose. A confirmed deletion is not a loss, and the backups expire. */
  readonly expectDeletions?: readonly string[] | undefined;
  readonly allowEmpty?: boolean | undefined;
  /** Only these streams, as they were a moment ago. The account is not listed, so no other stream counts as gone. */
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
  readonly isMeant: (stream: string) => boolean;
  /** Streams that do not answer, and those that failed to load, selected or not. */
  readonly silent: readonly FailedStream[];
  /** All streams of the account, selected or not. */
  readonly present: readonly Pick<StreamEntry, "account" | "stream">[];
  /** Last backups of streams that the account no longer has, and that are not excluded. */
  readonly vanished: readonly StreamEntry[];
  /** The listed streams, selected or not, if some have vanished. Undefined if a wiped server explains one of those. */
  readonly witnesses?: readonly StreamInfo[] | undefined;
  /** The server has confirmed that none of `vanished` merely failed to load. */
  readonly isLoadChecked?: boolean | undefined;
  /** Streams of the account whose subjects a restore has set aside, selected or not. */
  readonly blocked: readonly (Pick<StreamEntry, "account" | "stream"> & Pick<UnfinishedRestore, "run">)[];
  /** Set if the account could not be listed. `present` then has only the known streams, and none counts as vanished. */
  readonly unlisted?: Unexpected | undefined;
}

export const isSelected = (
  one: Pick<StreamEntry, "account" | "stream">,
  { streams, exclude, shard }: BackupSelection,
): boolean =>
  isInShard(one, shard) &&
  !isTemporary(one) &&
  (streams?.some((name) => matchesStreamName(one, name)) ?? true) &&
  !exclude?.some((name) => matchesStreamName(one, name));

const largestFirst = (a: StreamInfo, b: StreamInfo): number => b.state.bytes - a.state.bytes;

/** The losses of the selected streams that are neither undone nor released, whichever run found them. Pure. */
export function selectedLosses(
  entries: readonly StreamEntry[],
  accounts: readonly { readonly account: string }[],
  { restores, ...selection }: BackupSelection & { readonly restores: readonly RestoreRecord[] },
): readonly UnreleasedLoss[] {
  const names = new Set(accounts.map(({ account }) => account));
  return unreleasedLosses(entries, restores).filter((one) => names.has(one.account) && isSelected(one, selection));
}

interface ListContext extends Context {
  readonly session: Session;
  readonly account: string;
  readonly repository: Pick<Repository, "readRecord">;
}

/** Lists the streams. `known`: the last backups. Throws NO_STREAMS, and what listing the streams throws. */
export async function accountStreams(
  context: ListContext,
  known: ReadonlyMap<string, StreamEntry>,
  selection: BackupSelection,
): Promise<AccountStreams> {
  const { streams: wanted, exclude = [], allowEmpty = false, listed, shard, isCovered = () => true } = selection;
  if (listed)
    return {
      streams: listed.toSorted(largestFirst),
      isMeant: () => false,
      silent: [],
      present: [],
      vanished: [],
      blocked: [],
    };
  const { session, account } = context;
  const before = [...known.values()].filter((entry) => entry.account === account);
  const knownStreams = knownStreamsOf(account, before, selection);
  let list = await listReachableStreams(session.api, knownStreams, inShard(account, shard));
  // Names come in pages, and a deletion between two of them hides another stream.
  if (list.others && !list.listError && lacksOneOf(before, list))
    list = await listReachableStreams(session.api, knownStreams);
  const { streams, offline, others = [], notFound = [], listError } = list;
  const bare = await bareNames(
    context,
    before.filter(({ stream }) => notFound.includes(stream)),
  );
  const missing = list.missing.filter((stream) => !bare.has(stream));
  // If the last backup had streams, the run reports them as lost.
  const areLost = before.some(({ vanishedAt }) => vanishedAt === null);
  // Of several shards, the first one speaks for an empty account.
  const mayBeEmpty = areLost || allowEmpty || Boolean(shard?.index);
  if (streams.length + missing.length + others.length === 0 && !mayBeEmpty) throw await noStreams(session.api);
  const present = new Set([...streams.map(({ config }) => config.name), ...missing, ...others]);
  // Only a complete list proves that a stream is gone.
  const absent = (listError ? [] : before).filter(
    (one) => !present.has(one.stream) && isInShard(one, shard) && !exclude.some((name) => matchesStreamName(one, name)),
  );
  const notLoaded = await findLoadFailures(
    context,
    session,
    absent.map(({ stream }) => stream),
  );
  for (const stream of notLoaded.streams) present.add(stream);
  const named = wanted?.map((name) =>
    streamMeant(
      name,
      [...present].map((stream) => ({ stream })),
    ),
  );
  const isMeant = (stream: string): boolean =>
    isCovered({ account, stream }) && isSelected({ account, stream }, { streams: named, exclude, shard });
  const failure = (stream: string, error: RelightError): FailedStream => ({ account, stream, status: "failed", error });
  return {
    streams: streams.filter(({ config }) => isMeant(config.name)).sort(largestFirst),
    isMeant,
    silent: [
      ...missing.filter(isMeant).map((stream) => failure(stream, silentStream(stream, offline[stream]))),
      ...Array.from(notLoaded.streams, (stream) => failure(stream, failedToLoad({ ...notLoaded.location, stream }))),
    ],
    present: [...present].map((stream) => ({ account, stream })),
    vanished: absent.filter(({ stream }) => !notLoaded.streams.has(stream)),
    witnesses: absent.length > 0 && bare.size === 0 ? streams : undefined,
    isLoadChecked: notLoaded.isComplete,
    unlisted: listError && unlistedNote(account, listError),
    blocked: (await unfinishedRestores(session.api, streams))
      .flatMap(({ name, kind, run }) => (kind === "blocked" ? [{ account, stream: name, run }] : []))
      .filter((one) => isInShard(one, shard)),
  };
}

/** The names to request if the account cannot be listed. `entries`: its last backups. Pure. */
export function knownStreamsOf(
  account: string,
  entries: readonly Pick<StreamEntry, "stream" | "vanishedAt">[],
  { streams: wanted = [], knownStreams }: Pick<BackupSelection, "streams" | "knownStreams">,
): KnownStreams {
  const { existing = [], vanished = [] } = Object.groupBy(entries, ({ vanishedAt }) =>
    vanishedAt === null ? "existing" : "vanished",
  );
  const named = wanted
    .map((name) => ({ name, stream: name.slice(name.lastIndexOf("/") + 1) }))
    .filter(({ name, stream }) => !/[*>.\s]/.test(stream) && matchesStreamName({ account, stream }, name))
    // The name may be that of a bucket.
    .flatMap(({ stream }) => [stream, `KV_${stream}`, `OBJ_${stream}`]);
  return {
    expected: [...existing.map(({ stream }) => stream), ...(knownStreams?.(account) ?? [])],
    possible: [...vanished.map(({ stream }) => stream), ...named],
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
 * The streams of which the cluster has only the name, so they are lost. A server of 2.15 that returns with an empty disk
 * leaves a stream like that if it was restored lately. With several replicas, the others may just be down.
 */
async function bareNames({ session, repository }: ListContext, entries: readonly StreamEntry[]): Promise<Set<string>> {
  const bare = new Set<string>();
  await inParallel(entries, 256, async ({ stream, record }) => {
    const last = await repository.readRecord(record).catch(ignoring());
    const isSingle = last !== undefined && (last.config.num_replicas ?? 1) <= 1;
    if (isSingle && (await isUnusedName(session.api, stream).catch(ignoring()))) bare.add(stream);
  });
  return bare;
}

function lacksOneOf(entries: readonly StreamEntry[], { streams, missing }: StreamList): boolean {
  const names = new Set([...streams.map(({ config }) => config.name), ...missing]);
  return entries.some(({ stream, vanishedAt }) => vanishedAt === null && !names.has(stream));
}
