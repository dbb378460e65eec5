import type { ReportName } from "../repository/reports/reports.ts";
import type { Repository } from "../repository/repository.ts";
import {
  onlyPublishes,
  type RestoreRecord,
  readRestores,
  restoresSince,
} from "../repository/restores/restore-records.ts";
import { isOutOfReach, isUnreadable } from "../repository/snapshots/latest-entries.ts";
import type { StreamRecord } from "../repository/snapshots/stream-record.ts";
import { timeText } from "../text/text.ts";
import type { StreamState } from "./stream-state.ts";

type States = readonly (readonly [string, StreamState])[];
type StatesAt = (at: Date) => Promise<ReadonlyMap<string, StreamState>>;

/**
 * If a recorded restore has taken a stream back between its backup and the moment, the stream no longer had what that
 * backup shows. What the restore brought then takes its place. Throws the repository's read errors.
 */
export async function withRollbacks(
  repository: Repository,
  states: States,
  { reports, statesAt }: { readonly reports: readonly ReportName[]; readonly statesAt: StatesAt },
): Promise<States> {
  const since = restoresSince(await readRestores(repository, { after: states.map(([, { entry }]) => entry), reports }));
  const asked = new Map<number, ReturnType<StatesAt>>();
  return await Array.fromAsync(states, async ([key, state]) => {
    const rollback = await rollbackIn(repository, state, since(state.entry));
    if (!rollback) return [key, state] as const;
    const { at, backups, after, copyOf, fromSite, fromAccount } = rollback;
    const ms = backups.length === 1 ? Date.parse(backups[0] ?? "") : Date.parse(after.lastTime) + 1;
    if (!(copyOf || fromSite || fromAccount || asked.has(ms))) asked.set(ms, statesAt(new Date(ms)));
    const brought = copyOf || fromSite || fromAccount ? undefined : (await asked.get(ms))?.get(key);
    const what = brought
      ? "what that restore brought, without later messages"
      : "what it had before, and not at that time";
    const warning = `a restore replaced it at ${timeText(at)}, and no backup shows it since: this is ${what}`;
    const found = brought ?? state;
    return [key, { ...found, restoredAt: at, warnings: [...(found.warnings ?? []), warning] }] as const;
  });
}

/** The last restore before the moment, if that has brought something else than the state's backup. */
async function rollbackIn(
  repository: Repository,
  { entry, until, seenUntil }: StreamState,
  restores: readonly RestoreRecord[],
): Promise<RestoreRecord | undefined> {
  const later = restores.filter((one) => !one.isElsewhere && !onlyPublishes(one) && one.at > entry.takenAt);
  if (!until || seenUntil || later.length === 0) return undefined;
  let record: StreamRecord;
  try {
    record = await repository.readRecord(entry.record);
  } catch (error) {
    // Whoever reads the stream reports that.
    if (isUnreadable(error) || isOutOfReach(error)) return undefined;
    throw error;
  }
  // The record of a restore has the store's time, and the moment the server's.
  const aheadMs = Date.parse(record.takenAt) - Date.parse(record.serverTime ?? record.takenAt);
  const last = later.findLast(({ at }) => Date.parse(at) - aheadMs <= until.getTime());
  if (!last || last.action === "merge" || [entry, record].some(({ takenAt }) => last.backups.includes(takenAt)))
    return undefined;
  const { lastSequence, lastTime } = last.after;
  const isOlder = lastSequence < entry.lastSequence || Date.parse(lastTime) < Date.parse(record.state.last_ts);
  const isOther = last.copyOf || last.fromSite || last.fromAccount || last.backups.some((one) => one < record.takenAt);
  return isOlder || isOther ? last : undefined;
}
