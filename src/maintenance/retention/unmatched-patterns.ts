import { streamMatcher } from "../../repository/reports/targets.ts";
import type { Repository } from "../../repository/repository.ts";
import { latestEntries } from "../../repository/snapshots/latest-entries.ts";
import { didYouMean } from "../../text/nearest-name.ts";
import { type ConfiguredPolicy, hasStreamRules } from "./recorded-policy.ts";
import { resolveAccountNames } from "./resolve-names.ts";

export const unmatchedPatternHint =
  "Check the stream patterns under `targets`. Streams that match no pattern use the global retention policy.";

/** A warning for each pattern that matches no stream of the latest backups. Throws like `resolveAccountNames`. */
export async function describeUnmatchedPatterns(
  repository: Repository,
  policy: ConfiguredPolicy,
): Promise<readonly string[]> {
  if (!hasStreamRules(policy)) return [];
  const streams = [...(await latestEntries(repository)).values()];
  if (streams.length === 0) return [];
  const configured = (policy.perStream ?? []).map(({ match }) => ({ match, pattern: match }));
  const { perStream: resolved } = await resolveAccountNames(repository, { perStream: configured });
  const matched = new Set(
    resolved.filter(({ match }) => streams.some(streamMatcher([match]))).map(({ pattern }) => pattern),
  );
  return configured
    .filter(({ pattern }) => !matched.has(pattern))
    .map(({ pattern }) => `no stream matches ${pattern}${didYouMean(pattern, streams)}`);
}
