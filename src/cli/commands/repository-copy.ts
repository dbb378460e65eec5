import type { Command } from "commander";
import type { CopiedSnapshot, CopyResult } from "../../maintenance/copy/copy-snapshots.ts";
import type { Repository } from "../../repository/repository.ts";
import { addressForms } from "../../repository/store/store-kinds.ts";
import { exitCodeOf, resultErrors } from "../../results/exit-code-of.ts";
import { copiedSnapshotJson } from "../../results/repository-json.ts";
import { countText, formatBytes } from "../../text/text.ts";
import { flagOption } from "../options/flag-option.ts";
import { snapshotName } from "../options/moments.ts";
import { openSites } from "../options/open-sites.ts";
import { passwordVariable, targetPasswordVariable } from "../options/read-password.ts";
import {
  addRepositoryOptions,
  examples,
  hasKey,
  openWhole,
  type RepositoryFlags,
} from "../options/repository-options.ts";
import { dryRunOption, jsonLinesOption, progressOption } from "../options/shared-options.ts";
import { siteNameOf } from "../options/site-choice.ts";
import { addTargetStoreOptions, targetStoreSettings } from "../options/store-options.ts";
import { printJson, printSummary, printText, warnOnce } from "../output/print-text.ts";
import type { Renderer } from "../output/renderer.ts";
import { performCommand } from "../perform-command.ts";
import type { DryRunFlags, ProgressFlags } from "../run-command.ts";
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
          "Copies all snapshots, or the specified ones, to another repository with its own keys. Every message is verified\n" +
            "during the copy. Data already in the destination is skipped, and an interrupted copy resumes where it stopped.",
        ),
    ),
  )
    .addOption(dryRunOption("show what would be copied without copying anything"))
    .addOption(progressOption())
    .addOption(jsonLinesOption())
    .addHelpText(
      "after",
      `${examples("copy -r /backups/nats --to s3://vault/nats", "copy latest --to /mnt/offsite --to-password-file offsite.txt")}` +
        "\nExit codes: 0 success, 1 all backups are damaged, 3 some backups are damaged, 10 repository not found,\n12 wrong password, 130 cancelled.\n",
    );
  command.action((snapshots: readonly string[], flags: Flags) => {
    const { dryRun = false } = flags;
    return performCommand(command, {
      call: async ({ signal, onEvent, showProgress }) => {
        const { copySite, otherNameText } = await import("../../maintenance/copy/copy-sites.ts");
        const { holdsText, otherSitesText } = await import("../../maintenance/copy/not-copied.ts");
        const { copyRecordedPolicy } = await import("../../maintenance/retention/recorded-policy.ts");
        const { whole, sites } = await openSites(flags);
        const target = await openTarget(flags, whole);
        const progress = showProgress();
        const copies = await Array.fromAsync(sites, (source) =>
          copySite(source, target, {
            snapshots: snapshots.length > 0 ? snapshots : undefined,
            tool,
            dryRun,
            signal,
            onBytes: ({ id, done, total }) => progress.update({ label: id, phase: "copying", done, total }),
            onResult: onEvent,
          }),
        );
        for (const [at, source] of sites.entries()) {
          if (!dryRun && copies[at]) await copyRecordedPolicy(source, copies[at].target);
          const text = otherNameText(source, copies[at]?.target ?? source);
          if (text) warnOnce(text);
          const holds = await holdsText(source, copies[at]?.results ?? []);
          if (holds) warnOnce(holds);
        }
        // Somebody who moves a repository deletes the source next.
        const others =
          snapshots.length === 0 && siteNameOf(flags) === undefined && (await otherSitesText(whole, sites));
        if (others) warnOnce(others);
        const there = copies.reduce((sum, copy) => sum + copy.there, 0);
        const leftOut = copies.reduce((sum, copy) => sum + copy.leftOut, 0);
        return { results: copies.flatMap(({ results }) => results), there, leftOut, address: target.store.address };
      },
      exitCode: ({ results }) =>
        exitCodeOf(resultErrors(results), results.length + results.filter(isPartlyCopied).length),
      renderer: copyRenderer(dryRun),
    });
  });
}

/** It counts as one failure and one success, so the command ends as incomplete. */
const isPartlyCopied = (result: CopiedSnapshot): boolean =>
  result.status === "failed" && result.partialId !== undefined;

function copyRenderer(dryRun: boolean): Renderer<CopyResult & { readonly address: string }, CopiedSnapshot> {
  return {
    eventText: (result) => {
      if (result.status === "failed") {
        printText(`FAILED  ${result.id}: ${result.error.message}\n`);
        return;
      }
      const what = `${countText(result.streams, "stream")}, ${formatBytes(result.bytes)}`;
      printText(`${dryRun ? "would copy" : "copied"}  ${result.id}: ${what}\n`);
    },
    eventJson: (result) => printJson({ type: "result", ...copiedSnapshotJson(result) }),
    text: ({ results, there, leftOut, address }) => {
      const copied = countText(results.length - resultErrors(results).length, "snapshot");
      printText(`${dryRun ? "Would copy" : "Copied"} ${copied} to ${address} (${there} already present)\n`);
      if (leftOut > 0) printText(`Skipped ${countText(leftOut, "snapshot")} with accepted damage\n`);
    },
    json: ({ results, there, leftOut }, exitCode) =>
      printSummary("copy", exitCode, {
        dry_run: dryRun,
        snapshots: results.map(copiedSnapshotJson),
        there,
        left_out: leftOut || undefined,
      }),
  };
}

interface TargetFlags {
  readonly to: string;
  readonly toPasswordFile?: string;
  readonly toPasswordCommand?: string;
  readonly toIdentity?: readonly string[];
  /** The destination is configured without a key, so the agent opens it with the RELIGHT_PASSWORD* variables. */
  readonly toUsesMainPassword?: boolean;
}

/** Adds the options that name a second repository and open it. */
function addTargetOptions(command: Command): Command {
  command.addOption(flagOption("toRepository", `destination repository: ${addressForms}`).makeOptionMandatory());
  return addTargetStoreOptions(command)
    .addOption(flagOption("toPasswordFile"))
    .addOption(flagOption("toPasswordCommand"))
    .addOption(flagOption("toIdentity"));
}

/** Throws what opening it throws: REPOSITORY_NOT_FOUND, WRONG_KEY, NOT_ENCRYPTED, REPOSITORY_CHANGED. */
function openTarget(flags: TargetFlags & RepositoryFlags, source: Repository): Promise<Repository> {
  const { to, toPasswordFile, toPasswordCommand, toIdentity, limitUpload, limitDownload } = flags;
  const own = {
    ...targetStoreSettings(flags),
    passwordFile: toPasswordFile,
    passwordCommand: toPasswordCommand,
  };
  return openWhole(
    { repository: to, ...own, identity: toIdentity, limitUpload, limitDownload },
    {
      isForBackups: true,
      // An unencrypted substitute asks for no password, so the source's key must count too.
      requiresEncryption: source.config.encryption !== "none" || hasKey(flags),
      source: {
        variable: flags.toUsesMainPassword ? passwordVariable : targetPasswordVariable,
        question: `Password for ${to}: `,
      },
    },
  );
}
