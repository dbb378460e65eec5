// A restore ends with a backup of the streams that it has changed, so that `latest` and the next comparison start from
// what the server has now. See "The backup after a restore" in docs/design/restores.md.

import { backupToRepository } from "../../backup/repository/backup-to-repository.ts";
import { shareAddress } from "../../jetstream/seen-server.ts";
import type { Session } from "../../jetstream/session.ts";
import { type KnownSite, serversOf } from "../../repository/known-site.ts";
import { findUnreachableAccounts } from "../../repository/losses/unreachable-accounts.ts";
import type { Repository } from "../../repository/repository.ts";
import { type RestoreRecord, restoresSince } from "../../repository/restores/restore-records.ts";
import { type LastBackups, readLastBackups } from "../../repository/snapshots/last-backups.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { clockOf, type EventContext } from "../../system/context.ts";
import { readAhead } from "../../system/in-parallel.ts";
import type { StreamRestoreEvent } from "../plan/restore-plan.ts";

export interface FinishedRestores {
  readonly records: readonly RestoreRecord[];
  /** By stream: the backups whose messages were restored unchanged. */
  readonly restoredFrom: ReadonlyMap<string, readonly StreamEntry[]>;
  readonly tool: string;
}

/** A longer backup is announced, so that the command does not seem to hang. */
const quietMs = 5_000;

/** Backs up the streams whose state the repository does not know yet. Throws what a backup throws, also for one stream. */
export async function backUpAfterRestore(
  context: EventContext<StreamRestoreEvent>,
  session: Session,
  repository: Repository,
  { records, restoredFrom, tool }: FinishedRestores,
): Promise<void> {
  const backups = await readLastBackups(repository);
  const target = { ...backups, site: repository.site, logins: session.logins ?? [] };
  const names = [...new Set(selectForBackup(records, target).map(({ stream }) => stream))];
  const found = await Array.fromAsync(readAhead(names, 16, (name) => session.api.findStream(name)));
  const listed = found.filter((info) => info !== undefined);
  const [largest] = listed.toSorted((a, b) => b.state.bytes - a.state.bytes);
  if (!largest) return;
  const text = "the restore is complete. Backing up the result, which is safe to cancel";
  const stopTimer = clockOf(context).after(quietMs, () =>
    context.onEvent?.({ kind: "notice", stream: largest.config.name, text }),
  );
  // The operator is waiting, so the rolling comparison is left to regular backups.
  const options = { signal: context.signal, tool, listed, restoredFrom, compareWithinMs: Number.POSITIVE_INFINITY };
  const { results } = await backupToRepository(repository, session, options).finally(stopTimer);
  for (const result of results) if (result.status === "failed") throw result.error;
}

/** The backups of the site that was restored into. */
export interface TargetBackups extends Pick<LastBackups, "entries" | "saved"> {
  readonly site: Pick<KnownSite, "id" | "stays"> | undefined;
  /** How the restore has reached its account. */
  readonly logins: readonly string[];
}

/** The restores, all into one account, whose streams need a backup. Pure. */
export function selectForBackup(records: readonly RestoreRecord[], target: TargetBackups): readonly RestoreRecord[] {
  const { entries, saved, logins } = target;
  const account = records[0]?.account ?? "";
  const regular = [...entries.values()];
  const isAccountBackedUp = regular.some((entry) => entry.account === account);
  const renamedAccounts = findUnreachableAccounts(regular, new Map([[account, logins]]), undefined);
  const servers = classifyServers(target);
  const since = restoresSince(records);

  // A backup of a stream that nobody backs up would soon be overdue.
  const hasMovedHere = ({ fromAccount, fromSite, copyOf, stream, action }: RestoreRecord): boolean => {
    if (fromAccount === undefined || fromSite || copyOf || action === "create") return false;
    const isOriginGone = entries.get(keyOf({ account: fromAccount, stream }))?.unreachable !== undefined;
    return isAccountBackedUp || isOriginGone || renamedAccounts.has(fromAccount);
  };
  return records.filter((restore) => {
    const isCreation = restore.action === "create";
    // Snapshots that a move has set aside count as those of a site with the same id.
    const isAcrossSites = restore.fromSite !== undefined && restore.fromSite.id !== target.site?.id;
    if (isAcrossSites || restore.isElsewhere || servers === "other" || (servers === "emptied" && isCreation))
      return false;
    const last = entries.get(keyOf(restore));
    if (!last) return hasMovedHere(restore);
    if (saved.has(keyOf(restore))) return true;
    const isBackedUpSince = since(last).length === 0;
    return !isBackedUpSince && !(isCreation && isFromLastBackup(restore, last));
  });
}

/**
 * Whether a created stream has all or part of its last backup, and nothing else. That backup stays `latest`: it either
 * describes the stream, or has the messages that are still missing.
 */
function isFromLastBackup(
  { backups, compared = [], isOfLatest, ...restore }: RestoreRecord,
  last: StreamEntry,
): boolean {
  if (restore.copyOf || restore.fromAccount !== undefined || restore.fromSite) return false;
  const incomplete = compared.filter(({ missing }) => missing !== 0).flatMap((backup) => backup.backups);
  return isOfLatest === true || [...backups, ...incomplete].some((takenAt) => takenAt >= last.takenAt);
}

/**
 * Servers without any of the site's data may be a rehearsal with the same configuration, until a regular backup has
 * seen them. `emptied`: they are at the site's address, as after a lost disk.
 */
function classifyServers({ site, entries }: TargetBackups): "known" | "emptied" | "other" {
  const stays = site?.stays ?? [];
  const stay = stays.at(-1);
  if (!stay?.isRestored || entries.values().some(({ takenAt }) => takenAt >= stay.since)) return "known";
  return shareAddress(serversOf({ stays: stays.slice(0, -1) }), stay.servers) ? "emptied" : "other";
}
