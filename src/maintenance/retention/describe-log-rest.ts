import type { LeftReason } from "../../repository/retention/plan-log-trim.ts";
import type { LogTrimResult } from "../../repository/retention/trim-log.ts";
import { shortNameList } from "../../text/text.ts";

const explanations: Readonly<Record<LeftReason, string>> = {
  limit: "This run reached its rewrite limit. The next run will continue removing them",
  locked: "The storage backend denied the deletion",
  "write-only key": "A write-only key cannot remove them",
  recent: "They will be removed after the next backup",
  unreadable: "A log object is damaged",
};

/** One sentence for each reason why expired changes are still in the log. Pure. */
export const describeLogRest = ({ left }: LogTrimResult): readonly string[] =>
  left.map(({ reason, streams }) => {
    const ofStreams = streams.length > 0 ? ` for ${shortNameList(streams, 2)}` : "";
    return `the continuous backup log still contains expired changes${ofStreams}. ${explanations[reason]}`;
  });
