import { startsRelight } from "./test-needs.ts";
import { type Tier, tierOf } from "./test-tiers.ts";

/**
 * How test files are run. `quick`: as in `npm test`. `long`: with long loops and all server versions. `binary`: with
 * the one file in place of the scripts.
 */
export type Pass = "quick" | "long" | "binary";

export interface TestChoices {
  /** `both`: the first and the second tier. */
  readonly tier: Tier | "both";
  /** Only the pass with the one file. */
  readonly onlyBinary: boolean;
  /** Parts of paths. None: all files. */
  readonly words: readonly string[];
  /** Only each `count`th file, beginning with the `number`th. */
  readonly part?: { readonly number: number; readonly count: number } | undefined;
}

const isFullOnly = (file: string): boolean => tierOf(file) === "full";
const testsBinary = (file: string): boolean => file.startsWith("scripts/binary/") && isFullOnly(file);

/** The passes of a run, each with its files. Paths have forward slashes. Passes without files are left out. */
export function chooseTests(
  all: readonly string[],
  { tier, onlyBinary, words, part }: TestChoices,
): readonly (readonly [Pass, readonly string[]])[] {
  const files = all.filter((file) => words.length === 0 || words.some((word) => file.includes(word))).sort();
  const isNamed = (file: string): boolean => words.some((word) => word.includes(".full") && file.includes(word));
  // A word finds a file of either tier that CI runs.
  const isQuick = (file: string): boolean =>
    words.length > 0 || tier === "both" ? !isFullOnly(file) || isNamed(file) : tierOf(file) === tier;
  const runsAgain = (file: string): boolean =>
    (onlyBinary || words.length === 0) && !isFullOnly(file) && startsRelight(file);
  const passes: readonly (readonly [Pass, readonly string[]])[] =
    tier === "full"
      ? [
          ["long", onlyBinary ? [] : files.filter((file) => !testsBinary(file))],
          ["binary", files.filter((file) => testsBinary(file) || runsAgain(file))],
        ]
      : [["quick", files.filter(isQuick)]];
  const inPart = (_: string, index: number): boolean => !part || index % part.count === part.number - 1;
  return passes.map(([pass, chosen]) => [pass, chosen.filter(inPart)] as const).filter(([, { length }]) => length > 0);
}
