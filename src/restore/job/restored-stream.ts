import { restoredState } from "../../repository/restores/restore-records.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import { RepositorySource } from "../../source/repository-source.ts";
import { timeText } from "../../text/text.ts";
import type { PreparedRestore } from "../plan/prepare-restore.ts";
import type { ExecutedRestore } from "../send/execute-restore.ts";
import type { LoggedStream } from "./restore-log.ts";

/** What a creation or a replacement did, for the repository. Pure. */
export function restoredStream(
  { source, options, backup }: PreparedRestore,
  { plan, info, safetySnapshot }: ExecutedRestore,
): LoggedStream {
  const stored = source instanceof RepositorySource ? source : undefined;
  return {
    stream: plan.stream,
    action: plan.action === "replace" ? "replace" : "create",
    source: sourceText(source, plan.stream),
    copyOf: source.stream === plan.stream ? undefined : source.stream,
    returned: info.state.messages,
    after: restoredState(info),
    backups: source.whole?.stream === plan.stream && options.cut === undefined ? [source.whole.takenAt] : [],
    isOfLatest: stored && options.cut === undefined && stored.firstSequence === 0 ? stored.state.isLatest : undefined,
    safety: safetySnapshot,
    skipping: backup.skipping,
    backupsOf: stored?.state.entry.account,
  };
}

/** The backups whose stored messages a restore has sent as they are. Undefined if it has used other sources too. Pure. */
export function unchangedBackups(sources: readonly BackupSource[]): StreamEntry[] | undefined {
  const stored = sources.filter((source) => source instanceof RepositorySource);
  // The backups of another site must stay independent of this one's.
  if (stored.length < sources.length || stored.some(({ repository }) => repository !== repository.target))
    return undefined;
  return stored.flatMap(({ state: { entry, next } }) => (next ? [entry, next] : [entry]));
}

/** Names a source in a record. The repository's own address is left out. Pure. */
export function sourceText(source: BackupSource, restored: string): string {
  if (!(source instanceof RepositorySource)) return source.location;
  const { entry, until } = source.state;
  return `${entry.stream === restored ? "the backup" : `the backup of ${entry.stream}`} as of ${timeText(until?.toISOString() ?? entry.takenAt)}`;
}
