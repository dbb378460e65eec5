import type { Command } from "commander";
import { RelightError } from "../../errors.ts";
import { Flag, type FlagKey, flagDeclarations } from "../../hints/flag.ts";
import { type Choices, flagsOfRestores } from "../../restore/plan/choices.ts";
import type { IfExists } from "../../restore/plan/restore-plan.ts";
import { addChoiceOptions, choicesIn } from "./choice-options.ts";
import { addCutOptions, type CutFlags, cutSpec, isEmpty, refuseEmptyRange } from "./edit-options.ts";
import { addFlags } from "./flag-option.ts";
import { jsonLinesOption, yesOption } from "./shared-options.ts";

/** The flags of the commands that restore, as far as the commands read them. `flagsOfRestores` has the others. */
export interface RestoreFlags extends CutFlags {
  readonly ifExists: IfExists;
  /** Only a restore from a repository has these two, and `firstSeq`. */
  readonly tail?: boolean;
  readonly after?: bigint;
  readonly safetyDir?: string;
  readonly yes?: boolean;
  readonly parallel?: number;
  readonly first?: readonly string[];
  readonly progress: boolean;
  readonly json?: boolean;
  readonly dryRun?: boolean | undefined;
}

interface Helps {
  /** Where safety backups go by default. */
  readonly safety?: string;
  /** The help of `--yes`. */
  readonly yes?: string;
}

const inMerge = (key: FlagKey): string => `with ${Flag.ifExists} merge: ${flagDeclarations[key].help}`;

export function addRestoreOptions(
  command: Command,
  { safety = "next to the backup", yes = inMerge("yes") }: Helps = {},
): Command {
  addChoiceOptions(addFlags(addCutOptions(command), ["ifExists"]), flagsOfRestores, {
    append: inMerge("append"),
    noAppend: inMerge("noAppend"),
    keepOrder: inMerge("keepOrder"),
    safetyDir: `directory for unencrypted safety backups of replaced streams (default: ${safety})`,
  });
  return addFlags(command.addOption(yesOption(yes)), ["parallel", "first", "noProgress"]).addOption(jsonLinesOption());
}

/** Throws USAGE. */
export function choicesOf(flags: RestoreFlags): Choices {
  const { ifExists, dryRun, parallel, first, tail, after, firstSeq, ...others } = flags;
  const cut = cutSpec(others);
  const start = { tail, sequence: firstSeq, time: after };
  refuseEmptyRange({ ...cut.select, firstSequence: firstSeq, after });
  const choices = {
    ...choicesIn(flags, flagsOfRestores),
    ifExists,
    dryRun,
    parallel,
    first,
    cut: isEmpty(cut) ? undefined : cut,
    start: isEmpty(start) ? undefined : start,
  };
  if (choices.keepOrder && ifExists !== "merge") {
    throw new RelightError("USAGE", `${Flag.keepOrder} applies only to merges`, {
      hint: `Add ${Flag.ifExists} merge.`,
    });
  }
  if (choices.append === undefined || ifExists === "merge") return choices;
  throw new RelightError("USAGE", `${Flag.append} and ${Flag.noAppend} apply only to merges`, {
    hint: `Add ${Flag.ifExists} merge.`,
  });
}
