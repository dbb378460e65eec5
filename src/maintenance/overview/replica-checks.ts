import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { shortNameList, shortTextList } from "../../text/text.ts";
import type { RepositoryFacts } from "./facts.ts";
import type { ReplicaCheck } from "./replicas-report.ts";

/** What the agent knows of each stream's replicas. Empty if it does not read them, since nothing would renew that. Pure. */
export const replicaChecks = ({ newest }: Pick<RepositoryFacts, "newest">): readonly ReplicaCheck[] =>
  (newest.targets?.content.verifiesReplicas && newest.replicas?.content.streams) || [];

/** One sentence about the streams whose replicas could not be read; undefined: there is none. Pure. */
export function notCheckedText(checks: readonly ReplicaCheck[]): string | undefined {
  const unread = checks.filter(({ notChecked, damage }) => notChecked && !damage);
  const groups = [...Map.groupBy(unread, ({ notChecked }) => notChecked)].map(
    ([reason, streams]) => `${shortNameList(streams.map(keyOf), 3)} (${reason})`,
  );
  return groups.length > 0 ? `Replica verification skipped: ${shortTextList(groups, 3)}.` : undefined;
}
