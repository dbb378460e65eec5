import type { BucketMetadata } from "@google-cloud/storage";
import type { BucketRule } from "../bucket-rules.ts";

/** A bucket's lifecycle. Objects of every storage class can be read at once, so only deletions matter. Pure. */
export function parseBucketRules({ lifecycle }: BucketMetadata): readonly BucketRule[] {
  return (lifecycle?.rule ?? []).flatMap(({ action, condition }, at): readonly BucketRule[] => {
    const { isLive, numNewerVersions, daysSinceNoncurrentTime, noncurrentTimeBefore, matchesPrefix = [""] } = condition;
    // Relight's objects have no custom time, and no suffix.
    const isForOthers = condition.customTimeBefore ?? condition.daysSinceCustomTime ?? condition.matchesSuffix;
    if (action.type !== "Delete" || isForOthers !== undefined) return [];
    const isForOld = isLive === false || (daysSinceNoncurrentTime ?? noncurrentTimeBefore) !== undefined;
    // A deleted object has no newer version, so a rule that counts those never removes it.
    if (numNewerVersions) return [];
    return matchesPrefix.map((prefix) => ({
      id: `${at + 1}`,
      prefix,
      action: isForOld ? "remove old versions" : "expire",
    }));
  });
}
