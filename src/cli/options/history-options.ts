import { RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import type { StreamName } from "../../repository/daily/daily-record.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { currentDate } from "../../system/context.ts";
import { streamMeant } from "../../text/bucket-names.ts";
import { didYouMean } from "../../text/nearest-name.ts";
import { wildcardMatcher } from "../../text/wildcard.ts";
import { dayMs } from "../../time/duration.ts";
import { shownNames } from "../output/shown-names.ts";
import type { RepositoryFlags } from "./repository-options.ts";

export interface HistoryFlags extends RepositoryFlags {
  readonly since?: Date;
  readonly until?: Date;
  readonly stream?: readonly string[];
}

export const streamFilterHelp = "only show this stream: NAME, ACCOUNT/NAME or a pattern (repeatable)";

/** Throws USAGE. */
export function checkPeriod({ since, until }: HistoryFlags): void {
  if (!since || since < (until ?? currentDate())) return;
  throw new RelightError("USAGE", `${Flag.since} must be before ${until ? Flag.until : "the current time"}`, {
    hint: periodHint(since, until),
  });
}

function periodHint(since: Date, until: Date | undefined): string {
  if (!until) return `For the last 30 days, pass ${Flag.since} 30d.`;
  if (since > until) return `Swap the values of ${Flag.since} and ${Flag.until}.`;
  const start = Math.floor(since.getTime() / dayMs) * dayMs;
  const [day, nextDay] = [start, start + dayMs].map((ms) => new Date(ms).toISOString().slice(0, "YYYY-MM-DD".length));
  return `A date means 00:00 UTC. For the whole day, pass ${Flag.since} ${day} ${Flag.until} ${nextDay}`;
}

/**
 * Selects the typed streams among the `known` ones. Throws STREAM_NOT_FOUND for a name that matches none: an empty
 * answer to a typo would read as "nothing happened".
 */
export function streamFilter(typed: readonly string[], known: readonly StreamName[]): (stream: StreamName) => boolean {
  const selected = new Set<string>();
  for (const name of typed) {
    const fits = wildcardMatcher(streamMeant(name, known));
    const spellings = ({ account, stream }: StreamName): readonly string[] =>
      name.includes("/") ? [account, shownNames().nameOf(account)].map((shown) => `${shown}/${stream}`) : [stream];
    const matches = known.filter((stream) => spellings(stream).some(fits));
    if (matches.length === 0) {
      throw new RelightError("STREAM_NOT_FOUND", `no record of stream ${name} found${didYouMean(name, known)}`, {
        hint: `Check the name, or pass an earlier time to ${Flag.since}.`,
      });
    }
    for (const match of matches) selected.add(keyOf(match));
  }
  return (stream) => selected.has(keyOf(stream));
}
