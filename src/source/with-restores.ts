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
 * Adds the recorded restores that have built a stream anew since its backup. If one has taken it back before the moment,
 * the stream no longer had what that backup shows, and the backup of that restore takes its place. Throws the
 * repository's read errors.
 */
export async function withRestores(repository: Repository, states: States, search: Search): Promise<States> {
  const { at, reports } = search;
  const looks = await Array.fromAsync(states, ([, state]) => lastLook(repository, state));
  const since = restoresSince(await readRestores(repository, { after: looks, reports }));
  const asked = new Map<number, ReturnType<StatesAt>>();
  const statesAt = (ms: number): ReturnType<StatesAt> =>
    asked.get(ms) ?? (asked.set(ms, search.statesAt(new Date(ms))).get(ms) as ReturnType<StatesAt>);
  return await Array.fromAsync(states, async ([key, state], index): Promise<States[number]> => {
    const { entry, until, seenUntil } = state;
    const look = looks[index] ?? entry;
    const restores = since(look).filter((one) => !one.isElsewhere && !onlyPublishes(one) && one.at > look.takenAt);
    const record = restores.length > 0 && (await repository.readRecord(entry.record).catch(ignoreUnreadableBase));
    if (!record) return [key, state];
    // The record of a restore has the store's time, and the moment the server's.
    const aheadMs = Math.abs(aheadMsOf(record)) > noticedMs ? aheadMsOf(record) : 0;
    const isBefore = (one: RestoreRecord): boolean => Date.parse(one.at) - aheadMs <= at.getTime();
    const last = until ? restores.findLast(isBefore) : undefined;
    const shownAt = [seenUntil ? "" : entry.takenAt, last?.at ?? ""].map((time) => Date.parse(time) - aheadMs || 0);
    const next = restores.find((one) => !isBefore(one));
    const around = { restored: last?.after, nextRestore: next && { at: next.at, sinceMs: Math.max(...shownAt) } };
    if (!last) return [key, { ...state, ...around }];
    if (!seenUntil && !hasGoneBack(last, state, record)) {
      const warnings = [...(state.warnings ?? []), ...leftOutWarnings(last, state, record)];
      return [key, { ...state, ...around, warnings }];
    }
    const { after } = last;
    const brought = isOfOther(last)
      ? undefined
      : await broughtBy(repository, last, async (ms) => (await statesAt(ms)).get(key));
    if (seenUntil) return [key, { ...state, ...around, restoredFrom: brought }];
    const what = brought
      ? "the same backup as that restore. Messages that the restore skipped are included, and later messages are missing"
      : "the state before that restore instead of the state at the specified time";
    const warning = `the stream was not backed up after a restore replaced it with ${countText(after.messages, "message")} at ${timeText(last.at)}. Using ${what}`;
    const found = brought ?? state;
    return [key, { ...found, ...around, hasGoneBack: true, warnings: [...(found.warnings ?? []), warning] }];
  });
}

/** The restores after this are of interest. The first backup since a restore shows a moment only together with that. */
async function lastLook(repository: Repository, { entry, seenUntil }: StreamState): Promise<StreamEntry> {
  const record = seenUntil ? await repository.readRecord(entry.record).catch(ignoreUnreadableBase) : undefined;
  const [{ restoredAt, takenAt = entry.takenAt } = {}] = record?.before ?? [];
  return restoredAt ? { ...entry, takenAt } : entry;
}

/** The state that a restore was made from. A restore to a time names only the backup before that time. */
async function broughtBy(
  repository: Repository,
  { backups, after }: RestoreRecord,
  stateAt: (ms: number) => Promise<StreamState | undefined>,
): Promise<StreamState | undefined> {
  const lastMs = Date.parse(after.lastTime);
  const named = backups.length === 1 ? await stateAt(Date.parse(backups[0] ?? "")) : undefined;
  const record = named && (await repository.readRecord(named.entry.record).catch(ignoreUnreadableBase));
  const isWhole = record && (Date.parse(record.state.last_ts) >= lastMs || record.through === after.lastSequence);
  return isWhole ? named : await stateAt(lastMs + 1);
}

const isOfOther = ({ copyOf, fromSite, fromAccount }: RestoreRecord): boolean =>
  Boolean(copyOf || fromSite || fromAccount);

/** Whether a restore has brought an earlier state than the backup's, or that of another stream. A merge drops nothing. Pure. */
function hasGoneBack(restore: RestoreRecord, { entry }: StreamState, record: StreamRecord): boolean {
  const { action, backups, after } = restore;
  if (action === "merge" || backups.includes(entry.takenAt) || backups.includes(record.takenAt)) return false;
  const endsEarlier = after.messages > 0 && Date.parse(after.lastTime) < Date.parse(record.state.last_ts);
  const isOlder = endsEarlier || after.lastSequence < entry.lastSequence || backups.some((one) => one < record.takenAt);
  return isOlder || isOfOther(restore);
}

/** A restore with a filter. Where messages expire, their number shows nothing. Pure. */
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
