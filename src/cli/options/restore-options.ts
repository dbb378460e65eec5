import type { Command } from "commander";
import { RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import type { IfExists, RestoreOptions } from "../../restore/plan/restore-plan.ts";
import { addCutOptions, type CutFlags, cutSpec, isEmpty } from "./edit-options.ts";
import { flagOption } from "./flag-option.ts";
import { jsonLinesOption, progressOption, yesOption } from "./shared-options.ts";

/** The flags that every restore has. */
export interface RestoreFlags extends CutFlags {
  readonly storage?: "file" | "memory";
  readonly replicas?: number;
  readonly cluster?: string;
  readonly tag?: readonly string[];
  readonly ifExists: IfExists;
  readonly append?: boolean;
  readonly safetyDir?: string;
  readonly liftMaxAge?: boolean;
  readonly liftInactiveThreshold?: boolean;
  readonly yes?: boolean;
  readonly parallel?: number;
  readonly first?: readonly string[];
  readonly progress: boolean;
  readonly json?: boolean;
  readonly dryRun?: boolean | undefined;
}

interface RestoredNames {
  /** What is restored: "the stream", "the streams". */
  readonly one: string;
  readonly all: string;
  /** Where safety backups go by default. */
  readonly safety?: string;
  /** The help of `--yes`. */
  readonly yes?: string;
}

/** Adds them. */
export function addRestoreOptions(command: Command, names: RestoredNames): Command {
  return addAppendOptions(addCutOptions(command), `with ${Flag.ifExists} merge: `)
    .addOption(flagOption("storage"))
    .addOption(flagOption("replicas"))
    .addOption(flagOption("cluster"))
    .addOption(flagOption("tag"))
    .addOption(flagOption("ifExists"))
    .addOption(
      flagOption(
        "safetyDir",
        `directory for safety backups of replaced streams (default: ${names.safety ?? "beside the backup"})`,
      ),
    )
    .addOption(yesOption(names.yes ?? "with --if-exists merge: do not ask"))
    .addOption(flagOption("liftMaxAge"))
    .addOption(flagOption("liftInactiveThreshold"))
    .addOption(flagOption("parallel"))
    .addOption(flagOption("first"))
    .addOption(progressOption())
    .addOption(jsonLinesOption());
}

/** Neither flag is the default: the plan chooses then. `when`: what their help begins with. */
export const addAppendOptions = (command: Command, when = ""): Command =>
  command
    .addOption(flagOption("append", `${when}publish the lost messages at the end of the stream, and delete nothing`))
    .addOption(
      flagOption("noAppend", `${when}delete the stream and build it again, also if that renumbers a work queue`),
    );

/** The flags as a restore takes them. Throws USAGE. */
export function restoreOptionsOf(flags: RestoreFlags): RestoreOptions {
  if (flags.append !== undefined && flags.ifExists !== "merge") {
    throw new RelightError("USAGE", `${Flag.append} and ${Flag.noAppend} say how to merge`, {
      hint: `Add ${Flag.ifExists} merge.`,
    });
  }
  const cut = cutSpec(flags);
  return {
    ifExists: flags.ifExists,
    append: flags.append,
    cut: isEmpty(cut) ? undefined : cut,
    storage: flags.storage,
    replicas: flags.replicas,
    cluster: flags.cluster,
    tags: flags.tag,
    liftMaxAge: flags.liftMaxAge,
    liftInactiveThreshold: flags.liftInactiveThreshold,
  };
}
