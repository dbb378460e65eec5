import type { Command } from "commander";
import type { AccountDirectory } from "../../archive/edit/read-account-directory.ts";
import { RelightError } from "../../errors.ts";
import type { ExtractOptions } from "../../extract/extract-archive.ts";
import type { ExtractedStream } from "../../extract/extract-streams.ts";
import { Flag } from "../../hints/flag.ts";
import type { ServerVersion } from "../../jetstream/server-version.ts";
import { exitCodeOf, resultErrors } from "../../results/exit-code-of.ts";
import { openOneBackup, salvageExitCode } from "../open-one-backup.ts";
import { flagOption } from "../options/flag-option.ts";
import { dryRunOption, jsonOption, progressOption } from "../options/shared-options.ts";
import type { Extracted } from "../output/edit-report.ts";
import { extractRenderer } from "../output/edit-report.ts";
import { otherRestores } from "../output/other-restores.ts";
import { printMessage } from "../output/print-text.ts";
import { salvageNotes } from "../output/salvage-lines.ts";
import type { CommandContext } from "../perform-command.ts";
import { performCommand } from "../perform-command.ts";
import type { DryRunFlags, ProgressFlags } from "../run-command.ts";

interface Flags extends ProgressFlags, DryRunFlags {
  readonly account?: string;
  readonly as?: string;
  readonly forServer?: ServerVersion;
  readonly liftMaxAge?: boolean;
  readonly salvage?: boolean;
}

export function registerArchiveExtract(parent: Command): void {
  const command = parent
    .command("extract <in> <store-dir>")
    .summary("extract a backup into a stopped server's store directory")
    .description(
      "Writes a stream or account backup into the store directory (store_dir) of a stopped, standalone nats-server.\n" +
        "The server loads the streams on startup. If a server is running, prefer `relight stream restore`, which also\n" +
        "verifies the restored stream. The archive and the store directory are checked first. Each stream is written\n" +
        "atomically, and existing streams are never replaced. Clustered servers are not supported, because they delete\n" +
        "streams that are missing from the cluster's metadata.",
    )
    .addOption(flagOption("account", "target account; in operator mode, its public key (default: $G)"))
    .addOption(flagOption("as"))
    .addOption(flagOption("forServer"))
    .addOption(
      flagOption(
        "liftMaxAge",
        "extract without max_age, so that the server does not remove old messages when it starts",
      ),
    )
    .addOption(flagOption("salvage"))
    .addOption(progressOption("disable the progress bar"))
    .addOption(jsonOption())
    .addOption(dryRunOption("verify the archive and show what would be done without changing anything"))
    .addHelpText(
      "after",
      "\nExamples:\n" +
        "  relight archive extract ./backups/orders /var/lib/nats\n" +
        "  relight archive extract ./orders /var/lib/nats --for-server 2.10 --dry-run\n" +
        "  relight archive extract ./stream_ORDERS.tgz ./scratch-store --account APP\n" +
        "  relight archive extract ./all /var/lib/nats --for-server 2.15\n" +
        otherRestores("archive extract") +
        "\nExit codes: 0 extracted, 1 failed, 3 some streams failed or --salvage skipped unreadable data, 13 the\narchive is damaged, 130 cancelled.\n",
    )
    .action((path: string, storeDirectory: string, flags: Flags) =>
      performCommand(command, {
        call: (context) => extract(context, { path, storeDirectory, flags }),
        exitCode: (extracted) =>
          "streams" in extracted
            ? exitCodeOf(resultErrors(extracted.streams), extracted.streams.length)
            : salvageExitCode(extracted),
        renderer: extractRenderer(flags.dryRun ?? false),
      }),
    );
}

interface Extraction {
  readonly path: string;
  readonly storeDirectory: string;
  readonly flags: Flags;
}

async function extract(context: CommandContext<ExtractedStream>, extraction: Extraction): Promise<Extracted> {
  const { path, flags } = extraction;
  const { readAccountDirectory } = await import("../../archive/edit/read-account-directory.ts");
  const account = await readAccountDirectory(path, { damaged: flags.salvage ?? false });
  if (account) return await extractAccountBackup(context, account, extraction);
  const { extractArchive } = await import("../../extract/extract-archive.ts");
  const { stored, salvage } = context.use(await openOneBackup(context, path, flags.salvage ?? false));
  const notes = salvage && salvageNotes(salvage);
  const report = await extractArchive(stored, { ...extractOptions(context, extraction), name: flags.as, notes });
  return { report, salvage };
}

function extractOptions(
  { signal, showProgress }: CommandContext<ExtractedStream>,
  { storeDirectory, flags: { account, forServer, liftMaxAge, dryRun } }: Extraction,
): Omit<ExtractOptions, "name" | "together"> {
  const progress = showProgress();
  return {
    storeDirectory,
    account,
    version: forServer,
    liftMaxAge,
    dryRun,
    signal,
    onEvent: ({ kind, stream, bytes, totalBytes }) =>
      progress.update({ label: stream, phase: kind, done: bytes, total: totalBytes }),
  };
}

/** Extracts every stream of an account's backup. */
async function extractAccountBackup(
  context: CommandContext<ExtractedStream>,
  { streams, failures, notes }: AccountDirectory,
  extraction: Extraction,
): Promise<Extracted> {
  const { path, flags } = extraction;
  if (flags.as !== undefined || flags.salvage) {
    const flag = flags.salvage ? Flag.salvage : Flag.as;
    throw new RelightError("USAGE", `${flag} requires a single stream, but ${path} contains several`, {
      hint: "Specify the directory of a single stream.",
    });
  }
  const { extractStreams } = await import("../../extract/extract-streams.ts");

  for (const note of notes) printMessage(`${note}\n`);

  const unreadable = failures.map(({ path: stream, error }): ExtractedStream => ({ stream, status: "failed", error }));
  for (const failure of unreadable) context.onEvent(failure);
  const results = await extractStreams(
    streams.map(({ stored }) => stored),
    { ...extractOptions(context, extraction), onResult: context.onEvent },
  );
  return { streams: [...unreadable, ...results] };
}
