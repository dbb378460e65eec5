import { restoredState } from "../repository/restore-records.ts";
import type { ExecutedRestore } from "./execute-restore.ts";
import type { PreparedRestore } from "./plan/prepare-restore.ts";
import type { LoggedStream } from "./restore-log.ts";

/** What a creation or a replacement did, for the repository. Pure. */
export function restoredStream({ source, options }: PreparedRestore, { plan, info }: ExecutedRestore): LoggedStream {
  return {
    ...{ stream: plan.stream, action: plan.action === "replace" ? "replace" : "create" },
    ...{ source: source.location, returned: info.state.messages, after: restoredState(info) },
    backups: source.whole?.stream === plan.stream && options.cut === undefined ? [source.whole.takenAt] : [],
    backupsOf: source.whole?.account,
  };
}
