import { type Command, InvalidArgumentError } from "commander";
import type { AccountDirectory } from "../../archive/edit/read-account-directory.ts";
import { type ExitCode, RelightError } from "../../errors.ts";
import { parseServerVersion, type ServerVersion } from "../../jetstream/server-version.ts";
import type { ExtractOptions } from "../../restore/extract/extract-archive.ts";
import type { ExtractedStream } from "../../restore/extract/extract-streams.ts";
import { salvageJson } from "../../results/salvage-json.ts";
import { openOneBackup } from "../open-one-backup.ts";
import { salvageHelp } from "../options/edit-options.ts";
import { printExtracted, printExtractedSummary, renderExtracted } from "../output/edit-report.ts";
import { printMessage, printSummary, printText } from "../output/print-text.ts";
import type { ProgressLine } from "../output/progress-line.ts";
import { salvageNotes } from "../output/salvage-lines.ts";
import { type DryRunFlags, type ProgressFlags, runCommand, showProgress } from "../run-command.ts";

interface Flags extends ProgressFlags, DryRunFlags {
  readonly account?: string;
  readonly name?: string;
  readonly forServer?: ServerVersion;
  readonly liftMaxAge?: boolean;
  readonly salvage?: boolean;
}

export function registerArchiveExtract(parent: Command): void {
  const command = parent
    .command("extract <in> <store-dir>")
    .summary("put a stream into the store of a server that is stopped")
    .description(
      "Puts a stream, or every stream of an account's backup, into the store directory (store_dir) of a standalone nats-server that\n" +
        "is stopped. The server loads the stream when it starts. Use it only when no server runs: `relight stream restore` also\n" +
        "compares the restored stream with the archive. The archive is proven and the store checked before anything is changed; the\n" +
        "stream appears complete or not at all, and nothing is replaced. Stores of clustered servers are refused, as these delete\n" +
        "streams that their cluster does not know.",
    )
    .option("--account <name>", "account for the stream; in operator mode its public key (default: $G)")
    .option("--name <name>", "another name for the stream; a bucket's subjects are renamed too")
    .option("--for-server <version>", "use the store format of this nats-server, e.g. 2.10", parseVersion)
    .option("--lift-max-age", "extract without max_age, so that the server does not remove old messages when it starts")
    .option("--salvage", salvageHelp)
    .option("--no-progress", "no progress bar")
    .option("--json", "one JSON document on stdout")
    .option("--dry-run", "prove the archive and say what would happen; change nothing")
    .addHelpText(
      "after",
      "\nExamples:\n" +
        "  relight archive extract ./backups/orders /var/lib/nats\n" +
        "  relight archive extract ./orders /var/lib/nats --for-server 2.10 --dry-run\n" +
        "  relight archive extract ./stream_ORDERS.tgz ./scratch-store --account APP\n" +
        "  relight archive extract ./all /var/lib/nats --for-server 2.15\n" +
        "\nExit codes: 0 extracted, 1 failed or refused, 3 some streams failed, or a part could not be read with --salvage, 13 the\narchive is damaged, 130 cancelled.\n",
    )
    .action(async (path: string, storeDirectory: string, flags: Flags) => {
      const json = flags.json ?? false;
      await runCommand(command, {}, async ({ signal }) => {
        const { readAccountDirectory } = await import("../../archive/edit/read-account-directory.ts");
        const account = await readAccountDirectory(path, { damaged: flags.salvage ?? false });
        if (account) return extractAccountBackup(account, { path, storeDirectory, flags, signal });
        const { extractArchive } = await import("../../restore/extract/extract-archive.ts");
        await using opened = await openOneBackup(path, flags.salvage ?? false, signal);
        const { stored, salvage, exitCode } = opened;
        using progress = showProgress(flags);
        const report = await extractArchive(stored, {
          ...extractOptions(flags, storeDirectory, progress),
          signal,
          name: flags.name,
          notes: salvage && salvageNotes(salvage),
        });
        progress.clear();
        if (json) {
          printSummary("archive extract", exitCode, { ok: true, ...report, salvage: salvage && salvageJson(salvage) });
        } else printText(renderExtracted(report, salvage !== undefined));
        return exitCode;
      });
    });
}

function extractOptions(
  { account, forServer, liftMaxAge, dryRun }: Flags,
  storeDirectory: string,
  progress: ProgressLine,
): Omit<ExtractOptions, "name" | "together"> {
  return {
    storeDirectory,
    account,
    version: forServer,
    liftMaxAge,
    dryRun,
    onEvent: ({ kind, stream, bytes, totalBytes }) =>
      progress.update({ label: stream, phase: kind, done: bytes, total: totalBytes }),
  };
}

interface Extraction {
  readonly path: string;
  readonly storeDirectory: string;
  readonly flags: Flags;
  readonly signal: AbortSignal;
}

/** Extracts every stream of an account's backup. */
async function extractAccountBackup(
  { streams, failures, notes }: AccountDirectory,
  { path, storeDirectory, flags, signal }: Extraction,
): Promise<ExitCode> {
  if (flags.name !== undefined || flags.salvage) {
    const flag = flags.salvage ? "--salvage takes" : "--name is for";
    throw new RelightError("USAGE", `${flag} one stream, and ${path} holds the backups of several`, {
      hint: "Give the directory of one of them.",
    });
  }
  const { extractStreams } = await import("../../restore/extract/extract-streams.ts");
  const json = flags.json ?? false;
  for (const note of notes) printMessage(`${note}\n`);
  using progress = showProgress(flags);
  const unreadable = failures.map(({ path: stream, error }): ExtractedStream => ({ stream, status: "failed", error }));
  for (const failure of unreadable) printExtracted(failure, json);
  const results = await extractStreams(
    streams.map(({ stored }) => stored),
    {
      ...extractOptions(flags, storeDirectory, progress),
      signal,
      onResult: (result) => {
        progress.clear();
        printExtracted(result, json);
      },
    },
  );
  return printExtractedSummary([...unreadable, ...results], flags.dryRun ?? false, json);
}

/** "2.10" means 2.10.0: what that version understands, its later patches understand too. */
function parseVersion(text: string): ServerVersion {
  const version = parseServerVersion(/^v?\d+\.\d+$/.test(text) ? `${text}.0` : text);
  if (!version) throw new InvalidArgumentError("Give a version such as 2.10 or 2.10.26.");
  return version;
}
