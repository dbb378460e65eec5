import type { LeftReason } from "../../repository/retention/plan-log-trim.ts";
import type { LogTrimResult } from "../../repository/retention/trim-log.ts";
import { shortNameList } from "../../text/text.ts";

const explanations: Readonly<Record<LeftReason, string>> = {
  limit: "Cleanup is limited per run and will continue on the next run",
  locked: "The storage backend denied the deletion",
  "old version": "It will be deleted after the bucket has removed the noncurrent versions that also contain it",
  "write-only key": "A write-only key cannot delete this data",
  recent: "It will be deleted after the next backup",
  unreadable: "An object in the continuous backup log is damaged",
};

/** One sentence for each reason why expired changes are still in the log. Pure. */
export const describeLogRest = ({ left }: LogTrimResult): readonly string[] =>
  left.map(({ reason, streams }) => {
    const ofStreams = streams.length > 0 ? ` for ${shortNameList(streams, 2)}` : "";
    return `expired continuous backup data${ofStreams} has not been deleted yet. ${explanations[reason]}`;
  });
