import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { timeText } from "../../text/text.ts";

const olderThan = "this backup is older than the backup of";

/** For a stream whose backup ends before the consumers in this backup of another stream were read. Pure. */
export const mixedRunsWarning = ({ stream, takenAt }: StreamEntry): string =>
  `${olderThan} ${stream} (${timeText(takenAt)}). ` +
  `This stream may be missing the results of work that consumers of ${stream} have already acknowledged. ` +
  "To avoid this, restore a snapshot that contains all streams";

/**
 * The age of a backup does not matter to a stream that gets nothing from it. That is the case when a merge is repeated,
 * because the first one has backed up its streams one after the other. Pure.
 */
export const withoutMixedRuns = (warnings: readonly string[]): readonly string[] =>
  warnings.filter((text) => !text.startsWith(olderThan));
