import type { ReportName } from "../repository/reports/reports.ts";
import type { Repository } from "../repository/repository.ts";
import {
  onlyPublishes,
  type RestoreRecord,
  readRestores,
  restoresSince,
} from "../repository/restores/restore-records.ts";
import type { StreamEntry } from "../repository/snapshots/snapshot.ts";
import type { StreamRecord } from "../repository/snapshots/stream-record.ts";
import { countText, timeText } from "../text/text.ts";
import { aheadMsOf, ignoreUnreadableBase, noticedMs } from "./bases-at.ts";
import type { StreamState } from "./stream-state.ts";

type States = readonly (readonly [string, StreamState])[];
type StatesAt = (at: Date) => Promise<ReadonlyMap<string, StreamState>>;

interface Search {
  readonly at: Date;
  readonly reports: readonly ReportName[];
  readonly statesAt: StatesAt;
}

/**
 * Corrects the states at a point in time for restores that happened since their backups. If a restore rolled a stream
 * back before that time, the stream no longer had what its last backup shows. The backup that was restored is used
 * instead. Throws the repository's read errors.
 */
export async function withRestores(repository: Repository, states: States, search: Search): Promise<States> {
  const { at, reports } = search;
  const baselines = await Array.fromAsync(states, ([, state]) => findBaseline(repository, state));
  const restoresAfter = restoresSince(await readRestores(repository, { after: baselines, reports }));
  const cache = new Map<number, ReturnType<StatesAt>>();
  const statesAt = (ms: number): ReturnType<StatesAt> => {
    const lookup = cache.get(ms) ?? search.statesAt(new Date(ms));
    cache.set(ms, lookup);
    return lookup;
  };
  return await Array.fromAsync(states, async ([key, state], index): Promise<States[number]> => {
    const baseline = baselines[index] ?? state.entry;
    const rebuilds = restoresAfter(baseline).filter(
      (restore) => !restore.isElsewhere && !onlyPublishes(restore) && restore.at > baseline.takenAt,
    );
    if (rebuilds.length === 0) return [key, state];
    const stateAt = async (ms: number): Promise<StreamState | undefined> => (await statesAt(ms)).get(key);
    return [key, await applyRestores(repository, state, rebuilds, { at, stateAt })];
  });
}

async function applyRestores(
  repository: Repository,
  state: StreamState,
  restores: readonly RestoreRecord[],
  { at, stateAt }: { readonly at: Date; readonly stateAt: (ms: number) => Promise<StreamState | undefined> },
): Promise<StreamState> {
  const { entry, until, seenUntil } = state;
  const record = await repository.readRecord(entry.record).catch(ignoreUnreadableBase);
  if (!record) return state;
  // Restores are recorded by the store's clock, and the point in time is on the server's.
  const skewMs = Math.abs(aheadMsOf(record)) > noticedMs ? aheadMsOf(record) : 0;
  const toServerMs = (time: string): number => Date.parse(time) - skewMs;
  const isBefore = (restore: RestoreRecord): boolean => toServerMs(restore.at) <= at.getTime();
  const lastRestore = until ? restores.findLast(isBefore) : undefined;
  const next = restores.find((restore) => !isBefore(restore));
  const hasOnlyLaterBackup = Boolean(seenUntil);
  // The next restore may add messages with old timestamps. Those after `sinceMs` were published to the stream itself.
  const sinceMs = Math.max(
    hasOnlyLaterBackup ? 0 : toServerMs(entry.takenAt),
    lastRestore ? toServerMs(lastRestore.at) : 0,
  );
  const adjacentRestores = { restored: lastRestore?.after, nextRestore: next && { at: next.at, sinceMs } };
  if (!lastRestore) return { ...state, ...adjacentRestores };
  if (!hasOnlyLaterBackup && !hasGoneBack(lastRestore, state, record)) {
    const warnings = [...(state.warnings ?? []), ...leftOutWarnings(lastRestore, state, record)];
    return { ...state, ...adjacentRestores, warnings };
  }

  const { after } = lastRestore;
  const restoredState = isFromOtherStream(lastRestore)
    ? undefined
    : await findRestoredState(repository, lastRestore, stateAt);
  // A backup from after the restore already reflects it. One from before must give way to the state that was restored.
  if (hasOnlyLaterBackup) return { ...state, ...adjacentRestores, restoredFrom: restoredState };
  const what = restoredState
    ? "the same backup as that restore. Messages that the restore skipped are included, and later messages are missing"
    : "the state before that restore instead of the state at the specified time";
  const warning = `the stream was not backed up after a restore replaced it with ${countText(after.messages, "message")} at ${timeText(lastRestore.at)}. Using ${what}`;
  const chosen = restoredState ?? state;
  return { ...chosen, ...adjacentRestores, hasGoneBack: true, warnings: [...(chosen.warnings ?? []), warning] };
}

/** The backup after which restores matter. If the state is the first backup after a restore, that is the one before. */
async function findBaseline(repository: Repository, { entry, seenUntil }: StreamState): Promise<StreamEntry> {
  if (!seenUntil) return entry;
  const record = await repository.readRecord(entry.record).catch(ignoreUnreadableBase);
  const previous = record?.before[0];
  return previous?.restoredAt ? { ...entry, takenAt: previous.takenAt } : entry;
}

/** The state that a restore was made from. A restore to a time names only the backup before that time. */
async function findRestoredState(
  repository: Repository,
  { backups, after }: RestoreRecord,
  stateAt: (ms: number) => Promise<StreamState | undefined>,
): Promise<StreamState | undefined> {
  const lastMs = Date.parse(after.lastTime);
  const named = backups.length === 1 ? await stateAt(Date.parse(backups[0] ?? "")) : undefined;
  const record = named && (await repository.readRecord(named.entry.record).catch(ignoreUnreadableBase));
  const isWhole = record && (Date.parse(record.state.last_ts) >= lastMs || record.through === after.lastSequence);
  // If the restored stream went beyond the named backup, use the time just after its last message.
  return isWhole ? named : await stateAt(lastMs + 1);
}

const isFromOtherStream = ({ copyOf, fromSite, fromAccount }: RestoreRecord): boolean =>
  Boolean(copyOf || fromSite || fromAccount);

/** Whether a restore has brought an earlier state than the backup's, or that of another stream. A merge drops nothing. Pure. */
function hasGoneBack(restore: RestoreRecord, { entry }: StreamState, record: StreamRecord): boolean {
  const { action, backups, after } = restore;
  if (action === "merge" || backups.includes(entry.takenAt) || backups.includes(record.takenAt)) return false;
  const endsEarlier = after.messages > 0 && Date.parse(after.lastTime) < Date.parse(record.state.last_ts);
  const isOlder =
    endsEarlier || after.lastSequence < entry.lastSequence || backups.some((takenAt) => takenAt < record.takenAt);
  return isOlder || isFromOtherStream(restore);
}

/** Warns if a filtered restore left fewer messages than the backup has. With expiry, the counts prove nothing. Pure. */
function leftOutWarnings(
  { at, after }: RestoreRecord,
  { entry, next }: StreamState,
  { config }: StreamRecord,
): string[] {
  if (next || after.messages >= entry.messages || config.max_age || config.allow_msg_ttl) return [];
  const kept = countText(after.messages, "message");
  return [
    `the restore at ${timeText(at)} left the stream with ${kept}. This backup also includes any messages skipped by that restore`,
  ];
}
