import type { Command } from "commander";
import { RelightError } from "../../errors.ts";
import type { EditSpec } from "../../formats/edit/run-edit.ts";
import type { SubjectRule } from "../../formats/subjects/subject-map.ts";
import { Flag } from "../../hints/flag.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { openOneBackup, salvageExitCode } from "../open-one-backup.ts";
import { addSelectOptions, refuseEmptyRange, type SelectFlags, selectionFromFlags } from "../options/edit-options.ts";
import { flagOption } from "../options/flag-option.ts";
import { dryRunOption, jsonOption, progressOption } from "../options/shared-options.ts";
import type { EditedBackup } from "../output/edit-report.ts";
import { editRenderer, readingProgress } from "../output/edit-report.ts";
import { salvageNotes } from "../output/salvage-lines.ts";
import type { CommandContext } from "../perform-command.ts";
import { performCommand } from "../perform-command.ts";
import type { DryRunFlags, ProgressFlags } from "../run-command.ts";
import { tool } from "../version.ts";

interface Flags extends SelectFlags, ProgressFlags, DryRunFlags {
  readonly lastPerSubject?: number;
  readonly kvCompact?: boolean;
  readonly renumber?: boolean;
  readonly obfuscate?: boolean;
  readonly obfuscationKey?: string;
  readonly subjectMap?: readonly SubjectRule[];
  readonly consumers: boolean;
  readonly salvage?: boolean;
  readonly force?: boolean;
}

export function registerArchiveEdit(parent: Command): void {
  const command = parent
    .command("edit <in> [out]")
    .summary("create a filtered copy of a backup")
    .description(
      "Copies the messages that match all filters to a new backup, and adjusts the consumers to match. The source backup is\n" +
        "not modified. The new backup is verified after it is written.",
    );
  addSelectOptions(command)
    .addOption(flagOption("lastPerSubject"))
    .addOption(flagOption("kvCompact"))
    .addOption(flagOption("renumber"))
    .addOption(flagOption("subjectMap"))
    .addOption(flagOption("noConsumers"))
    .addOption(flagOption("obfuscate"))
    .addOption(flagOption("obfuscationKey"))
    .addOption(flagOption("salvage"))
    .addOption(dryRunOption("show what would be kept without writing anything"))
    .addOption(flagOption("force"))
    .addOption(progressOption("disable the progress bar"))
    .addOption(jsonOption())
    .addHelpText(
      "after",
      "\nExamples:\n" +
        "  relight archive edit ./orders ./eu --subject 'orders.eu.>' --after 24h\n" +
        "  relight archive edit ./KV_users ./small --kv-compact --dry-run\n" +
        "  relight archive edit ./orders ./for-support --obfuscate\n" +
        "  relight archive edit ./damaged ./readable --salvage --after 24h\n" +
        "\nExit codes: 0 edited, 1 failed, 3 --salvage skipped unreadable data, 13 the backup is damaged.\n",
    )
    .action((input: string, target: string | undefined, flags: Flags) =>
      performCommand<EditedBackup>(command, {
        validate: () => validate(target, flags),
        call: (context) => edit(context, input, target, flags),
        exitCode: salvageExitCode,
        renderer: editRenderer("archive edit"),
      }),
    );
}

async function edit(
  context: CommandContext,
  input: string,
  target: string | undefined,
  flags: Flags,
): Promise<EditedBackup> {
  // The worker starts while the rest is loaded.
  const { prepareEdit } = await import("../../archive/edit/edit-in-worker.ts");
  prepareEdit();
  const { editArchive } = await import("../../archive/edit/edit-archive.ts");
  const { stored, salvage } = context.use(await openOneBackup(context, input, flags.salvage ?? false));
  if (flags.kvCompact && !isBucket(stored.config ?? {})) {
    throw new RelightError("USAGE", `${Flag.kvCompact} requires a KV bucket, but ${input} is not a KV bucket backup`);
  }
  const result = await editArchive(stored, {
    spec: specOf(flags),
    tool,
    signal: context.signal,
    target: flags.dryRun ? undefined : target,
    force: flags.force,
    obfuscate: flags.obfuscate ? { keyFile: flags.obfuscationKey } : undefined,
    notes: salvage && salvageNotes(salvage),
    onRead: readingProgress(context.showProgress(), stored),
  });
  return { result, source: stored.stream, salvage };
}

function newestPerSubject({ kvCompact, lastPerSubject }: Flags): EditSpec["newest"] {
  if (kvCompact) return { count: 1, dropRemovedKeys: true };
  return lastPerSubject === undefined ? undefined : { count: lastPerSubject };
}

function specOf(flags: Flags): EditSpec {
  return {
    select: selectionFromFlags(flags),
    newest: newestPerSubject(flags),
    renumber: flags.renumber,
    subjectRules: flags.subjectMap,
    consumers: flags.consumers,
  };
}

function validate(target: string | undefined, flags: Flags): void {
  refuseEmptyRange(selectionFromFlags(flags) ?? {});
  if (target === undefined && !flags.dryRun) {
    throw new RelightError("USAGE", `specify a target directory, or pass ${Flag.dryRun}`);
  }
  if (flags.kvCompact && flags.lastPerSubject !== undefined) {
    throw new RelightError("USAGE", `${Flag.kvCompact} and ${Flag.lastPerSubject} cannot be used together`);
  }
  if (flags.obfuscationKey !== undefined && !flags.obfuscate) {
    throw new RelightError("USAGE", `${Flag.obfuscationKey} needs ${Flag.obfuscate}`);
  }
}

function isBucket({ name, subjects }: Partial<StreamConfig>): boolean | undefined {
  return name?.startsWith("KV_") && subjects?.length === 1 && subjects[0] === `$KV.${name.slice(3)}.>`;
}
