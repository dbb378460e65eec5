import { restoredState } from "../../repository/restores/restore-records.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import { RepositorySource } from "../../source/repository-source.ts";
import { timeText } from "../../text/text.ts";
import type { PreparedRestore } from "../plan/prepare-restore.ts";
import type { ExecutedRestore } from "../send/execute-restore.ts";
import type { LoggedStream } from "./restore-log.ts";

/** What a creation or a replacement did, for the repository. Pure. */
export function restoredStream(
  { source, options }: PreparedRestore,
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
    backupsOf: stored?.state.entry.account,
  };
}

/** Names a source in a record. The repository's own address is left out. Pure. */
export function sourceText(source: BackupSource, restored: string): string {
  if (!(source instanceof RepositorySource)) return source.location;
  const { entry, until } = source.state;
  return `${entry.stream === restored ? "the backup" : `the backup of ${entry.stream}`} as of ${timeText(until?.toISOString() ?? entry.takenAt)}`;
}
