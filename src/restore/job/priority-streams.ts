import { RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { streamMatcher } from "../../repository/reports/targets.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { didYouMean } from "../../text/nearest-name.ts";

type Named = Pick<StreamEntry, "account" | "stream">;

/**
 * Turns the patterns of `--first` into priorities above all others. A stream that fits none gets undefined. `streams`:
 * all that are restored, unless other shards have some. `ofSite` turns the name of an account in a pattern into its key.
 * Throws USAGE for a pattern that fits none of them.
 */
export function withFirst(
  patterns: readonly string[],
  streams: readonly Named[] | undefined,
  ofSite?: (pattern: string) => readonly string[],
): (stream: Named) => number | undefined {
  const matchers = patterns.map((pattern) => {
    const fits = streamMatcher(ofSite?.(pattern) ?? [pattern]);
    if (!streams || streams.some(fits)) return fits;
    const meant = ofSite ? "" : didYouMean(pattern, streams);
    throw new RelightError("USAGE", `${Flag.first} ${pattern} does not match any stream in this restore${meant}`, {
      hint: `Specify a stream name or a pattern such as '${ofSite ? "SHOP/*" : "KV_*"}'.`,
    });
  });
  return (stream) => {
    const place = matchers.findIndex((fits) => fits(stream));
    return place < 0 ? undefined : Number.MAX_SAFE_INTEGER - place;
  };
}
