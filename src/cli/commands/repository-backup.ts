import type { Command } from "commander";
import type { FollowEvent } from "../../backup/follow/follower-options.ts";
import type { RepositoryBackup, RepositoryBackupOptions } from "../../backup/repository/backup-to-repository.ts";
import { keptText } from "../../backup/repository/checkpoint-text.ts";
import type { KeptProgress } from "../../backup/repository/kept-progress.ts";
import type { BackupPlan } from "../../backup/repository/plan-backup.ts";
import { ExitCode, isRelightError, RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import type { SiteAccess } from "../../jetstream/accounts/site-access.ts";
import type { Session } from "../../jetstream/session.ts";
import { expiryWarning } from "../../repository/store/bucket-rules.ts";
import { readLifecycle } from "../../repository/store/lifecycle.ts";
import type { Store } from "../../repository/store/store.ts";
import { exitCodeOfRun } from "../../results/exit-code-of.ts";
import { keepHeapSmall } from "../keep-heap-small.ts";
import type { AccountSessions } from "../open-session.ts";
import { addConnectionOptions } from "../options/connection-options.ts";
import { flagOption } from "../options/flag-option.ts";
import { addRepositoryOptions, openWhole, type RepositoryFlags } from "../options/repository-options.ts";
import { type ShardFlags, shardOption } from "../options/shard-option.ts";
import { dryRunOption, jsonLinesOption, progressOption } from "../options/shared-options.ts";
import { siteNameOf } from "../options/site-choice.ts";
import { addSiteOptions, checkSiteFlags, type SiteFlags, usesSite } from "../options/site-options.ts";
import { streamToBackUp } from "../options/values.ts";
import { type FollowedSnapshot, followRenderer } from "../output/follow-report.ts";
import { printMessage, printWarning } from "../output/print-text.ts";
import {
  backupPlanRenderer,
  backupRenderer,
  type NamedResult,
  type ShownAccounts,
  type ShownBackup,
  type ShownPlan,
} from "../output/repository-backup-report.ts";
import { shownNames } from "../output/shown-names.ts";
import { printSiteNotices } from "../output/site-notices.ts";
import { type CommandContext, type CommandDefinition, performCommand } from "../perform-command.ts";
import type { DryRunFlags, ProgressFlags } from "../run-command.ts";
import { tool } from "../version.ts";

interface Flags extends RepositoryFlags, ProgressFlags, DryRunFlags, ShardFlags, SiteFlags {
  readonly exclude?: readonly string[];
  readonly expectPurges?: readonly string[];
  readonly expectDeletions?: readonly string[];
  readonly compareWithin: number;
  readonly parallel?: number;
  readonly repack?: boolean;
  readonly failUntilReleased?: boolean;
  readonly allowEmpty?: boolean;
  readonly follow?: boolean;
  readonly snapshotEvery: number;
  readonly auditEvents: boolean;
}

export function registerRepositoryBackup(parent: Command): void {
  const command = addRepositoryOptions(
    parent
      .command("backup")
      .argument("[streams...]", "", streamToBackUp)
      .summary("create an incremental backup of streams in a repository")
      .description(
        "Backs up all streams in the account, or the specified streams, to a repository. Only changes since the last backup\n" +
          "are read and stored. Streams that were deleted, recreated or rolled back, or that lost messages, are reported as data loss.",
      ),
  )
    .addOption(flagOption("exclude"))
    .addOption(shardOption("back up"))
    .addOption(flagOption("expectPurges"))
    .addOption(flagOption("expectDeletions"))
    .addOption(flagOption("compareWithin"))
    .addOption(
      flagOption(
        "parallel",
        "maximum number of streams to back up concurrently (default: up to 5 large and 12 small streams)",
      ),
    )
    .addOption(flagOption("repack").conflicts(["dryRun", "follow"]))
    .addOption(flagOption("failUntilReleased"))
    .addOption(flagOption("allowEmpty"))
    .addOption(flagOption("follow").conflicts(["dryRun", "failUntilReleased"]))
    .addOption(flagOption("snapshotEvery"))
    .addOption(flagOption("noAuditEvents"))
    .addOption(dryRunOption("list changed streams and estimate the new data, without backing up"))
    .addOption(progressOption())
    .addOption(jsonLinesOption())
    .addHelpText(
      "after",
      "\nExamples:\n" +
        "  relight backup -r /backups/nats\n" +
        "  relight backup ORDERS INVOICES -r /backups/nats --json\n" +
        "  relight backup --follow -r /backups/nats\n" +
        "  relight backup --context app --account-context billing audit -r /backups/nats\n" +
        "  relight backup --all-accounts --system-creds sys.creds --signing-keys ./keys\n" +
        "\nExit codes: 0 all backed up, 3 some failed or were not repacked, 1 all failed, 16 data loss detected or\n" +
        "site conflict, 14 server unreachable, 12 wrong password, 10 repository not found, 130 cancelled.\n",
    );
  addSiteOptions(addConnectionOptions(command)).action(async (streams: readonly string[], flags: Flags) => {
    keepHeapSmall();
    const validate = (): void => {
      checkSiteFlags(command, { isWhole: streams.length === 0 });
      if (command.getOptionValueSource("auditEvents") === "cli" && !flags.follow)
        throw new RelightError("USAGE", `${Flag.noAuditEvents} requires ${Flag.follow}`);
      if (command.getOptionValueSource("snapshotEvery") !== "cli") return;
      if (!flags.follow) throw new RelightError("USAGE", `${Flag.snapshotEvery} requires ${Flag.follow}`);
      if (flags.snapshotEvery < 1_000) throw new RelightError("USAGE", `${Flag.snapshotEvery} must be at least 1s`);
    };
    const { exclude, allowEmpty, expectPurges, expectDeletions, shard, fileTargets, accountsFile } = flags;
    const selection = {
      streams: streams.length > 0 ? streams : undefined,
      exclude,
      allowEmpty,
      expectPurges,
      expectDeletions,
      shard,
      fileTargets,
      accountsFile,
    };
    if (flags.follow) await performCommand(command, { validate, ...following(selection, flags) });
    else if (flags.dryRun) await performCommand(command, { validate, ...planning(selection, flags) });
    else await performCommand(command, { validate, ...backingUp(selection, flags) });
  });
}

type Selection = Pick<
  RepositoryBackupOptions,
  "streams" | "exclude" | "allowEmpty" | "expectPurges" | "expectDeletions" | "shard" | "fileTargets" | "accountsFile"
>;

const backingUp = (selection: Selection, flags: Flags): CommandDefinition<ShownBackup, NamedResult> => ({
  call: async (context) => {
    const { signal, clock, onEvent } = context;
    const load = () =>
      Promise.all([
        import("../connect-site.ts"),
        import("../../backup/repository/backup-to-repository.ts"),
        import("../open-session.ts"),
      ]);
    const whole = await openWhole(flags, { meanwhile: load, isForBackups: true });
    const [{ siteOfServers, confirmSite, noticesAfterBackup }, { backupToRepository }] = await load();
    const began = clock.monotonic();
    const { source, unreachable, shown } = await openAccounts(context);
    const { repository, notices: earlierNotices } = await siteOfServers(context, whole, source, flags);
    const progress = context.showProgress();
    const backup = await backupToRepository(repository, source, {
      ...selection,
      unreachable,
      signal,
      tool,
      confirmSite: () => confirmSite(context, repository, source, flags),
      refuseUnknown: true,
      compareWithinMs: flags.compareWithin,
      parallel: flags.parallel,
      repack: flags.repack,
      onRead: (done, total) => progress.update({ label: "streams", phase: "reading", done, total }),
      onResult: (result) => onEvent({ result, name: shown.nameOf(result) }),
      onKept: (kept) => {
        progress.clear();
        printKept(kept, shown.nameOf);
      },
    });
    progress.clear();
    await warnOfSlips(flags, backup);
    await warnOfExpiry(whole.store);
    const seconds = (clock.monotonic() - began) / 1_000;
    const notices = await noticesAfterBackup(whole, earlierNotices);
    const site = repository.site.name;
    return { backup, site, notices, accounts: shown, seconds, isRepack: flags.repack };
  },
  exitCode: ({
    backup: { results, failedAccounts, snapshot, blocked, losses, repack },
    accounts: { isSite },
    notices,
  }) => {
    const hasLoss = notices.isInDoubt || blocked.length > 0 || (Boolean(flags.failUntilReleased) && losses.length > 0);
    const code = exitCodeOfRun({ results, failedAccounts, unexpected: snapshot.unexpected, hasLoss, isSite });
    return code === ExitCode.ok && flags.repack && repack.left.length > 0 ? ExitCode.incomplete : code;
  },
  renderer: backupRenderer,
});

/** Its exit code is the one that the backup would have. */
const planning = (selection: Selection, flags: Flags): CommandDefinition<ShownPlan, never> => ({
  call: async (context) => {
    const load = () => Promise.all([import("../connect-site.ts"), import("../../backup/repository/plan-backup.ts")]);
    const whole = await openWhole(flags, { meanwhile: load, isForBackups: true });
    const [{ siteOfServers }, { planBackup }] = await load();
    const { source, unreachable, shown } = await openAccounts(context);
    const { repository, notices } = await siteOfServers(context, whole, source, flags);
    const plan = await planBackup(repository, source, { ...selection, unreachable, signal: context.signal });
    await warnOfSlips(flags, plan);
    return { plan, site: repository.site.name, notices, accounts: shown };
  },
  exitCode: ({ plan, accounts: { isSite }, notices }) => {
    const hasLoss = notices.isInDoubt || (Boolean(flags.failUntilReleased) && plan.losses.length > 0);
    return exitCodeOfRun({ ...plan, isSite, hasLoss });
  },
  renderer: backupPlanRenderer,
});

/** It ends with 0 when it is stopped. */
const following = (
  selection: Selection,
  flags: Flags,
): CommandDefinition<RepositoryBackup, FollowEvent | FollowedSnapshot> => ({
  stopping: "backing up the latest changes before exiting",
  storesAtStop: true,
  call: async ({ command, signal, clock, onEvent, use }) => {
    const loading = Promise.all([
      import("../../backup/follow/follow-streams.ts"),
      import("../../backup/follow/reconnecting-accounts.ts"),
      import("../../jetstream/accounts/kept-sessions.ts"),
      import("../open-session.ts"),
      import("../open-site.ts"),
      import("../connect-site.ts"),
    ]);
    const whole = await openWhole(flags, { isForBackups: true });
    const [
      { followStreams },
      { ReconnectingAccounts },
      { KeptSessions },
      { openAccountSessions },
      { openSite },
      { siteOfServers },
    ] = await loading;
    await warnOfExpiry(whole.store);
    const accounts = use(new ReconnectingAccounts((connecting) => openAccountSessions(command, connecting)));
    const site = usesSite(command) ? use(new KeptSessions(use(await openSite(command, signal)))) : undefined;
    const connect = async () => site ?? (await accounts.connect(signal));
    for (;;) {
      const connected = await connect();
      const servers = "survey" in connected ? connected : connected.sessions;
      const moved = new AbortController();
      const { repository, notices } = await siteOfServers({ signal }, whole, servers, flags, (why) => moved.abort(why));
      printSiteNotices(notices);
      try {
        return await followStreams(repository, {
          ...selection,
          tool,
          signal,
          failure: moved.signal,
          siteName: siteNameOf(flags),
          compareWithinMs: flags.compareWithin,
          parallel: flags.parallel,
          snapshotEveryMs: flags.snapshotEvery,
          // A negated flag is true by default, which must not force the subscription.
          auditEvents: command.getOptionValueSource("auditEvents") === "default" ? undefined : flags.auditEvents,
          connect,
          onEvent,
          onSnapshot: (backup) => onEvent({ backup }),
          onKept: printKept,
        });
      } catch (error) {
        if (!isRelightError(error, "SITE_CHANGED") || signal.aborted) throw error;
        printMessage(`Restarting continuous backup: ${error.message}\n`);
        await clock.sleep(1_000, signal);
      }
    }
  },
  renderer: followRenderer,
});

const printKept = (kept: KeptProgress, nameOf?: ShownAccounts["nameOf"]): void =>
  printMessage(`relight: ${keptText(kept, nameOf)}\n`);

interface OpenedAccounts {
  readonly source: SiteAccess | readonly Session[];
  readonly unreachable: AccountSessions["unreachable"];
  readonly shown: ShownAccounts;
}

async function openAccounts({ command, signal, use }: CommandContext): Promise<OpenedAccounts> {
  const { openAccountSessions } = await import("../open-session.ts");
  const site = usesSite(command) ? use(await (await import("../open-site.ts")).openSite(command, signal)) : undefined;
  const accounts = site ? undefined : use(await openAccountSessions(command, signal));
  const { sessions = [], unreachable = [] } = accounts ?? {};
  const isSite = site !== undefined;
  const several = isSite || sessions.length + unreachable.length > 1;
  const nameOf: ShownAccounts["nameOf"] = ({ account, stream }) => (several ? `${account}/${stream}` : stream);
  return {
    source: site ?? sessions,
    unreachable,
    shown: { isSite, nameOf },
  };
}

async function warnOfSlips(
  { exclude = [], expectPurges = [] }: Flags,
  { present }: Pick<BackupPlan, "present">,
): Promise<void> {
  const { nearMisses } = await import("../../source/select-streams.ts");
  for (const text of nearMisses(shownNames().streamsOf(exclude), present)) printWarning(`${Flag.exclude}: ${text}\n`);
  for (const text of nearMisses(shownNames().streamsOf(expectPurges), present))
    printWarning(`${Flag.expectPurges}: ${text}\n`);
}

/** A team that backs up from cron may never run another command that would warn. */
async function warnOfExpiry(store: Store): Promise<void> {
  const { expiry } = (await readLifecycle(store, undefined)) ?? {};
  if (expiry) printWarning(`${expiryWarning(expiry.text)}\n`);
}
