import { type Command, Option } from "commander";
import type { StreamInRun } from "../../backup/repository/backup-to-repository.ts";
import type { BackupPlan } from "../../backup/repository/plan-backup.ts";
import { type ExitCode, RelightError } from "../../errors.ts";
import { splitIdentity } from "../../jetstream/accounts/site.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { isLoss } from "../../repository/snapshots/snapshot.ts";
import { exitCodeOfRun } from "../../results/exit-code-of.ts";
import { runResultJson, unreleasedLossJson } from "../../results/repository-json.ts";
import { countText, formatBytes, groupDigits } from "../../text/text.ts";
import { formatSeconds } from "../../time/duration.ts";
import { keepHeapSmall } from "../keep-heap-small.ts";
import type { AccountSessions } from "../open-session.ts";
import { addConnectionOptions } from "../options/connection-options.ts";
import { addRepositoryOptions, openRepository, type RepositoryFlags } from "../options/repository-options.ts";
import { type ShardFlags, shardOption } from "../options/shard-option.ts";
import { addSiteOptions, checkSiteFlags, type SiteFlags, usesSite } from "../options/site-options.ts";
import { durationOption, streamNames, streamToBackUp } from "../options/values.ts";
import { ofShard } from "../output/late-shards.ts";
import { type ConnectionOf, printUndoCommands, printUnreleasedLosses } from "../output/losses.ts";
import { printJson, printMessage, printSummary, printText } from "../output/print-text.ts";
import { shownNames } from "../output/shown-names.ts";
import { suggest } from "../output/suggest.ts";
import { type DryRunFlags, type ProgressFlags, runCommand, showProgress } from "../run-command.ts";
import { tool } from "../version.ts";

interface Flags extends RepositoryFlags, ProgressFlags, DryRunFlags, ShardFlags, SiteFlags {
  readonly exclude?: readonly string[];
  readonly expectPurges?: readonly string[];
  readonly compareWithin: number;
  readonly failUntilReleased?: boolean;
  readonly allowEmpty?: boolean;
  readonly follow?: boolean;
  readonly snapshotEvery: number;
}

export function registerRepositoryBackup(parent: Command): void {
  const command = addRepositoryOptions(
    parent
      .command("backup")
      .argument("[streams...]", "", streamToBackUp)
      .summary("back up streams into a repository: only what changed")
      .description(
        "Backs up the account's streams, or the named ones, into a repository. It reads and stores only what changed since\n" +
          "the last backup. It reports streams that are gone, were created anew, went back or lost messages.",
      ),
  )
    .option("--exclude <stream>", "leave out this stream; may be repeated", streamNames)
    .addOption(shardOption("back up"))
    .option("--expect-purges <stream>", "do not report purges of this stream as losses; may be repeated", streamNames)
    .addOption(
      durationOption(
        "--compare-within <time>",
        "compare every stored message with the server once in this time; 0: in this run",
        "7d",
      ),
    )
    .option("--fail-until-released", "exit with 16 after earlier losses too, until they are undone or released")
    .option("--allow-empty", "succeed when the account has no streams, which is an error otherwise")
    .addOption(
      new Option("--follow", "keep running, and store new messages every second").conflicts([
        "dryRun",
        "failUntilReleased",
      ]),
    )
    .addOption(durationOption("--snapshot-every <time>", "with --follow: the time between snapshots", "5m"))
    .option("--dry-run", "list the changed streams and estimate the new data; store nothing")
    .option("--no-progress", "log lines instead of a progress bar")
    .option("--json", "JSON lines on stdout, the last one a summary")
    .addHelpText(
      "after",
      "\nExamples:\n" +
        "  relight backup -r /backups/nats\n" +
        "  relight backup ORDERS INVOICES -r /backups/nats --json\n" +
        "  relight backup --follow -r /backups/nats\n" +
        "  relight backup --context app --account-context billing audit -r /backups/nats\n" +
        "  relight backup --all-accounts --system-creds sys.creds --signing-keys ./keys\n" +
        "\nExit codes: 0 all backed up, 3 some failed, 1 all failed, 16 a stream has lost data, 14 server\n" +
        "unreachable, 12 wrong password, 10 no repository, 130 cancelled.\n",
    );
  addSiteOptions(addConnectionOptions(command)).action(async (streams: readonly string[], flags: Flags) => {
    keepHeapSmall();
    const validate = (): void => {
      checkSiteFlags(command, { isWhole: streams.length === 0 });
      if (command.getOptionValueSource("snapshotEvery") !== "cli") return;
      if (!flags.follow) throw new RelightError("USAGE", "--snapshot-every needs --follow");
      if (flags.snapshotEvery < 1_000) throw new RelightError("USAGE", "--snapshot-every cannot be less than 1s");
    };
    const following = flags.follow && { stopping: "storing the last changes", storesAtStop: true };
    await runCommand(command, { validate, ...following }, async ({ signal }) => {
      if (flags.follow) {
        const [{ runFollow }, repository] = await Promise.all([import("../run-follow.ts"), openRepository(flags)]);
        return await runFollow(command, repository, { ...flags, streams, signal });
      }
      const load = () =>
        Promise.all([import("../open-session.ts"), import("../../backup/repository/backup-to-repository.ts")]);
      const repository = await openRepository(flags, { meanwhile: load });
      const [{ openAccountSessions }, { backupToRepository }] = await load();
      const { json = false } = flags;
      const began = Date.now();
      await using site = usesSite(command)
        ? await (await import("../open-site.ts")).openSite(command, signal)
        : undefined;
      await using accounts = site ? undefined : await openAccountSessions(command, signal);
      const { sessions = [], unreachable = [] } = accounts ?? {};
      const isSite = site !== undefined;
      const several = isSite || sessions.length + unreachable.length > 1;
      const nameOf = (one: Pick<StreamInRun, "account" | "stream">): string =>
        several ? `${one.account}/${one.stream}` : one.stream;
      const selection = {
        streams: streams.length > 0 ? streams : undefined,
        exclude: flags.exclude,
        allowEmpty: flags.allowEmpty,
        expectPurges: flags.expectPurges,
        shard: flags.shard,
        unreachable,
        signal,
      };
      if (flags.dryRun) {
        const { planBackup } = await import("../../backup/repository/plan-backup.ts");
        const plan = await planBackup(repository, site ?? sessions, selection);
        await warnOfSlips(flags, plan);
        return printBackupPlan(plan, nameOf, { ...flags, isSite, connectionOf: await connectionsOf(accounts) });
      }
      using progress = showProgress(flags);
      const backup = await backupToRepository(repository, site ?? sessions, {
        ...selection,
        tool,
        refuseUnknown: true,
        compareWithinMs: flags.compareWithin,
        onRead: (done, total) => progress.update({ label: "streams", phase: "reading", done, total }),
        onResult: (result) => {
          progress.clear();
          if (json) printJson({ type: "result", ...runResultJson(result) });
          else if (result.status === "failed") printText(`FAILED  ${nameOf(result)}: ${result.error.message}\n`);
          else if (result.how !== "unchanged") {
            const word = result.unexpected.some(({ code }) => code === "incomplete") ? "PARTIAL" : "ok     ";
            printText(`${word} ${nameOf(result)}: ${countText(result.entry.messages, "message")}\n`);
          }
        },
      });
      progress.clear();
      const { snapshot, results, failedAccounts, clockWarning, archiveWarning, losses, postponed, blocked } = backup;
      await warnOfSlips(flags, backup);
      if (!json) printFailedAccounts(failedAccounts, isSite);
      if (clockWarning !== undefined) printMessage(`warning: ${clockWarning}\n`);
      if (archiveWarning !== undefined) printMessage(`warning: ${suggest(archiveWarning)}\n`);
      const { id, addedBytes, unexpected } = snapshot;
      const hasLoss = blocked.length > 0 || (Boolean(flags.failUntilReleased) && losses.length > 0);
      const exitCode = exitCodeOfRun({ results, failedAccounts, unexpected, hasLoss, isSite });
      if (json) {
        const documents = results.map(runResultJson);
        printSummary("backup", exitCode, {
          snapshot: id,
          added_bytes: addedBytes,
          streams: documents,
          unexpected,
          blocked: blocked.map(keyOf),
          postponed: postponed.map(keyOf),
          account_names: shownNames().byKey,
          unreleased_losses: losses.map(unreleasedLossJson),
        });
        return exitCode;
      }
      for (const one of unexpected) if (one.code !== "failed") printText(`NOTE    ${nameOf(one)}: ${one.text}\n`);
      for (const one of postponed)
        printText(`NOTE    ${nameOf(one)}: a restore is changing it, so it keeps its last backup\n`);
      for (const one of blocked)
        printText(`NOTE    ${nameOf(one)}: it takes no messages, because a merge has not ended\n`);
      const lost = [...unexpected.filter(isLoss), ...blocked];
      const found = new Set(lost.map(keyOf));
      const connectionOf = lost.length + losses.length > 0 ? await connectionsOf(accounts) : undefined;
      printUndoCommands(lost, connectionOf, backup.goneAccounts);
      printUnreleasedLosses(
        losses.filter((one) => !found.has(keyOf(one))),
        connectionOf,
      );
      const stored = results.filter((one) => one.status === "stored");
      const unchanged = stored.filter(({ how }) => how === "unchanged").length;
      const where = isSite
        ? ` in ${countText(new Set(stored.map((one) => splitIdentity(one.account).account)).size, "account")}`
        : "";
      const covered = countText(stored.length, "stream") + where + (unchanged > 0 ? `, ${unchanged} unchanged` : "");
      const seconds = formatSeconds((Date.now() - began) / 1000);
      printText(
        `Snapshot ${id}: ${ofShard(snapshot.shard)}${covered}, ${formatBytes(addedBytes)} added in ${seconds}\n`,
      );
      return exitCode;
    });
  });
}

async function warnOfSlips(
  { exclude = [], expectPurges = [] }: Flags,
  { present }: Pick<BackupPlan, "present">,
): Promise<void> {
  const { nearMisses } = await import("../../source/select-streams.ts");
  for (const text of nearMisses(shownNames().streamsOf(exclude), present))
    printMessage(`warning: --exclude: ${text}\n`);
  for (const text of nearMisses(shownNames().streamsOf(expectPurges), present))
    printMessage(`warning: --expect-purges: ${text}\n`);
}

/** `withHints`: each cure is printed once, after all failures. */
function printFailedAccounts(failed: BackupPlan["failedAccounts"], withHints: boolean): void {
  for (const { account, error } of failed) printText(`FAILED  ${account}: ${error.message}\n`);
  for (const hint of new Set(withHints ? failed.map(({ error }) => error.hint) : [])) {
    if (hint) printText(`        ${suggest(hint)}\n`);
  }
}

/** The flags of each further account, by its name. */
async function connectionsOf(accounts: AccountSessions | undefined): Promise<ConnectionOf> {
  const { accountName } = await import("../../backup/repository/account-name.ts");
  const words = new Map<string, readonly string[]>();
  for (const [{ api }, flags] of accounts?.further ?? []) words.set(await accountName(api).catch(() => "*"), flags);
  return (account) => words.get(account);
}

/** Prints what a backup would do; returns the exit code that it would have. */
function printBackupPlan(
  plan: BackupPlan,
  nameOf: (stream: Pick<StreamInRun, "account" | "stream">) => string,
  {
    json,
    failUntilReleased,
    connectionOf,
    isSite,
  }: Flags & { readonly connectionOf: ConnectionOf; readonly isSite: boolean },
): ExitCode {
  const { results, unexpected, failedAccounts, losses } = plan;
  const exitCode = exitCodeOfRun({ ...plan, isSite, hasLoss: Boolean(failUntilReleased) && losses.length > 0 });
  if (json) {
    const failed = failedAccounts.map(({ account, error }) => {
      return { account, stream: "*", code: "failed", text: error.message } as const;
    });
    for (const one of results) printJson({ type: "result", ...runResultJson(one) });
    printSummary("backup", exitCode, {
      dry_run: true,
      streams: results.map(runResultJson),
      unexpected: [...failed, ...unexpected],
      account_names: shownNames().byKey,
    });
    return exitCode;
  }
  for (const one of results) {
    if (one.status === "failed") printText(`FAILED  ${nameOf(one)}: ${one.error.message}\n`);
    else if (one.how === "whole") printText(`all     ${nameOf(one)}: ${countText(one.newMessages, "message")}\n`);
    else if (one.how === "continued") {
      const messages = one.newMessages === 0 ? "no messages" : `about ${countText(one.newMessages, "message")}`;
      printText(`new     ${nameOf(one)}: ${messages}\n`);
    }
  }
  printFailedAccounts(failedAccounts, isSite);
  for (const one of unexpected) printText(`NOTE    ${nameOf(one)}: ${one.text}\n`);
  printUnreleasedLosses(losses, connectionOf);
  const planned = results.filter(({ status }) => status === "planned");
  const unchanged = planned.filter((one) => one.status === "planned" && one.how === "unchanged").length;
  printText(
    `Would back up ${countText(planned.length, "stream")}, ${groupDigits(unchanged)} unchanged. Nothing was stored.\n`,
  );
  return exitCode;
}
