import { parseArgs } from "node:util";
import type { TestChoices } from "./choose-tests.ts";

export const usage = `Usage: npm test -- [WORD...] [FLAGS]

  WORD                       run only the files whose path contains a word
  --test-name-pattern REGEX  run only the tests with a matching name
  --unit                     run only the files that need no server
  --all                      run both tiers, as CI does
  --part 2/8                 run the second of eight parts
  --concurrency N            run N files with servers at a time
  --no-build                 reuse the last build
  --binary                   with npm run test:full, test only the binary`;

export interface TestFlags extends TestChoices {
  readonly part: NonNullable<TestChoices["part"]>;
  readonly unit: boolean;
  readonly build: boolean;
  readonly namePattern: string | undefined;
  readonly concurrency: number | undefined;
  /** Whether the run must start every command, which a subset of the tests cannot do. */
  readonly coversCommands: boolean;
}

/** Throws an error with a message for the user. */
export function parseTestFlags(args: string[]): TestFlags {
  const { values, positionals: words } = parseArgs({
    args,
    allowPositionals: true,
    allowNegative: true,
    options: {
      full: { type: "boolean", default: false },
      more: { type: "boolean", default: false },
      all: { type: "boolean", default: false },
      binary: { type: "boolean", default: false },
      unit: { type: "boolean", default: false },
      build: { type: "boolean", default: true },
      part: { type: "string", default: "1/1" },
      concurrency: { type: "string" },
      "at-once": { type: "string" },
      "test-name-pattern": { type: "string" },
    },
  });
  const { unit, build, concurrency = values["at-once"], "test-name-pattern": namePattern } = values;
  const [number = 0, count = 0] = /^\d+\/\d+$/.test(values.part) ? values.part.split("/").map(Number) : [];
  if (number < 1 || number > count) throw new Error("--part takes a part and the number of parts, such as 2/8");
  if (!/^[1-9]\d*$/.test(concurrency ?? "1")) throw new Error("--concurrency takes a positive integer");
  if (values.binary && !values.full) throw new Error("--binary requires npm run test:full");
  // An invalid pattern must fail here, and not in every test process.
  if (namePattern !== undefined) new RegExp(namePattern);
  const tier = selectTier(values);
  const isSubset = words.length > 0 || unit || count > 1 || namePattern !== undefined;
  return {
    tier,
    words,
    unit,
    build,
    namePattern,
    onlyBinary: values.binary,
    part: { number, count },
    concurrency: concurrency === undefined ? undefined : Number(concurrency),
    coversCommands: (tier === "first" || tier === "both") && !isSubset,
  };
}

function selectTier({ full, all, more }: Readonly<Record<"full" | "all" | "more", boolean>>): TestChoices["tier"] {
  if (full) return "full";
  if (all) return "both";
  return more ? "second" : "first";
}
