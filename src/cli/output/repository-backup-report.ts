import type { StreamInRun } from "../../backup/repository/account-backup.ts";
import type { RepositoryBackup } from "../../backup/repository/backup-to-repository.ts";
import type { BackupPlan } from "../../backup/repository/plan-backup.ts";
import { repackWarnings } from "../../backup/repository/repack-warnings.ts";
import { Flag } from "../../hints/flag.ts";
import { hintWith } from "../../hints/hint.ts";
import { loadFailureHint } from "../../hints/load-failure-hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import { splitIdentity } from "../../jetstream/accounts/site.ts";
import { newBacklogs } from "../../repository/losses/expired-backlogs.ts";
import { lossRemedy } from "../../repository/losses/loss-remedy.ts";
import { newWarnings } from "../../repository/losses/open-findings.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { needsUndo } from "../../repository/snapshots/snapshot.ts";
import { backlogsJson, findingsJson, runResultJson, unreleasedLossJson } from "../../results/repository-json.ts";
import { countText, formatBytes, groupDigits } from "../../text/text.ts";
import { formatSeconds } from "../../time/duration.ts";
import { ofShard } from "./late-shards.ts";
import { printBacklogs, printUndoCommands, printUnexpected, printUnreleasedLosses, printWarnings } from "./losses.ts";
import { printJson, printSummary, printText, printWarning } from "./print-text.ts";
import type { Renderer } from "./renderer.ts";
import { remarkLines } from "./restore-remarks.ts";
import { shownNames } from "./shown-names.ts";
import { printSiteNotices, questionsJson, type SiteNotices } from "./site-notices.ts";
import { suggest } from "./suggest.ts";

/** How the accounts of a backup appear in its report. */
export interface ShownAccounts {
  readonly isSite: boolean;
  readonly nameOf: (stream: Pick<StreamInRun, "account" | "stream">) => string;
}

interface ShownSite {
  readonly site: string;
  readonly notices: SiteNotices;
}

export interface ShownBackup extends ShownSite {
  readonly backup: RepositoryBackup;
  readonly accounts: ShownAccounts;
  readonly seconds: number;
  /** The user has asked for a repack. */
  readonly isRepack?: boolean | undefined;
}

export interface NamedResult {
  readonly result: StreamInRun;
  readonly name: string;
}

const maxKept = 10;

export const backupRenderer: Renderer<ShownBackup, NamedResult> = {
  eventText: ({ result, name }) => {
    if (result.status === "failed") {
      printText(`FAILED  ${name}: ${result.error.message}\n`);
      // No retry helps here, so the operator needs the remedy.
      if (result.error.code === "SNAPSHOT_UNSUPPORTED") printText(`          hint: ${result.error.hint}\n`);
    } else if (result.how !== "unchanged") {
      const word = result.unexpected.some(({ code }) => code === "incomplete") ? "PARTIAL" : "ok     ";
      printText(`${word} ${name}: ${countText(result.entry.messages, "message")}\n`);
    }
  },
  eventJson: ({ result }) => printJson({ type: "result", ...runResultJson(result) }),
  text: printBackup,
  json: ({ backup, site, notices }, exitCode) => {
    const { snapshot, results, blocked, postponed, losses, repack } = backup;
    printBackupWarnings(backup);
    printSummary("backup", exitCode, {
      snapshot: snapshot.id,
      site,
      new_site: notices.news !== undefined,
      ...questionsJson(notices.questions),
      added_bytes: snapshot.addedBytes,
      streams: results.map(runResultJson),
      unexpected: snapshot.unexpected,
      blocked: blocked.map(keyOf),
      postponed: postponed.map(keyOf),
      expected_deletions: backup.expectedDeletions.map(keyOf),
      repack: { ...repack, kept: repack.kept.map(keyOf) },
      account_names: shownNames().byKey,
      unreleased_losses: losses.map(unreleasedLossJson),
      ...backlogsJson(newBacklogs(snapshot)),
      ...findingsJson(newWarnings(snapshot)),
    });
  },
  remarks: ({ notices }) => printSiteNotices(notices),
};

async function printBackup({ backup, accounts, seconds, isRepack }: ShownBackup): Promise<void> {
  const { isSite, nameOf } = accounts;
  const { snapshot, results, failedAccounts, losses, postponed, blocked } = backup;
  const { id, addedBytes, unexpected } = snapshot;
  const note = (streams: readonly Parameters<typeof nameOf>[0][], text: string): void => {
    const notes = streams.map((stream) => ({ stream: nameOf(stream), text }));
    for (const line of remarkLines("NOTE    ", notes)) printText(`${line}\n`);
  };
  printLoadFailureHint(results);
  printFailedAccounts(failedAccounts, isSite);
  printBackupWarnings(backup);
  printUnexpected(
    unexpected.filter(({ code }) => code !== "failed"),
    nameOf,
  );
  note(postponed, "skipped because a restore is in progress. The last backup was kept");
  note(blocked, "clients are blocked by an unfinished restore");
  const lost = [...unexpected.filter(needsUndo), ...blocked];
  const found = new Set(lost.map(keyOf));
  const unreachable = new Map(snapshot.streams.map((entry) => [keyOf(entry), entry.unreachable]));
  printUndoCommands(
    lost.map((stream) => ({ ...stream, unreachable: unreachable.get(keyOf(stream)) })),
    backup.goneAccounts,
  );
  note(backup.deletedCopies, "restored copy was deleted (not counted as data loss)");
  note(backup.expectedDeletions, "deleted as expected (expect_deletions), so the backups will expire");
  printUnreleasedLosses(losses.filter((one) => !found.has(keyOf(one))));
  printBacklogs(newBacklogs(snapshot));
  printWarnings(newWarnings(snapshot));
  const stored = results.filter((one) => one.status === "stored");
  const unchanged = stored.filter(({ how }) => how === "unchanged").length;
  const where = isSite
    ? ` in ${countText(new Set(stored.map((one) => splitIdentity(one.account).account)).size, "account")}`
    : "";
  const covered = countText(stored.length, "stream") + where + (unchanged > 0 ? `, ${unchanged} unchanged` : "");
  printText(
    `Snapshot ${id}: ${ofShard(snapshot.shard)}${covered}, ${formatBytes(addedBytes)} added in ${formatSeconds(seconds)}\n`,
  );
  printRepack(backup, isRepack);
}

function printRepack({ repack: { packs, bytes, left, kept } }: RepositoryBackup, isAsked = false): void {
  if (packs > 0)
    printText(
      `Repacked ${countText(packs, "pack")} to drop deleted or replaced messages (${formatBytes(bytes)} rewritten)\n`,
    );
  if (!isAsked) return;
  if (packs + left.length === 0) printText("Nothing to repack: no pack contains both live and deleted messages\n");
  if (kept.length > 0) {
    const commands = kept.slice(0, maxKept).map((one) => suggest(hintWith`  ${lossRemedy([one]).inspect}\n`));
    const more =
      kept.length > maxKept
        ? `  and ${countText(kept.length - maxKept, "more stream")} (use ${Flag.json} for the full list)\n`
        : "";
    printText(
      `Earlier backups of these streams are retained and may contain deleted messages. To preview releasing them:\n${commands.join("")}${more}`,
    );
  }
  const stats = suggested`relight stats`;
  printText(
    suggest(
      hintWith`Deleted messages remain in older snapshots until you run forget and prune. To count them:\n  ${stats}\n`,
    ),
  );
}

function printBackupWarnings({ clockWarning, archiveWarning, repack }: RepositoryBackup): void {
  if (clockWarning !== undefined) printWarning(`${clockWarning}\n`);
  if (archiveWarning !== undefined) printWarning(`${suggest(archiveWarning)}\n`);
  for (const warning of repackWarnings(repack)) printWarning(`${warning}\n`);
}

function printLoadFailureHint(results: readonly (StreamInRun | BackupPlan["results"][number])[]): void {
  const errors = results.flatMap((result) => (result.status === "failed" ? result.error : []));
  const locations = errors.filter(({ code }) => code === "STREAM_NOT_LOADED").map(({ context }) => context);
  if (locations.length > 0) printText(`        ${suggest(loadFailureHint(locations))}\n`);
}

/** `withHints`: each hint is printed once, after all failures. */
function printFailedAccounts(failed: BackupPlan["failedAccounts"], withHints: boolean): void {
  for (const { account, error } of failed) printText(`FAILED  ${account}: ${error.message}\n`);
  for (const hint of new Set(withHints ? failed.map(({ error }) => error.hint) : [])) {
    if (hint) printText(`        ${suggest(hint)}\n`);
  }
}

export interface ShownPlan extends ShownSite {
  readonly plan: BackupPlan;
  readonly accounts: ShownAccounts;
}

export const backupPlanRenderer: Renderer<ShownPlan> = {
  text: printBackupPlan,
  json: ({ plan: { results, unexpected, failedAccounts }, site, notices }, exitCode) => {
    const failed = failedAccounts.map(({ account, error }) => {
      return { account, stream: "*", code: "failed", text: error.message } as const;
    });
    for (const one of results) printJson({ type: "result", ...runResultJson(one) });
    printSummary("backup", exitCode, {
      dry_run: true,
      site,
      new_site: notices.news !== undefined,
      ...questionsJson(notices.questions),
      streams: results.map(runResultJson),
      unexpected: [...failed, ...unexpected],
      account_names: shownNames().byKey,
    });
  },
  remarks: ({ notices }) => printSiteNotices(notices),
};

async function printBackupPlan({ plan, accounts: { isSite, nameOf } }: ShownPlan): Promise<void> {
  const { results, unexpected, failedAccounts, losses } = plan;
  for (const one of results) {
    if (one.status === "failed") printText(`FAILED  ${nameOf(one)}: ${one.error.message}\n`);
    else if (one.how === "whole") printText(`all     ${nameOf(one)}: ${countText(one.newMessages, "message")}\n`);
    else if (one.how === "continued") {
      const messages = one.newMessages === 0 ? "no new messages" : `about ${countText(one.newMessages, "message")}`;
      printText(`new     ${nameOf(one)}: ${messages}\n`);
    }
  }
  printLoadFailureHint(results);
  printFailedAccounts(failedAccounts, isSite);
  printUnexpected(unexpected, nameOf);
  printUnreleasedLosses(losses);
  const planned = results.filter(({ status }) => status === "planned");
  const unchanged = planned.filter((one) => one.status === "planned" && one.how === "unchanged").length;
  printText(`Dry run: would back up ${countText(planned.length, "stream")} (${groupDigits(unchanged)} unchanged).\n`);
}
