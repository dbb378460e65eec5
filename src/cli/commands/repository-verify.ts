import type { Command } from "commander";
import { noBackupsOf } from "../../backup/site/first-backup.ts";
import { ExitCode, ignoring, RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import type { LiveStream } from "../../maintenance/verify/compare-live.ts";
import type { DataSubset } from "../../repository/data-subset.ts";
import type { Repository } from "../../repository/repository.ts";
import { lateShards } from "../../repository/runs/late-shards.ts";
import { isInShard } from "../../repository/snapshots/shard.ts";
import { overlaps } from "../../repository/snapshots/shard-cover.ts";
import { expiryWarning } from "../../repository/store/bucket-rules.ts";
import { addConnectionOptions } from "../options/connection-options.ts";
import { flagOption } from "../options/flag-option.ts";
import { type OpenSites, openSites } from "../options/open-sites.ts";
import { addRepositoryOptions, examples, type RepositoryFlags } from "../options/repository-options.ts";
import { type ShardFlags, shardOption } from "../options/shard-option.ts";
import { jsonOption, progressOption } from "../options/shared-options.ts";
import { addSiteOptions, checkSiteFlags, usesSite } from "../options/site-options.ts";
import { type FallbackStep, fallbackSteps } from "../output/fallback-report.ts";
import { printLateShards } from "../output/late-shards.ts";
import { printWarning } from "../output/print-text.ts";
import { shownNames } from "../output/shown-names.ts";
import type { Verification, VerifyEvent } from "../output/verify-report.ts";
import { verifyRenderer } from "../output/verify-report.ts";
import type { CommandContext } from "../perform-command.ts";
import { performCommand } from "../perform-command.ts";
import { type ProgressFlags, showProgress } from "../run-command.ts";

interface Flags extends RepositoryFlags, ProgressFlags, ShardFlags {
  readonly readData?: boolean;
  readonly readDataSubset?: DataSubset;
  readonly acceptDamage?: boolean;
  readonly againstLive?: boolean;
  readonly exclude?: readonly string[];
}

export function registerRepositoryVerify(parent: Command): void {
  const command = addRepositoryOptions(
    parent
      .command("verify")
      .summary("check a repository for missing or damaged data")
      .description(
        "Checks that all snapshots are readable and that no pack is missing, truncated or archived. --read-data also reads\n" +
          "every message. --against-live also compares the latest backups with the live streams, and the next backup repairs\n" +
          "any differences. --read-data-subset 1/5 to 5/5 read five fixed parts that together cover all data.",
      ),
  )
    .addOption(flagOption("readData"))
    .addOption(flagOption("subset"))
    .addOption(flagOption("acceptDamage").conflicts("shard"))
    .addOption(flagOption("againstLive"))
    .addOption(flagOption("exclude", "skip this stream during --against-live (repeatable)"))
    .addOption(shardOption("verify"))
    .addOption(progressOption())
    .addOption(jsonOption())
    .addHelpText(
      "after",
      `${examples(
        "verify -r /backups/nats --read-data",
        "verify -r /backups/nats --read-data-subset 5%",
        "verify -r /backups/nats --read-data-subset 1/5",
        "verify -r /backups/nats --against-live --context prod",
      )}\nExit codes: 0 no errors, 3 a stream or shard was not backed up or could not be compared, 10 repository not found,\n12 wrong password, 13 damaged or missing data, 14 server unreachable or objects archived or inaccessible,\n16 a stream has diverged from its backup.\n`,
    );
  addSiteOptions(addConnectionOptions(command)).action((flags: Flags) =>
    performCommand(command, {
      validate: () => validate(command, flags),
      call: (context) => verify(context, flags),
      exitCode: exitCodeOfVerify,
      renderer: verifyRenderer(flags.shard),
    }),
  );
}

function validate(command: Command, { exclude, againstLive, readDataSubset }: Flags): void {
  if (againstLive && typeof readDataSubset === "object")
    throw new RelightError("USAGE", `with ${Flag.againstLive}, ${Flag.subset} must be a percentage, e.g. 20%`);
  if (againstLive) checkSiteFlags(command, { isWhole: true });
  if (exclude && !againstLive) throw new RelightError("USAGE", `${Flag.exclude} requires ${Flag.againstLive}`);
}

async function verify(context: CommandContext<VerifyEvent>, flags: Flags): Promise<Verification> {
  const { verifySites } = await import("../../repository/verify/verify-repository.ts");
  const { shard } = flags;
  const share = flags.readData ? 1 : (flags.readDataSubset ?? 0);
  const opened = await openSites(flags);
  const { whole, sites } = opened;
  const progress = context.showProgress();
  const verified = await verifySites(sites, {
    share,
    accepts: flags.acceptDamage,
    signal: context.signal,
    shard,
    onRead: (what, done, total) =>
      progress.update({ label: what, phase: "reading", done, total, counted: what === "snapshots" }),
  });
  const late = (await Array.fromAsync(sites, (site) => lateShards(site)))
    .flat()
    .filter((one) => overlaps(one.shard, shard));
  context.onEvent({ kind: "verified", verified, late });
  printLateShards(late);
  if (verified.lifecycle?.expiry) printWarning(`${expiryWarning(verified.lifecycle.expiry.text)}\n`);
  const comparesLive = flags.againstLive && typeof share === "number";
  const live = comparesLive ? await compare(context, whole, flags, share) : undefined;
  return { verified, late, live, fallback: await findFallback(context, opened, verified, flags) };
}

/** The newest intact backups of the streams whose latest ones are damaged. */
async function findFallback(
  { command, signal }: CommandContext<VerifyEvent>,
  { sites, areMany }: OpenSites,
  { damages, accepted = [] }: Verification["verified"],
  { shard }: Flags,
): Promise<readonly FallbackStep[]> {
  if (damages.length + accepted.length === 0) return [];
  const { planFallbackOfLatest } = await import("../../maintenance/verify/plan-fallback.ts");
  const { withholdAmbiguousConnection } = await import("../options/hint-connection.ts");
  const search = async (): Promise<readonly FallbackStep[]> => {
    await withholdAmbiguousConnection(command, sites);
    const steps = await Array.fromAsync(sites, async (site) => {
      const fallbacks = await planFallbackOfLatest(site.withoutDamageLog(), [...damages, ...accepted], { signal });
      // A merge works whether or not the stream exists, and keeps its newer messages.
      const words = { flags: [Flag.ifExists, "merge"], site: areMany ? site.site.name : undefined };
      return fallbackSteps(
        fallbacks.filter((fallback) => isInShard(fallback, shard)),
        words,
      );
    });
    return steps.flat();
  };
  // The damage is already reported, and a failed search must not change the exit code.
  return (await search().catch(ignoring())) ?? [];
}

async function compare(
  { command, signal, onEvent }: CommandContext<VerifyEvent>,
  whole: Repository,
  flags: Flags,
  share: number,
): Promise<Verification["live"]> {
  const { openAccountSessions } = await import("../open-session.ts");
  const { compareLive } = await import("../../maintenance/verify/compare-live.ts");
  await using site = usesSite(command) ? await (await import("../open-site.ts")).openSite(command, signal) : undefined;
  await using accounts = site ? undefined : await openAccountSessions(command, signal);
  // A line of its own, because here several streams share it.
  using progress = showProgress(flags, { concurrent: true });
  const [unreachable] = accounts?.unreachable ?? [];
  if (unreachable) throw unreachable.error;
  const servers = site ?? accounts?.sessions ?? [];
  const { siteOfServers } = await import("../connect-site.ts");
  const { repository, notices } = await siteOfServers({ signal }, whole, servers, { ...flags, dryRun: true });
  if (notices.news) throw noBackupsOf(notices.news);
  let isReported = true;
  const streams = await compareLive(repository, servers, {
    onUnreported: () => {
      isReported = false;
    },
    exclude: flags.exclude,
    shard: flags.shard,
    share,
    signal,
    onMessages: (label, done, total) =>
      progress.update({ label: shownNames().inText(label), phase: "comparing", done, total, counted: true }),
    onResult: (stream) => {
      progress.finish(shownNames().inText(stream.stream));
      progress.clear();
      onEvent({ kind: "compared", stream });
    },
  });
  return { streams, isReported };
}

export function exitCodeOfVerify({ verified: { damages, unavailable = [] }, late, live }: Verification): ExitCode {
  const has = (verdict: LiveStream["verdict"]): boolean =>
    live?.streams.some((one) => one.verdict === verdict) ?? false;
  if (damages.length > 0 || has("damaged")) return ExitCode.damaged;
  if (has("diverged")) return ExitCode.diverged;
  if (unavailable.length > 0) return ExitCode.unreachable;
  return has("unproven") || late.some(({ isOverdue }) => isOverdue) ? ExitCode.incomplete : ExitCode.ok;
}
