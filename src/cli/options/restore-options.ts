import { type Command, Option } from "commander";
import { RelightError } from "../../errors.ts";
import type { IfExists, RestoreOptions } from "../../restore/plan/restore-plan.ts";
import { addCutOptions, type CutFlags, cutSpec, isEmpty } from "./edit-options.ts";
import { jsonLinesOption, progressOption, yesOption } from "./shared-options.ts";
import { collect, parsePositive } from "./values.ts";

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
  return addAppendOptions(addCutOptions(command), "with --if-exists merge: ")
    .addOption(new Option("--storage <kind>", "keep messages in file or memory").choices(["file", "memory"]))
    .option("--replicas <n>", "number of replicas", parsePositive)
    .option("--cluster <name>", `place ${names.all} in this cluster`)
    .option("--tag <tag>", `place ${names.all} on servers with this tag; may be repeated`, collect)
    .addOption(
      new Option(
        "--if-exists <mode>",
        `when ${names.one} exists: fail, skip it, merge what it has lost into it, replace it after a safety backup, or restore under another name`,
      )
        .choices(["fail", "skip", "merge", "replace", "side-by-side"] satisfies readonly IfExists[])
        .default("fail"),
    )
    .option(
      "--safety-dir <dir>",
      `directory for safety backups of replaced streams (default: ${names.safety ?? "beside the backup"})`,
    )
    .addOption(yesOption(names.yes ?? "with --if-exists merge: do not ask"))
    .option("--lift-max-age", "restore without max_age, so that the server does not remove old messages")
    .option(
      "--lift-inactive-threshold",
      "restore durable consumers without inactive_threshold, so that the server does not remove them",
    )
    .option("--parallel <n>", "streams to restore at once (default: 8 small or 2 large ones)", parsePositive)
    .option("--first <pattern>", "bring these streams back before the others; may be repeated", collect)
    .addOption(progressOption())
    .addOption(jsonLinesOption());
}

/** Neither flag is the default: the plan chooses then. `when`: what their help begins with. */
export const addAppendOptions = (command: Command, when = ""): Command =>
  command
    .option("--append", `${when}publish the lost messages at the end of the stream, and delete nothing`)
    .option("--no-append", `${when}delete the stream and build it again, also if that renumbers a work queue`);

/** The flags as a restore takes them. Throws USAGE. */
export function restoreOptionsOf(flags: RestoreFlags): RestoreOptions {
  if (flags.append !== undefined && flags.ifExists !== "merge") {
    throw new RelightError("USAGE", "--append and --no-append say how to merge", { hint: "Add --if-exists merge." });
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
