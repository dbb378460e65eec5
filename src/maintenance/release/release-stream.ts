import { isAhead } from "../../backup/loss/former-consumers.ts";
import { RelightError } from "../../errors.ts";
import { hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import { type Operation, recordOperation } from "../../repository/history/operation.ts";
import type { ExpiredBacklog } from "../../repository/losses/expired-backlogs.ts";
import { streamNotices } from "../../repository/losses/open-findings.ts";
import { readLossStatus } from "../../repository/losses/read-loss-status.ts";
import { readExcluded } from "../../repository/reports/targets.ts";
import type { Repository } from "../../repository/repository.ts";
import { lastBackups } from "../../repository/retention/backup-histories.ts";
import { Run } from "../../repository/runs/run.ts";
import { withAccountKeys } from "../../repository/sites/site-records.ts";
import { keyOf, latestEntries, unlessDamaged } from "../../repository/snapshots/latest-entries.ts";
import { storeRecord } from "../../repository/snapshots/record-index.ts";
import { isReleased, readReleases, writeRelease } from "../../repository/snapshots/releases.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { FormerConsumer, StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { matchesStreamName as hasName } from "../../source/select-streams.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { didYouMean } from "../../text/nearest-name.ts";

/** The last backup of a stream that the account no longer has. */
export interface KeptStream {
  readonly takenAt: string;
  readonly messages: number;
  /** Why it is no longer there: "it ends at sequence 5, but ended at 20". */
  readonly reason: string;
}

export interface ReleasePlan {
  readonly entry: StreamEntry;
  /** Whether the account has no stream of this name, or the agent excludes it. Its last backup is then given up too. */
  readonly isGone: boolean;
  /** The backups that are kept until they are released, newest first. */
  readonly kept: readonly KeptStream[];
  /** The consumers whose lost positions are given up. */
  readonly consumers?: readonly string[] | undefined;
  /** The warnings that are cleared. */
  readonly backlogs?: readonly ExpiredBacklog[] | undefined;
  /** Set if a warning or a note about removed messages is cleared: how many. */
  readonly removed?: number | undefined;
  /** Set if the warning is cleared that the stream could not be compared with an unreadable backup. */
  readonly isUncompared?: true | undefined;
}

/** `wanted`: "ORDERS" or "APP/ORDERS". Throws STREAM_NOT_FOUND, and USAGE if several accounts have it. */
export const planRelease = async (repository: Repository, wanted: string): Promise<ReleasePlan> =>
  (await planReleases(repository, [wanted]))[0] as ReleasePlan;

/** The same for several streams. */
export async function planReleases(repository: Repository, wanted: readonly string[]): Promise<readonly ReleasePlan[]> {
  const last = [...(await lastBackups(repository, await repository.snapshots())).values()];
  const latest = await latestEntries(repository);
  const isExcluded = await readExcluded(repository);
  return await Array.fromAsync(wanted, async (name) => {
    const entry = last.find((one) => keyOf(one.entry) === name)?.entry ?? (await findEntry(repository, last, name));
    return await planOf(repository, entry, { isNamed: latest.has(keyOf(entry)), isExcluded: isExcluded(entry) });
  });
}

/** The keys of the streams that are deleted or excluded. A release gives up the last backup of only those. */
export async function findGoneStreams(
  repository: Repository,
  streams: readonly Pick<StreamEntry, "account" | "stream">[],
): Promise<ReadonlySet<string>> {
  const latest = await latestEntries(repository);
  const isExcluded = await readExcluded(repository);
  const statusOf = await readLossStatus(repository, [...latest.values()]);
  const isGone = (entry: StreamEntry | undefined): boolean => !entry || !statusOf(entry).isPresent || isExcluded(entry);
  return new Set(streams.map(keyOf).filter((key) => isGone(latest.get(key))));
}

async function findEntry(
  repository: Repository,
  last: readonly { readonly entry: StreamEntry }[],
  wanted: string,
): Promise<StreamEntry> {
  // A name without its domain may become a pattern. A typed pattern releases nothing.
  const names = wanted.includes("*")
    ? []
    : await withAccountKeys(
        repository,
        [wanted],
        last.map(({ entry }) => entry),
      );
  const found = last.filter(({ entry }) => names.some((name) => hasName(entry, name)));
  const [one] = found;
  if (one === undefined) {
    const meant = didYouMean(
      wanted,
      last.map(({ entry }) => entry),
    );
    throw new RelightError("STREAM_NOT_FOUND", `stream ${wanted} not found in the repository${meant}`, {
      hint: hintWith`List the streams with: ${suggested`relight show latest`}`,
    });
  }
  if (found.length > 1) {
    const names = found.map(({ entry }) => `'${keyOf(entry)}'`).join(" or ");
    throw new RelightError("USAGE", `stream ${wanted} exists in more than one account or domain`, {
      hint: `Specify the full stream name: ${names}`,
    });
  }
  return one.entry;
}

/** `isNamed`: the last snapshot lists the stream. */
async function planOf(
  repository: Repository,
  entry: StreamEntry,
  { isNamed, isExcluded }: Readonly<Record<"isNamed" | "isExcluded", boolean>>,
): Promise<ReleasePlan> {
  const { isPresent, losses, backlogs, findings } = (await readLossStatus(repository, [entry]))(entry);
  const isGone = !isPresent || !isNamed || isExcluded;
  if (!isNamed && isReleased(await readReleases(repository), entry)) return { entry, isGone, kept: [] };
  const kept: KeptStream[] = [];
  const reason = isExcluded ? "the stream is excluded from backups" : "the stream no longer exists";
  if (isGone) kept.push({ takenAt: entry.takenAt, messages: entry.messages, reason });
  else if (losses[0]?.backupAt === entry.takenAt)
    kept.push({
      takenAt: entry.takenAt,
      messages: entry.messages,
      reason: "the backup was only partially restored",
    });
  // The loss of a damaged backup can only be accepted, so damage must not stop a release.
  const damaged = (takenAt: string) => ({ takenAt, messages: 0, reason: "the backup is damaged and cannot be read" });
  const record = await repository.readRecord(entry.record).catch(unlessDamaged);
  const removed = streamNotices(entry, findings).find(({ kind }) => kind === "removal")?.messages;
  const isUncompared = findings.some(({ kind }) => kind === "uncompared");
  const cleared = { ...(removed && { removed }), ...(isUncompared && { isUncompared }) };
  if (!record) return { entry, isGone, ...cleared, kept: [...kept, ...(entry.beforeLosses ?? []).map(damaged)] };
  for (const { record: place, takenAt, reason } of record.before) {
    const earlier = await repository.readRecord(place).catch(unlessDamaged);
    kept.push(earlier ? { takenAt: earlier.takenAt, messages: earlier.live.count, reason } : damaged(takenAt));
  }
  const consumers = (record.former ?? []).filter((one) => canBeGivenUp(one, record)).map(({ name }) => name);
  return {
    entry,
    isGone,
    kept,
    ...(backlogs.length > 0 && { backlogs }),
    ...cleared,
    ...(consumers.length > 0 && { consumers: [...new Set(consumers)] }),
  };
}

/** One that is still ahead goes on skipping, so its position has to stay. */
const canBeGivenUp = ({ name, cause }: FormerConsumer, { consumers, state }: StreamRecord): boolean =>
  cause !== "ahead" || !consumers.some((one) => one.name === name && isAhead(one, state.last_seq));

/**
 * Writes a snapshot without the stream's kept backups, so that `forget` may delete them. It is safe to kill and to
 * repeat. Throws the errors of `planRelease`.
 */
export const releaseStream = async (repository: Repository, wanted: string, by: Releaser): Promise<ReleasePlan> =>
  (await releaseStreams(repository, [wanted], by))[0] as ReleasePlan;

interface Releaser {
  readonly tool: string;
  /** Gets exactly what will be released, before anything is written. It throws to prevent the release. */
  readonly check?: ((plans: readonly ReleasePlan[]) => void) | undefined;
}

const concurrency = 16;

/** The same for several streams, with one snapshot. */
export function releaseStreams(
  repository: Repository,
  wanted: readonly string[],
  releaser: Releaser,
): Promise<readonly ReleasePlan[]> {
  return recordOperation({ repository, kind: "release" }, (operation) =>
    release(repository, wanted, { ...releaser, operation }),
  );
}

async function release(
  repository: Repository,
  wanted: readonly string[],
  { tool, check, operation }: Releaser & { readonly operation: Operation },
): Promise<readonly ReleasePlan[]> {
  await using run = await Run.begin(repository);
  const plans = await planReleases(repository, wanted);
  check?.(plans);
  const entries = new Map(run.known);
  let isChanged = false;
  await inParallel(plans, concurrency, async ({ entry, isGone, kept, consumers, backlogs, removed, isUncompared }) => {
    if (kept.length === 0 && !consumers && !backlogs && !removed && !isUncompared) return;
    const { account, stream, takenAt } = entry;
    operation.begin({ streams: [{ account, stream, text: isGone ? "last backup released" : "data loss accepted" }] });
    const until = isGone || kept[0]?.takenAt === takenAt ? takenAt : entry.beforeLosses?.[0];
    if (until) await writeRelease(repository, { account, stream, until });
    const known = run.find(account, stream);
    if (known === undefined || known.takenAt > takenAt) return;
    if (isGone) entries.delete(keyOf(known));
    else entries.set(keyOf(known), await withoutEarlier(repository, run, known));
    isChanged = true;
  });
  if (isChanged) await run.commit({ tool, server: "", unexpected: [], streams: [...entries.values()] });
  return plans;
}

async function withoutEarlier(repository: Repository, run: Run, last: StreamEntry): Promise<StreamEntry> {
  const { missed: _missed, findings: _findings, ...entry } = last;
  const known = await repository.readRecord(entry.record).catch(unlessDamaged);
  if (!known) return { ...entry, beforeLosses: undefined };
  const former = known.former?.filter((one) => !canBeGivenUp(one, known));
  const { record, packs } = await storeRecord(run, { ...known, before: [], former, lowered: undefined });
  return { ...entry, beforeLosses: undefined, record, packs };
}
