import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { timeText } from "../../text/text.ts";
import type { CodedRemark, Remark } from "./remarks.ts";

/** For a stream whose backup ends before the consumers in this backup of another stream were read. Pure. */
export const mixedRunsWarning = ({ stream, takenAt }: StreamEntry): CodedRemark => ({
  code: "mixed-runs",
  text:
    `this backup is older than the backup of ${stream} (${timeText(takenAt)}). ` +
    `This stream may be missing the results of work that consumers of ${stream} have already acknowledged. ` +
    "To avoid this, restore a snapshot that contains all streams",
  detail: `${stream}, ${timeText(takenAt)}`,
});

/**
 * The age of a backup does not matter to a stream that gets nothing from it. That is the case when a merge is repeated,
 * because the first one has backed up its streams one after the other. Pure.
 */
export const withoutMixedRuns = (warnings: readonly Remark[]): readonly Remark[] =>
  warnings.filter((warning) => typeof warning === "string" || warning.code !== "mixed-runs");
