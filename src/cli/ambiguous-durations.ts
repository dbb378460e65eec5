// "6m" is six minutes here, and six months in restic.
import { RelightError } from "../errors.ts";
import { Flag } from "../hints/flag.ts";
import { isOldDataAtStake } from "../maintenance/retention/at-stake.ts";
import type { Repository } from "../repository/repository.ts";
import type { ForgetPolicy } from "../repository/retention/policy.ts";
import { ambiguousUnit, durationWords, parseWrittenDuration } from "../time/duration.ts";
import { typedOptions } from "./options/typed-options.ts";

const rulesByFlag = [
  [Flag.keepWithin, "withinMs"],
  [Flag.keepMoments, "momentsMs"],
] as const;

/**
 * Returns a warning for each typed duration whose "m" may mean months. Throws USAGE if the two readings differ for data
 * that is more than a day old.
 */
export async function checkAmbiguousDurations(
  plans: readonly { readonly site: Repository; readonly policy: ForgetPolicy }[],
): Promise<readonly string[]> {
  const warnings: string[] = [];
  for (const [flag, rule] of rulesByFlag) {
    const typed = typedOptions().findLast(({ option }) => option.long === flag)?.value ?? "";
    if (ambiguousUnit(typed)?.unit !== "m") continue;
    const [inMinutes, inMonths] = ["min", "mo"].map((unit) => typed.replace(/(?<=[\d\s])m(?![a-zA-Z])/, unit));
    const meaning = `${flag} ${typed} means ${durationWords(parseWrittenDuration(typed) ?? 0)}`;
    const advice = `${inMinutes} for minutes or ${inMonths} for months`;
    const longerMs = parseWrittenDuration(inMonths ?? "") ?? Number.POSITIVE_INFINITY;
    for (const { site, policy } of plans) {
      if (!(await isOldDataAtStake(site, policy, { rule, longerMs }))) continue;
      const message = `${meaning}, and would remove backups that are more than a day old; nothing was deleted`;
      throw new RelightError("USAGE", message, { hint: `Use ${advice}.` });
    }
    warnings.push(`warning: ${meaning} (m is minutes, not months); use ${advice}`);
  }
  return warnings;
}
