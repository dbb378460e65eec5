import type { RedeliveryBound } from "./judge-pipeline.ts";

/** The fields that are read of a plan in the JSON of `relight restore`. */
export interface StatedPlan {
  readonly stream: string;
  readonly warnings: readonly string[];
  /** Missing in release 1.2, which has only warnings. */
  readonly redeliveries?: readonly {
    readonly consumer: string;
    readonly atMost: number;
    readonly deliveredBeforeBackup: number | null;
  }[];
}

/** What a plan says about redeliveries to a consumer. If it says nothing, no acknowledged message may be repeated. */
export function readStatedBound(plan: StatedPlan, consumer: string): RedeliveryBound {
  const warnings = plan.warnings.filter((text) => text.includes(`"${consumer}"`));
  const fromSequence = findNumber(warnings, /redelivered from sequence ([\d,]+)/);
  const warnsOfRepeats = fromSequence !== undefined || warnings.some((text) => /uses its position from \d/.test(text));
  const maxJobs = findNumber(plan.warnings, /will deliver up to ([\d,]+) job/) ?? Infinity;
  const stated = plan.redeliveries?.find((entry) => entry.consumer === consumer);
  return {
    maxRestored: Math.min(maxJobs, stated?.atMost ?? Infinity),
    maxAcknowledged: stated?.deliveredBeforeBackup ?? (stated || warnsOfRepeats ? Infinity : 0),
    fromSequence: fromSequence ?? 1,
  };
}

function findNumber(warnings: readonly string[], pattern: RegExp): number | undefined {
  const digits = pattern.exec(warnings.join("\n"))?.[1];
  return digits === undefined ? undefined : Number(digits.replaceAll(",", ""));
}
