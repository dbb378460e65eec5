import type { LeftReason } from "../../repository/retention/plan-log-trim.ts";
import type { LogTrimResult } from "../../repository/retention/trim-log.ts";
import { shortNameList } from "../../text/text.ts";

const explanations: Readonly<Record<LeftReason, string>> = {
  limit: "This run reached its rewrite limit, and the next one continues",
  locked: "The store refused to delete them",
  "write-only key": "Removing them needs a key that reads messages",
  recent: "They are removed after the next backup",
  unreadable: "A log object is damaged",
};

/** One sentence for each reason why expired changes are still in the log. Pure. */
export const describeLogRest = ({ left }: LogTrimResult): readonly string[] =>
  left.map(({ reason, streams }) => {
    const ofStreams = streams.length > 0 ? ` of ${shortNameList(streams, 2)}` : "";
    return `the follower's log still has expired changes${ofStreams}. ${explanations[reason]}`;
  });
