import type { Command } from "commander";
import type { ConvertedStream } from "../../archive/edit/convert-account.ts";
import type { EditOptions } from "../../archive/edit/edit-archive.ts";
import type { AccountDirectory } from "../../archive/edit/read-account-directory.ts";
import type { StoredStream } from "../../archive/read-backup.ts";
import { ExitCode, RelightError } from "../../errors.ts";
import type { SalvageReport } from "../../formats/salvage/salvage-report.ts";
import { Flag } from "../../hints/flag.ts";
import { parseServerVersion, type ServerVersion } from "../../jetstream/server-version.ts";
import { exitCodeOf, resultErrors } from "../../results/exit-code-of.ts";
import { isIncomplete } from "../../results/salvage-json.ts";
import { openOneBackup, salvageExitCode } from "../open-one-backup.ts";
import { addCutOptions, type CutFlags, cutSpec, refuseEmptyRange } from "../options/edit-options.ts";
import { flagOption } from "../options/flag-option.ts";
import { dryRunOption, jsonOption, progressOption } from "../options/shared-options.ts";
import type { Converted } from "../output/edit-report.ts";
import { convertRenderer, readingProgress } from "../output/edit-report.ts";
import { printMessage } from "../output/print-text.ts";
import { salvageNotes } from "../output/salvage-lines.ts";
import type { CommandContext } from "../perform-command.ts";
import { performCommand } from "../perform-command.ts";
import type { DryRunFlags, ProgressFlags } from "../run-command.ts";
import { tool } from "../version.ts";

interface Flags extends CutFlags, ProgressFlags, DryRunFlags {
  readonly to?: "v1" | "v2" | "tgz" | "dir-for-server";
  readonly as?: string;
  readonly storage?: "file" | "memory";
  readonly consumers: boolean;
  readonly salvage?: boolean;
  readonly force?: boolean;
}

export function registerArchiveConvert(parent: Command): void {
  const command = parent
    .command("convert <in> <out> [version]")
    .summary("convert a backup to another format, server version or name")
    .description(
      "Converts a stream backup to a v1 archive (servers up to 2.15), a v2 archive (2.15 or newer), the older CLI's\n" +
        "stream_<name>.tgz, or the format for a specific server version. Sequence numbers, timestamps and headers are preserved.\n" +
        "For an account backup, it converts all streams and continues if one fails.",
    )
    .addOption(flagOption("toFormat"))
    .addOption(flagOption("as"));
  addCutOptions(command)
    .addOption(flagOption("firstSeq"))
    .addOption(flagOption("subjectMap"))
    .addOption(flagOption("noConsumers"))
    .addOption(flagOption("storage"))
    .addOption(flagOption("salvage"))
    .addOption(dryRunOption("show what would be converted without writing anything"))
    .addOption(flagOption("force"))
    .addOption(progressOption("disable the progress bar"))
    .addOption(jsonOption())
    .addHelpText(
      "after",
      "\nExamples:\n" +
        "  relight archive convert ./orders ./orders-v1 --to v1\n" +
        "  relight archive convert ./orders ./for-old --to dir-for-server 2.10\n" +
        "  relight archive convert ./orders ./test --to v1 --as ORDERS_TEST\n" +
        "  relight archive convert ./damaged ./readable --salvage\n" +
        "  relight archive convert ./all ./new --to dir-for-server 2.12 --dry-run\n" +
        "\nExit codes: 0 converted, 1 failed, 3 some streams failed, or --salvage skipped unreadable data, 13 the backup is damaged.\n",
    )
    .action((input: string, target: string, version: string | undefined, flags: Flags) =>
      performCommand(command, {
        validate: () => validate(flags, version),
        call: (context) => convert(context, { input, target, version, flags }),
        exitCode: convertExitCode,
        renderer: convertRenderer(flags.dryRun ?? false),
      }),
    );
}

function validate(flags: Flags, version: string | undefined): void {
  targetFormat(flags, version);
  refuseEmptyRange(cutSpec(flags).select ?? {});
}

interface Conversion {
  readonly input: string;
  readonly target: string;
  readonly version: string | undefined;
  readonly flags: Flags;
}

async function convert(context: CommandContext<ConvertedStream>, conversion: Conversion): Promise<Converted> {
  const { input, target, flags } = conversion;
  // The worker starts while the rest is loaded.
  const { prepareEdit } = await import("../../archive/edit/edit-in-worker.ts");
  prepareEdit();
  const { editArchive } = await import("../../archive/edit/edit-archive.ts");
  const { editToTgz } = await import("../../archive/edit/edit-to-tgz.ts");
  const { readAccountDirectory } = await import("../../archive/edit/read-account-directory.ts");
  const account = await readAccountDirectory(input, { damaged: flags.salvage ?? false });
  if (account) return await convertAccountBackup(context, account, conversion);
  const { stored, salvage } = context.use(await openOneBackup(context, input, flags.salvage ?? false));
  const options = editOptions(context, stored, salvage, conversion);
  const result = flags.dryRun
    ? await editArchive(stored, options)
    : await (flags.to === "tgz" ? editToTgz : editArchive)(stored, { ...options, target });
  return { result, source: stored.stream, salvage };
}

function convertExitCode(converted: Converted): ExitCode {
  if (!("streams" in converted)) return salvageExitCode(converted);
  const { streams } = converted;
  const isSalvaged = streams.some((one) => one.status === "converted" && one.salvage && isIncomplete(one.salvage));
  return exitCodeOf(resultErrors(streams), streams.length) || (isSalvaged ? ExitCode.incomplete : ExitCode.ok);
}

/** The options for one stream. */
function editOptions(
  { signal, showProgress }: CommandContext<ConvertedStream>,
  stored: StoredStream,
  salvage: SalvageReport | undefined,
  { version, flags }: Conversion,
): Omit<EditOptions, "target"> {
  const { format, serverVersion } = targetFormat(flags, version);
  const { as: rename, storage, force } = flags;
  return {
    spec: { ...cutSpec(flags), consumers: flags.consumers },
    tool,
    signal,
    format: format ?? (serverVersion && formatFor(serverVersion, storage ?? stored.config?.storage)),
    serverVersion,
    rename,
    storage,
    force,
    notes: salvage && salvageNotes(salvage),
    onRead: readingProgress(showProgress(), stored),
  };
}

/** Converts every stream of an account's backup. */
async function convertAccountBackup(
  context: CommandContext<ConvertedStream>,
  account: AccountDirectory,
  conversion: Conversion,
): Promise<Converted> {
  const { input, target, flags } = conversion;
  if (flags.as !== undefined) {
    throw new RelightError("USAGE", `${Flag.as} requires a single stream, but ${input} contains several`, {
      hint: "Specify the directory of a single stream.",
    });
  }
  const { convertAccount } = await import("../../archive/edit/convert-account.ts");

  for (const note of account.notes) printMessage(`${note}\n`);
  const streams = await convertAccount(account, {
    target,
    tgz: flags.to === "tgz",
    dryRun: flags.dryRun ?? false,
    salvage: flags.salvage ?? false,
    edit: (stored, salvage) => editOptions(context, stored, salvage, conversion),
    force: flags.force,
    signal: context.signal,
    onResult: context.onEvent,
  });
  return { streams, notes: account.notes };
}

interface TargetFormat {
  readonly format?: "v1" | "v2" | undefined;
  readonly serverVersion?: ServerVersion;
}

function targetFormat({ to }: Flags, version: string | undefined): TargetFormat {
  if (to === "dir-for-server") {
    const serverVersion =
      version === undefined ? undefined : parseServerVersion(/^v?\d+\.\d+$/.test(version) ? `${version}.0` : version);
    if (!serverVersion) {
      throw new RelightError(
        "USAGE",
        `${Flag.toFormat} dir-for-server requires a server version, e.g. ${Flag.toFormat} dir-for-server 2.14.6`,
      );
    }
    return { serverVersion };
  }
  if (version !== undefined) {
    throw new RelightError(
      "USAGE",
      `unexpected argument "${version}": only ${Flag.toFormat} dir-for-server takes a version`,
    );
  }
  if (to === "tgz") return { format: "v1" };
  return { format: to };
}

/** Every server takes v1, and restores it many times faster. Only a stream in memory needs v2. */
function formatFor({ minor, major }: ServerVersion, storage: string | undefined): "v1" | "v2" {
  return storage === "memory" && (major > 2 || minor >= 15) ? "v2" : "v1";
}
