import type { Command } from "commander";
import { hintOf, isRelightError, RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import type { CopiedSnapshot, CopyResult } from "../../maintenance/copy/copy-snapshots.ts";
import { ifWritable } from "../../repository/reports/reports.ts";
import type { Repository } from "../../repository/repository.ts";
import { addressForms } from "../../repository/store/store-kinds.ts";
import { errorJson } from "../../results/error-json.ts";
import { exitCodeOf, resultErrors } from "../../results/exit-code-of.ts";
import { type CopiedSnapshotJson, copiedSnapshotJson } from "../../results/repository-json.ts";
import { sum } from "../../system/sum.ts";
import { countText, formatBytes } from "../../text/text.ts";
import type { Destination, TargetFlags } from "../options/copy-destinations.ts";
import { flagOption } from "../options/flag-option.ts";
import { snapshotName } from "../options/moments.ts";
import { type OpenSites, openSites } from "../options/open-sites.ts";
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
import { printJson, printNotice, printSummary, printText, warnOnce } from "../output/print-text.ts";
import type { Renderer } from "../output/renderer.ts";
import { type CommandContext, performCommand } from "../perform-command.ts";
import type { DryRunFlags, ProgressFlags } from "../run-command.ts";
import { tool } from "../version.ts";

type Flags = RepositoryFlags &
  Partial<TargetFlags> &
  ProgressFlags &
  DryRunFlags & { readonly destinations?: readonly Destination[] };

/** What happened at one destination. With `error`, it has only the results up to the failure. */
interface Outcome extends CopyResult {
  readonly name: string | undefined;
  readonly address: string;
  readonly error?: RelightError | undefined;
}

type CopyEvent = CopiedSnapshot & { readonly copy: string | undefined };

export function registerCopy(parent: Command): void {
  const command = addTargetOptions(
    addRepositoryOptions(
      parent
        .command("copy")
        .argument("[snapshots...]", "", (name, previous: readonly string[] | undefined) => [
          ...(previous ?? []),
          snapshotName(name),
        ])
        .summary("update the off-site copies, or copy snapshots to another repository")
        .description(
          "Copies all snapshots, or the specified ones, to another repository with its own keys. Every message is verified\n" +
            "during the copy. Data already in the destination is skipped, and an interrupted copy resumes where it stopped.\n" +
            "Without a destination, it updates the off-site copies in the configuration file with the backups that their\n" +
            "retention rules keep. Holds and drill reports are copied too. Nothing is deleted.",
        ),
    ),
  )
    .addOption(dryRunOption("show what would be copied without copying anything"))
    .addOption(progressOption())
    .addOption(jsonLinesOption())
    .addHelpText(
      "after",
      `${examples("copy", "copy -r /backups/nats --to s3://vault/nats", "copy latest --to /mnt/offsite --to-password-file offsite.txt")}` +
        "\nExit codes: 0 success, 1 all backups are damaged, 3 some backups are damaged or some copies failed,\n10 repository not found, 12 wrong password, 130 cancelled.\n",
    );
  command.action((snapshots: readonly string[], flags: Flags) =>
    performCommand<readonly Outcome[], CopyEvent>(command, {
      cachesDataKeys: true,
      call: async (context) => {
        const destinations = destinationsOf(flags);
        const { otherSitesText } = await import("../../maintenance/copy/not-copied.ts");
        const source = await openSites(flags);
        const outcomes = await Array.fromAsync(destinations, async (destination): Promise<Outcome> => {
          const { name } = destination;
          const results: CopiedSnapshot[] = [];
          const onResult = (result: CopiedSnapshot): void => {
            results.push(result);
            context.onEvent({ ...result, copy: name });
          };
          try {
            return { name, results, ...(await copyTo(context, source, destination, { flags, snapshots, onResult })) };
          } catch (error) {
            if (destinations.length === 1 || context.signal.aborted || !isRelightError(error)) throw error;
            return { name, results, address: destination.flags.to, there: 0, leftOut: 0, error };
          }
        });
        // Somebody who moves a repository deletes the source next.
        const isOfWhole = flags.to !== undefined && snapshots.length === 0 && siteNameOf(flags) === undefined;
        const others = isOfWhole && (await otherSitesText(source.whole, source.sites));
        if (others) warnOnce(others);
        return outcomes;
      },
      exitCode: (outcomes) => {
        const errors = outcomes.flatMap(({ error, results }) => error ?? resultErrors(results));
        const parts = outcomes.map(({ error, results }) =>
          error ? 1 : Math.max(1, results.length + results.filter(isPartlyCopied).length),
        );
        return exitCodeOf(errors, sum(parts));
      },
      renderer: copyRenderer(flags.dryRun ?? false),
    }),
  );
}

/** Throws USAGE if there is none. */
function destinationsOf({ to, destinations = [] }: Flags): readonly Destination[] {
  if (to) return [{ flags: { to }, policy: undefined }];
  if (destinations.length > 0) return destinations;
  throw new RelightError("USAGE", "no destination specified", {
    hint: `Pass ${Flag.toRepository} <location> or ${Flag.toCopy} <name>. Without them, only the \`copies\` of the configuration file's main repository are updated.`,
  });
}

interface CopyRequest {
  readonly flags: Flags;
  readonly snapshots: readonly string[];
  readonly onResult: (result: CopiedSnapshot) => void;
}

async function copyTo(
  { signal, clock, showProgress }: CommandContext<CopyEvent>,
  { whole, sites }: OpenSites,
  destination: Destination,
  { flags, snapshots, onResult }: CopyRequest,
): Promise<Pick<Outcome, "address" | "there" | "leftOut">> {
  const { reportManualUpdate, updateCopy } = await import("../../agent/update-copy.ts");
  const { otherNameText } = await import("../../maintenance/copy/copy-sites.ts");
  const { copyRecordedPolicy } = await import("../../maintenance/retention/recorded-policy.ts");
  const { name, isReported } = destination;
  const { dryRun = false } = flags;
  const target = await openTarget({ ...destination.flags, ...flags }, whole);
  const progress = showProgress();
  const isComplete = snapshots.length === 0;
  // The file's retention rules are those of its own site.
  const policy = isComplete && siteNameOf(flags) === flags.siteSigns?.name ? destination.policy : undefined;
  const updates = await Array.fromAsync(sites, async (source) => {
    const startedAt = clock.monotonic();
    const update = await updateCopy(source, target, {
      name,
      snapshots: isComplete ? undefined : snapshots,
      policy,
      tool,
      dryRun,
      signal,
      onBytes: ({ id, done, total }) => progress.update({ label: id, phase: "copying", done, total }),
      onResult,
    });
    progress.clear();
    if (!dryRun) await copyRecordedPolicy(source, update.target);
    const otherName = otherNameText(source, update.target);
    if (otherName) warnOnce(otherName);
    if (name === undefined || !isReported || !isComplete || dryRun || flags.asOf) return update;
    const copy = { name, place: destination.flags.to, durationMs: Math.round(clock.monotonic() - startedAt) };
    if (!(await ifWritable(reportManualUpdate(source, copy, update))))
      warnOnce(`cannot write to ${source.store.address}, so the status will not show this update`);
    await noteRemainingHolds(source, update.target, name);
    return update;
  });
  const there = sum(updates.map((update) => update.there));
  return { address: target.store.address, there, leftOut: sum(updates.map(({ leftOut }) => leftOut)) };
}

async function noteRemainingHolds(source: Repository, target: Repository, name: string): Promise<void> {
  const { holdsOnlyInCopy } = await import("../../maintenance/copy/copy-holds.ts");
  for (const id of await holdsOnlyInCopy(source, target)) {
    const hint = hintWith`To remove the hold, run: ${suggested`relight release ${id} --copy ${name}`}`;
    printNotice({ text: `snapshot ${id} is on hold only in copy ${name}`, hint });
  }
}

/** It counts as one failure and one success, so the command ends as incomplete. */
const isPartlyCopied = (result: CopiedSnapshot): boolean =>
  result.status === "failed" && result.partialId !== undefined;

function copyRenderer(dryRun: boolean): Renderer<readonly Outcome[], CopyEvent> {
  return {
    eventText: (result) => {
      if (result.status === "failed") {
        printText(`FAILED  ${result.id}: ${result.error.message}\n`);
        return;
      }
      const what = `${countText(result.streams, "stream")}, ${formatBytes(result.bytes)}`;
      printText(`${dryRun ? "would copy" : "copied"}  ${result.id}: ${what}\n`);
    },
    eventJson: (result) => printJson({ type: "result", ...resultJson(result, result.copy) }),
    text: (outcomes) => {
      for (const { name, address, results, there, leftOut } of outcomes.filter(({ error }) => !error)) {
        const copied = countText(results.length - resultErrors(results).length, "snapshot");
        const destination = name === undefined ? address : `copy ${name}`;
        printText(`${dryRun ? "Would copy" : "Copied"} ${copied} to ${destination} (${there} already present)\n`);
        if (leftOut > 0) printText(`Skipped ${countText(leftOut, "snapshot")} with accepted damage\n`);
      }
    },
    json: (outcomes, exitCode) => {
      const copies = outcomes.flatMap(({ name, address, there, error }) =>
        name === undefined ? [] : { name, repository: address, there, error: error && errorJson(error) },
      );
      printSummary("copy", exitCode, {
        dry_run: dryRun,
        snapshots: outcomes.flatMap(({ name, results }) => results.map((result) => resultJson(result, name))),
        there: sum(outcomes.map(({ there }) => there)),
        left_out: sum(outcomes.map(({ leftOut }) => leftOut)) || undefined,
        copies: copies.length > 0 ? copies : undefined,
      });
    },
    remarks: (outcomes) => {
      for (const { name, error } of outcomes) {
        if (error) printNotice({ text: `failed to update copy ${name}: ${error.message}`, hint: hintOf(error) });
      }
    },
  };
}

const resultJson = (result: CopiedSnapshot, copy: string | undefined): CopiedSnapshotJson => ({
  ...copiedSnapshotJson(result),
  copy,
});

/** Adds the options that name a second repository and open it. */
function addTargetOptions(command: Command): Command {
  command.addOption(flagOption("toRepository", `destination repository: ${addressForms}`));
  command.addOption(flagOption("toCopy").conflicts("to"));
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
