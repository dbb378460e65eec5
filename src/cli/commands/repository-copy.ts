import type { Command } from "commander";
import type { Repository } from "../../repository/repository.ts";
import { addressForms } from "../../repository/store/store-kinds.ts";
import { exitCodeOf } from "../../results/exit-code-of.ts";
import { copiedSnapshotJson } from "../../results/repository-json.ts";
import { countText, formatBytes } from "../../text/text.ts";
import { snapshotName } from "../options/moments.ts";
import { addRepositoryOptions, examples, openRepository, type RepositoryFlags } from "../options/repository-options.ts";
import { addTargetStoreOptions, targetStoreSettings } from "../options/store-options.ts";
import { collect } from "../options/values.ts";
import { printJson, printSummary, printText } from "../output/print-text.ts";
import { type DryRunFlags, type ProgressFlags, runCommand, showProgress } from "../run-command.ts";
import { tool } from "../version.ts";

type Flags = RepositoryFlags & TargetFlags & ProgressFlags & DryRunFlags;

export function registerCopy(parent: Command): void {
  const command = addTargetOptions(
    addRepositoryOptions(
      parent
        .command("copy")
        .argument("[snapshots...]", "", (name, previous: readonly string[] | undefined) => [
          ...(previous ?? []),
          snapshotName(name),
        ])
        .summary("copy snapshots to another repository")
        .description(
          "Copies all snapshots, or the named ones, to another repository, which has its own keys. Every message is verified\n" +
            "during the copy. Data that the target already has is skipped, and an interrupted copy resumes.",
        ),
    ),
  )
    .option("--dry-run", "say what would be copied; change nothing")
    .option("--no-progress", "log lines instead of a progress bar")
    .option("--json", "JSON lines on stdout, the last one a summary")
    .addHelpText(
      "after",
      `${examples("copy -r /backups/nats --to s3://vault/nats", "copy latest --to /mnt/offsite --to-password-file offsite.txt")}` +
        "\nExit codes: 0 all copied, 3 some are damaged, 1 all are damaged, 12 wrong password, 10 no repository, 130 cancelled.\n",
    );
  command.action(async (snapshots: readonly string[], flags: Flags) => {
    await runCommand(command, {}, async ({ signal }) => {
      const { copySnapshots } = await import("../../maintenance/copy/copy-snapshots.ts");
      const { dryRun = false, json = false } = flags;
      const [source, target] = [await openRepository(flags), await openTarget(flags)];
      using progress = showProgress(flags);
      const { results, there } = await copySnapshots(source, target, {
        snapshots: snapshots.length > 0 ? snapshots : undefined,
        tool,
        dryRun,
        signal,
        onBytes: ({ id, done, total }) => progress.update({ label: id, phase: "copying", done, total }),
        onResult: (result) => {
          progress.clear();
          if (json) printJson({ type: "result", ...copiedSnapshotJson(result) });
          else if (result.status === "failed") printText(`FAILED  ${result.id}: ${result.error.message}\n`);
          else {
            const what = `${countText(result.streams, "stream")}, ${formatBytes(result.bytes)}`;
            printText(`${dryRun ? "would copy" : "copied"}  ${result.id}: ${what}\n`);
          }
        },
      });
      const errors = results.flatMap((result) => (result.status === "failed" ? [result.error] : []));
      const exitCode = exitCodeOf(errors, results.length);
      if (json) {
        const documents = results.map(copiedSnapshotJson);
        printSummary("copy", exitCode, { dry_run: dryRun, snapshots: documents, there });
        return exitCode;
      }
      const copied = countText(results.length - errors.length, "snapshot");
      printText(`${copied} ${dryRun ? "to copy" : "copied"} to ${target.store.address}, ${there} there already\n`);
      return exitCode;
    });
  });
}

interface TargetFlags {
  readonly to: string;
  readonly toPasswordFile?: string;
  readonly toPasswordCommand?: string;
  readonly toIdentity?: readonly string[];
}

/** Adds the options that name a second repository and open it. */
function addTargetOptions(command: Command): Command {
  command.requiredOption("--to <place>", `the other repository: ${addressForms}`);
  return addTargetStoreOptions(command)
    .option("--to-password-file <file>", "file with its password (default: $RELIGHT_TO_PASSWORD)")
    .option("--to-password-command <command>", "shell command that prints its password")
    .option("--to-identity <file>", "file with a secret age key for it; may be repeated", collect);
}

/** Throws what opening it throws: REPOSITORY_NOT_FOUND, WRONG_KEY. */
function openTarget(flags: TargetFlags & RepositoryFlags): Promise<Repository> {
  const { to, toPasswordFile, toPasswordCommand, toIdentity, limitUpload, limitDownload } = flags;
  const own = {
    ...targetStoreSettings(flags),
    passwordFile: toPasswordFile,
    passwordCommand: toPasswordCommand,
  };
  return openRepository(
    { repository: to, ...own, identity: toIdentity, limitUpload, limitDownload },
    { source: { variable: "RELIGHT_TO_PASSWORD", question: `Password of ${to}: ` } },
  );
}
