import { describeRules } from "../../../maintenance/retention/describe-rules.ts";
import { readPolicy } from "../../../maintenance/retention/read-policy.ts";
import { readRecordedPolicy } from "../../../maintenance/retention/recorded-policy.ts";
import type { Repository } from "../../../repository/repository.ts";
import { type Hold, readHolds } from "../../../repository/retention/holds.ts";
import { StreamPolicies } from "../../../repository/retention/policy.ts";
import type { StreamName } from "../../../repository/snapshots/kept-backups.ts";
import { isUnreadable, keyOf, readableSnapshots } from "../../../repository/snapshots/latest-entries.ts";

/** How long the backups of one stream are kept. */
export interface RetentionDocument {
  /** A backup is kept if any of these rules keeps it. Empty: no policy is recorded in the repository. */
  readonly rules: readonly string[];
  /** Newest first. */
  readonly holds: readonly Omit<Hold, "streams">[];
}

/** Throws REPOSITORY_DAMAGED and the store's errors. */
export async function retentionDocument(
  repository: Repository,
  stream: StreamName,
  now: Date,
): Promise<RetentionDocument> {
  return {
    rules: await readRules(repository, stream),
    holds: await readStreamHolds(repository, keyOf(stream), now),
  };
}

async function readRules(repository: Repository, stream: StreamName): Promise<readonly string[]> {
  const resolved = await readPolicy(repository, {});
  if (resolved) return new StreamPolicies(resolved.policy).rulesOf(stream).map(describeRules);
  return (await readRecordedPolicy(repository)) === undefined ? [] : [describeRules(undefined)];
}

async function readStreamHolds(repository: Repository, key: string, now: Date): Promise<RetentionDocument["holds"]> {
  const holds = await readHolds(repository, now);
  // A manual hold covers a whole snapshot, so only the snapshot tells whether it has this stream.
  const manualIds = new Set(holds.filter(({ streams }) => !streams).map(({ snapshot }) => snapshot));
  const names = manualIds.size > 0 ? (await repository.snapshots()).filter(({ id }) => manualIds.has(id)) : [];
  const idsWithStream = new Set<string>();
  for await (const { id, streams } of readableSnapshots(repository, names, undefined, isUnreadable)) {
    if (streams.some((entry) => keyOf(entry) === key)) idsWithStream.add(id);
  }
  return holds
    .filter(({ snapshot, streams }) => streams?.includes(key) ?? idsWithStream.has(snapshot))
    .map(({ snapshot, until, isExtended }) => ({ snapshot, until, isExtended }))
    .reverse();
}
