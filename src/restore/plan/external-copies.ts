import type { Renumbering } from "../../source/merge/renumbering.ts";
import type { LiveCopy } from "./live-copies.ts";

/** The streams in other accounts and domains that copy the streams of a restore, or that those copy. */
export interface Elsewhere {
  /** The live copies, each with its `home`. */
  readonly copies: readonly LiveCopy[];
  /** By origin: warnings about copies that could not be checked. */
  readonly warnings: ReadonlyMap<string, readonly string[]>;
  /** How merges have moved the messages of origins, by the names that `originInHeaders` gives them. */
  readonly renumbered: ReadonlyMap<string, Renumbering>;
  /**
   * A merge calls it before it swaps a stream. It saves and deletes the copies that will be merged too, and returns
   * their names as `copyName` gives them.
   */
  takeCopiesAway(stream: string, isRenumbered: boolean): Promise<readonly string[]>;
  /** Whether this run has taken one of its own streams away like that. Its note is then no sign of a kill. */
  wasTakenAway(stream: string): boolean;
}

/** Adds the copies in other accounts and domains to those of the account, by origin. Pure. */
export function withCopiesElsewhere(
  own: ReadonlyMap<string, readonly LiveCopy[]>,
  elsewhere: Elsewhere | undefined,
): Map<string, LiveCopy[]> {
  return Map.groupBy([...[...own.values()].flat(), ...(elsewhere?.copies ?? [])], ({ source }) => source.name);
}
