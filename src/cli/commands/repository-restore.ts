import type { Command } from "commander";
import { RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import type { Repository } from "../../repository/repository.ts";
import { isDamage } from "../../repository/snapshots/latest-entries.ts";
import type { AccountEvent, RestoredAccount } from "../../restore/site/restore-account.ts";
import type { RestoredAccounts, SiteEvent } from "../../restore/site/restore-all-accounts.ts";
import { exitCodeOfRestore } from "../../results/restore-result-json.ts";
import { exitCodeOfSite } from "../../results/site-restore-json.ts";
import { suggestingAccountPrefix } from "../account-prefix-hint.ts";
import { confirmOverwrite, confirmSiteRestore } from "../confirm.ts";
import { engineOptions } from "../engine-options.ts";
import { collectSooner, keepHeapModerate, keepHeapSmall } from "../keep-heap-small.ts";
import { addConnectionOptions } from "../options/connection-options.ts";
import { flagOption } from "../options/flag-option.ts";
import { snapshotName } from "../options/moments.ts";
import { addOneStreamOptions, type OneStreamFlags, oneStreamOptions } from "../options/one-stream-options.ts";
import { addRepositoryOptions, type RepositoryFlags } from "../options/repository-options.ts";
import {
  accountRestoreArgs,
  buildShardRequest,
  routeWords,
  siteRestoreArgs,
  timesPrinter,
} from "../options/restore-args.ts";
import { restoreCommand } from "../options/restore-command.ts";
import { addRestoreOptions, choicesOf, type RestoreFlags } from "../options/restore-options.ts";
import { legacyNotesDirectory, withSafetyDirCommand } from "../options/safety-location.ts";
import { addRestoreShardOptions, type RestoreShardFlags } from "../options/shard-option.ts";
import { dryRunOption } from "../options/shared-options.ts";
import { toSiteOption } from "../options/site-choice.ts";
import {
  addSiteRestoreOptions,
  checkSiteRestoreFlags,
  restoresSite,
  type SiteRestoreFlags,
} from "../options/site-restore-options.ts";
import { typedOptions } from "../options/typed-options.ts";
import { streamInRepository } from "../options/values.ts";
import type { WithFallback } from "../output/fallback-report.ts";
import { printShardOnly } from "../output/late-shards.ts";
import { otherRestores } from "../output/other-restores.ts";
import { accountRenderer, exitCodeOfEnd, siteRenderer } from "../output/repository-restore-report.ts";
import { suggestTargetAccount } from "../output/suggest.ts";
import { type CommandContext, performCommand } from "../perform-command.ts";
import { restoreSites } from "../restore-sites.ts";
import { withSession } from "../run-command.ts";
import { tool } from "../version.ts";
import { damagedStreams, withFallback } from "../with-fallback.ts";

interface Flags extends RestoreFlags, OneStreamFlags, RepositoryFlags, RestoreShardFlags, SiteRestoreFlags {
  readonly at?: Date;
  readonly exclude?: readonly string[];
  readonly lost?: string | true;
  readonly salvage?: boolean;
}

/** The positional arguments of `relight restore`. */
interface RestoreArguments {
  readonly snapshot: string;
  /** The snapshot as it was typed. It identifies a rerun, in which "2h" would resolve to a different time. */
  readonly typedSnapshot: string;
  readonly streams: readonly string[];
}

const description =
  "Restores all streams in a snapshot, or only the specified streams. `latest` selects the most recent backup of\n" +
  "each stream. With --at, messages are restored up to the exact time. Deletions and consumer state come from\n" +
  "the preceding backup, and a warning lists possible differences.";

const helpFooter =
  "\nExamples:\n" +
  "  relight restore latest -r /backups/nats\n" +
  "  relight restore latest --if-exists merge\n" +
  "  relight restore latest --tail\n" +
  "  relight restore latest --all-accounts --system-context sys --signing-keys keys\n" +
  "  relight restore '10m ago' ORDERS --as ORDERS_BEFORE\n" +
  "  relight restore latest ORDERS --at 2026-12-18T03:10:00Z --as ORDERS_CHECK\n" +
  "  relight restore latest --shard 0/4\n" +
  otherRestores("restore") +
  "\nExit codes: 0 restored, 1 failed or rejected, 2 usage error or confirmation required, 3 incomplete, 10 repository not\n" +
  "found, 11 locked or shard timed out, 12 wrong password, 13 backup damaged, 14 server or storage unreachable,\n" +
  "16 site ambiguous, 130 cancelled. Rerun a shard that exits with 1, 11, 14 or 130. A shard that exits with 3 has\n" +
  "restored everything it can.\n";

export function registerRepositoryRestore(parent: Command): void {
  const command = parent
    .command("restore")
    .argument("<snapshot>", "", snapshotName)
    .argument("[streams...]", "", streamInRepository)
    .summary("restore streams from a snapshot or a point in time")
    .description(description)
    .addOption(flagOption("at", "restore to this point in time, e.g. '10m ago' or 14:02"));
  // A stream that is restored under another name could replace an excluded one.
  command.addOption(
    flagOption("exclude", "do not restore matching streams; may be repeated").conflicts(["as", "config"]),
  );
  addOneStreamOptions(command);
  addRestoreOptions(command, {
    safety: "a snapshot in the repository",
    yes: `skip the confirmation prompt of ${Flag.ifExists} merge and ${Flag.allAccounts}`,
  });
  addRepositoryOptions(command);
  command
    .addOption(flagOption("tail"))
    .addOption(flagOption("firstSeq"))
    .addOption(flagOption("after"))
    .addOption(flagOption("safetySnapshot").conflicts("safetyDir"))
    .addOption(flagOption("lost").conflicts(["at", "shard"]))
    .addOption(toSiteOption())
    .addOption(flagOption("salvage"))
    .addOption(dryRunOption("show the plan without making changes"))
    .addHelpText("after", helpFooter);
  addRestoreShardOptions(command);
  addConnectionOptions(command);
  addSiteRestoreOptions(command);
  command.action((snapshot: string, streams: readonly string[], flags: Flags) =>
    runRestore(command, { snapshot, typedSnapshot: command.args[0] ?? snapshot, streams }, flags),
  );
}

/** A restore goes either into a whole site through the system account, or into one account. */
function runRestore(command: Command, args: RestoreArguments, flags: Flags): Promise<void> {
  const { dryRun = false, whatFits = false } = flags;
  const isMerge = flags.ifExists === "merge";
  // Merges and sites keep more in memory, so they trade CPU time for a smaller heap.
  if (isMerge || restoresSite(command)) {
    keepHeapSmall();
    collectSooner();
  } else keepHeapModerate();
  const settings = { validate: () => checkFlags(command, flags), printsMoments: true };
  if (restoresSite(command)) {
    return performCommand(command, {
      ...settings,
      call: (context) => restoreIntoSite(context, args, flags),
      exitCode: (restored) => exitCodeOfEnd(restored, exitCodeOfSite(restored, whatFits)),
      renderer: siteRenderer(timesPrinter(args.typedSnapshot), dryRun),
    });
  }
  return performCommand(command, {
    ...settings,
    call: (context) =>
      restoreIntoAccount(context, args, flags).catch((error) => Promise.reject(withSafetyDirCommand(error, command))),
    exitCode: (restored) => exitCodeOfEnd(restored, exitCodeOfRestore(restored.results)),
    renderer: accountRenderer(timesPrinter(args.typedSnapshot), dryRun, isMerge),
  });
}

function checkFlags(command: Command, { shard, lost, ifExists }: Flags): void {
  const mergesLatest = command.args[0] === "latest" && ifExists === "merge";
  if (lost && !mergesLatest)
    throw new RelightError("USAGE", `${Flag.lost} requires the snapshot \`latest\` and ${Flag.ifExists} merge`);
  checkSiteRestoreFlags(command);
  const hasShardOption = ["restoreId", "waitForShards"].some((name) => command.getOptionValueSource(name) === "cli");
  if (hasShardOption && !shard)
    throw new RelightError("USAGE", `${Flag.restoreId} and ${Flag.waitForShards} require ${Flag.shard}`);
}

const purposeOf = ({ ifExists }: Flags): "merge" | "restore" => (ifExists === "merge" ? "merge" : "restore");

/** A run or a shard with other exclusions must not join this restore. The space keeps the words apart from stream names. */
const excludeWords = ({ exclude = [] }: Flags): readonly string[] =>
  exclude.map((pattern) => `${Flag.exclude} ${pattern}`).sort();

/** With `--lost`, narrows the selection to the streams that have lost data. Throws what `lostStreams` throws. */
async function applyLostFilter(
  repository: Repository,
  streams: readonly string[],
  { lost }: Flags,
  targetAccount?: string,
): Promise<readonly string[]> {
  if (lost === undefined) return streams;
  const { lostStreams } = await import("../../maintenance/overview/lost-streams.ts");
  return await lostStreams(repository, lost, streams, targetAccount);
}

async function restoreIntoAccount(
  context: CommandContext<AccountEvent>,
  args: RestoreArguments,
  flags: Flags,
): Promise<RestoredAccount & WithFallback> {
  const { command } = context;
  const { snapshot, typedSnapshot, streams } = args;
  const { at, exclude, salvage } = flags;
  const openRepository = await restoreSites(context, flags);
  const safetyDirectory = flags.safetyDir ?? legacyNotesDirectory(flags);
  const sessionSettings = {
    // How to find and finish a restore that was killed after it deleted a stream.
    pending: { safetyDirectory, command: resumeCommand(command, args, flags) },
    // The selected backups can determine which account to connect to.
    restores: async () => {
      const { repository } = await openRepository();
      return { repository, snapshot, at, streams: await applyLostFilter(repository, streams, flags) };
    },
  };
  return await withSession(context, sessionSettings, async ({ session, ...sessionContext }) => {
    // Loaded on demand, to keep the startup of other commands fast.
    const { restoreAccount } = await import("../../restore/site/restore-account.ts");
    const { accountNameOf } = await import("../../jetstream/accounts/account-name.ts");
    const { connectedAs } = await import("../../jetstream/connected-as.ts");
    const { api } = session;
    const [{ repository, route }, connected] = await Promise.all([
      openRepository(session),
      connectedAs(api, { timeoutMs: api.timeoutMs }),
    ]);
    suggestTargetAccount(accountNameOf(connected));
    if (!at && streams.length === 0) await printShardOnly(repository, snapshot);
    const siteNames = routeWords(route);
    const account = accountNameOf(connected);
    const selected = await applyLostFilter(repository, streams, flags, account);
    const request = { purpose: purposeOf(flags), snapshot, at, streams: selected, exclude, account };
    const restore = async () =>
      await restoreAccount(context, session, repository, {
        snapshot,
        at,
        streams: selected,
        exclude,
        salvage,
        connected,
        route,
        agreeToOverwrite: confirmOverwrite(flags, sessionContext.signal),
        // A rerun and the other shards recognise this restore by the next two values.
        words: accountRestoreArgs(
          [repository.config.id, typedSnapshot, ...streams, ...excludeWords(flags), ...siteNames],
          flags,
          typedSnapshot,
        ),
        shard: buildShardRequest(typedSnapshot, [account, streams, ...excludeWords(flags), ...siteNames], flags),
        options: engineOptions(sessionContext, flags, {
          ...(await oneStreamOptions(flags)),
          isOfMany: streams.length !== 1,
        }),
      });
    const damagedIn = ({ results }: RestoredAccount) => damagedStreams(results);
    return await withFallback({ repository, request, signal: context.signal, damagedIn }, restore);
  }).catch(suggestingAccountPrefix(command));
}

/** Builds the command that the operator is told to run after an interruption. A shard must repeat its own mode. */
function resumeCommand(
  command: Command,
  { typedSnapshot, streams }: RestoreArguments,
  flags: Flags,
): ReturnType<typeof restoreCommand> {
  const buildCommand = restoreCommand(command, typedOptions(), process.env, [typedSnapshot, ...streams]);
  return (from, ifExists, repeatsAllFlags) =>
    buildCommand(from, repeatsAllFlags && flags.shard ? flags.ifExists : ifExists, repeatsAllFlags);
}

async function restoreIntoSite(
  context: CommandContext<SiteEvent>,
  { snapshot, typedSnapshot, streams }: RestoreArguments,
  flags: Flags,
): Promise<RestoredAccounts & WithFallback> {
  const { command, signal, use } = context;
  const { at, exclude, salvage, whatFits, mapAccount } = flags;
  const openRepository = await restoreSites(context, flags);
  const { openSite } = await import("../open-site.ts");
  const { restoreAllAccounts } = await import("../../restore/site/restore-all-accounts.ts");
  const access = use(await openSite(command, signal));
  const { repository, route } = await openRepository(access);
  const selected = await applyLostFilter(repository, streams, flags);
  const request = { purpose: purposeOf(flags), snapshot, at, streams: selected, exclude };
  const restore = () =>
    restoreAllAccounts(context, access, repository, {
      route,
      snapshot,
      at,
      streams: selected,
      exclude,
      salvage,
      words: siteRestoreArgs(typedSnapshot, [...streams, ...excludeWords(flags), ...routeWords(route)], flags),
      shard: buildShardRequest(
        typedSnapshot,
        ["all accounts", streams, mapAccount, ...excludeWords(flags), ...routeWords(route)],
        flags,
      ),
      options: {
        choices: {
          ...choicesOf(flags),
          ifExists: flags.ifExists as "fail" | "skip" | "merge",
          accountMap: mapAccount,
          whatFits,
        },
        tool,
        agree: () => confirmSiteRestore(flags, signal),
      },
    });
  return await withFallback({ repository, request, signal, damagedIn: damagedInSite }, restore);
}

/** The plan rejects a stream whose record is damaged. Damaged messages show only when they are sent. */
function damagedInSite({ plan, results }: RestoredAccounts): readonly string[] {
  const isAboutDamage = ({ code }: { readonly code: string }): boolean =>
    code === "object-missing" || code === "repository-damaged";
  const rejected = plan.streams.filter(({ refusals }) => refusals.some(isAboutDamage));
  return [...rejected, ...results.filter(({ error }) => isDamage(error))].map(({ key }) => key);
}
