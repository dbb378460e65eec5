import { type Command, Option } from "commander";
import { ExitCode, ignoring, RelightError } from "../../errors.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import { logExtent } from "../../repository/log/log-names.ts";
import { readDifferences } from "../../repository/reports/differences.ts";
import { readRestores, restoresSince } from "../../repository/restores/restore-records.ts";
import { unreleasedLosses } from "../../repository/retention/unreleased-losses.ts";
import { lateShards } from "../../repository/runs/late-shards.ts";
import { findSnapshot } from "../../repository/snapshots/find-snapshot.ts";
import { keyOf, latestEntries, readableSnapshots } from "../../repository/snapshots/latest-entries.ts";
import { shardText } from "../../repository/snapshots/shard.ts";
import { timeIn } from "../../repository/snapshots/times.ts";
import { emptiedHint } from "../../repository/store/store-as-of.ts";
import { errorJson } from "../../results/error-json.ts";
import { lateShardsJson, restoreRecordJson, unreleasedLossJson } from "../../results/repository-json.ts";
import { countText, formatBytes, groupDigits } from "../../text/text.ts";
import { ambiguousUnit, durationWords, spanText } from "../../time/duration.ts";
import { localTimeText } from "../../time/moment.ts";
import { parseMoment, snapshotName } from "../options/moments.ts";
import { addRepositoryOptions, examples, openRepository, type RepositoryFlags } from "../options/repository-options.ts";
import { passSiteOptions } from "../options/site-options.ts";
import { durationOption, parsePositive } from "../options/values.ts";
import { printLateShards, printShardOnly } from "../output/late-shards.ts";
import { printRestores, printUnreleasedLosses } from "../output/losses.ts";
import { printMessage, printSummary, printText, reportError } from "../output/print-text.ts";
import { printStreamsWithoutBackup } from "../output/site-report.ts";
import { printEntries } from "../output/stream-entries.ts";
import { suggest } from "../output/suggest.ts";
import { renderTable } from "../output/table.ts";
import { type DryRunFlags, type ProgressFlags, runCommand, showProgress } from "../run-command.ts";

interface JsonFlags extends RepositoryFlags {
  readonly json?: boolean;
}

export function registerSnapshots(parent: Command): void {
  const command = addRepositoryOptions(
    parent.command("snapshots").summary("list the backup runs in a repository"),
  ).option("--json", "one JSON document on stdout");
  command.addHelpText("after", examples("snapshots -r /backups/nats"));
  passSiteOptions(command).action(async (flags: JsonFlags) => {
    await runCommand(command, { endsWithReader: true }, async () => {
      const repository = await openRepository(flags);
      const differencesOf = await readDifferences(repository);
      const snapshots = [];
      const damaged: string[] = [];
      const reading = readableSnapshots(repository, await repository.snapshots(), ({ id }) => damaged.push(id));
      for await (const { id, shard, finished, streams, addedBytes, unexpected } of reading) {
        const differing = streams.filter((entry) => differencesOf(entry).length > 0).map(keyOf);
        snapshots.push({
          id,
          ...(shard && { shard: shardText(shard) }),
          finished,
          streams: streams.length,
          added_bytes: addedBytes,
          unexpected,
          differing,
        });
      }
      const restores = await readRestores(repository);
      const losses = unreleasedLosses([...(await latestEntries(repository)).values()], restores);
      const late = await lateShards(repository);
      const log = await logExtent(repository.store);
      const exitCode = damaged.length > 0 ? ExitCode.damaged : ExitCode.ok;
      if (flags.json)
        printSummary("snapshots", exitCode, {
          snapshots,
          damaged,
          ...lateShardsJson(late),
          ...(log && { log }),
          unreleased_losses: losses.map(unreleasedLossJson),
          restores: restores.map(restoreRecordJson),
        });
      else {
        const hasShards = snapshots.some(({ shard }) => shard);
        const rows = snapshots.map(({ id, shard = "", finished, streams, added_bytes, unexpected, differing }) => {
          const notes = [
            ...new Set(unexpected.map(({ account, stream }) => (stream === "*" ? account : stream))),
            ...differing.map((key) => `${key} differs`),
          ];
          const time = new Date(finished);
          const age = `${spanText(Date.now() - time.getTime())} ago`;
          return [
            id,
            ...(hasShards ? [shard] : []),
            localTimeText(time),
            age,
            groupDigits(streams),
            formatBytes(added_bytes),
            notes.join(", "),
          ];
        });
        const columns = [
          "Snapshot",
          ...(hasShards ? ["Shard"] : []),
          "Local time",
          { title: "Age", dropOrder: 1 },
          "Streams",
          { title: "Added", dropOrder: 2 },
        ];
        printText(renderTable([...columns, "Unexpected"], rows));
        const emptied = rows.length + damaged.length === 0 && (await emptiedHint(repository.store, "snapshots/"));
        if (emptied) printMessage(`There is no snapshot. ${suggest(emptied)}\n`);
        const [since, until] = [log?.since, log?.until].map((time) => time && localTimeText(new Date(time)));
        if (log) printText(`\nFollowed changes: ${since} to ${until}.\n\`latest\` and times include them.\n`);
        printRestores(restores);
        printUnreleasedLosses(losses);
        for (const id of damaged)
          printText(suggest(`${id} is damaged. Delete it with: ${shellCommand`relight forget ${id}`}\n`));
      }
      printLateShards(late);
      return exitCode;
    });
  });
}

interface ShowFlags extends JsonFlags {
  readonly at?: Date;
  readonly site?: boolean;
  readonly accountJwt?: string;
}

export function registerShow(parent: Command): void {
  const command = addRepositoryOptions(
    parent
      .command("show")
      .argument("<snapshot>", "", snapshotName)
      .summary("list the streams of a snapshot, or of `latest`")
      .option("--at <time>", "use this time instead of the snapshot's", parseMoment)
      .option("--site", "show the servers, the accounts and the operator's JWT instead")
      .addOption(
        new Option("--account-jwt <account>", "print only the JWT of this account").conflicts(["site", "json"]),
      ),
  ).option("--json", "one JSON document on stdout");
  command.addHelpText("after", examples("show latest -r /backups/nats", "show latest --site"));
  passSiteOptions(command).action(async (snapshot: string, flags: ShowFlags) => {
    await runCommand(command, { endsWithReader: true }, async () => {
      const { statesOf } = await import("../../source/choose-state.ts");
      const repository = await openRepository(flags);
      const states = [...(await statesOf(repository, { snapshot, at: flags.at })).values()];
      const entries = states.map(({ entry }) => entry);
      const { showSite, siteAt } = await import("../show-site.ts");
      const reading = siteAt(repository, snapshot, flags.at);
      if (flags.site || flags.accountJwt !== undefined) return await showSite(await reading, entries, flags);
      const site = await reading.catch(ignoring("REPOSITORY_DAMAGED", "OBJECT_MISSING", "FILE_SYSTEM", "STORE_DENIED"));
      // An older snapshot does not know what was released since.
      const isLatest = snapshot === "latest" && !flags.at;
      const restores = isLatest
        ? entries.flatMap(restoresSince(await readRestores(repository, { after: entries })))
        : [];
      const exitCode = printEntries("show", states, flags.json ?? false, restores);
      if (!flags.json && site) printStreamsWithoutBackup(site, entries);
      if (!flags.json && isLatest) {
        printRestores(restores);
        printUnreleasedLosses(unreleasedLosses(entries, restores));
      }
      if (isLatest) printLateShards(await lateShards(repository));
      else if (!flags.at) await printShardOnly(repository, snapshot);
      return exitCode;
    });
  });
}

interface ForgetFlags extends RepositoryFlags, DryRunFlags {
  readonly keepLast?: number;
  readonly keepHourly?: number;
  readonly keepDaily?: number;
  readonly keepWeekly?: number;
  readonly keepMonthly?: number;
  readonly keepWithin?: number;
  readonly keepMoments?: number;
}

export function registerForget(parent: Command): void {
  const command = addRepositoryOptions(
    parent
      .command("forget")
      .argument("[snapshots...]", "", (name, previous: readonly string[] = []) => [
        ...previous,
        timeIn(name) ? snapshotName(name) : name,
      ])
      .summary("delete snapshots by a policy, or by their ids")
      .description(
        "Deletes the named snapshots, or those that no --keep option keeps. The last backup of every stream stays, even if the stream no\n" +
          "longer exists. Run `relight prune` to free the space.",
      ),
  )
    .option("--keep-last <n>", "keep the last n snapshots", parsePositive)
    .option(
      "--keep-hourly <n>",
      "keep the newest snapshot per hour, for the last n hours with snapshots",
      parsePositive,
    )
    .option("--keep-daily <n>", "the same for days, in UTC", parsePositive)
    .option("--keep-weekly <n>", "the same for weeks", parsePositive)
    .option("--keep-monthly <n>", "the same for months", parsePositive)
    .addOption(durationOption("--keep-within <time>", "keep all snapshots up to this age, e.g. 48h, 30d or 6mo"))
    .addOption(
      durationOption("--keep-moments <time>", "keep every moment of followed streams up to this age (default: 2d)"),
    )
    .option("--dry-run", "say what would be deleted; change nothing")
    .option("--json", "one JSON document on stdout")
    .addHelpText(
      "after",
      "\nExamples:\n  relight forget -r /backups/nats --keep-within 48h --keep-daily 14\n  relight forget -r /backups/nats --keep-last 10 --dry-run\n",
    );
  let typedAge = "";
  command.on("option:keep-within", (typed: string) => {
    typedAge = typed;
  });
  command.action(async (named: readonly string[], flags: ForgetFlags) => {
    await runCommand(command, { validate: () => validatePolicy(named, flags) }, async ({ signal }) => {
      if (flags.keepWithin !== undefined) await explainKeepWithin(flags.keepWithin, typedAge, flags, signal);
      const { forgetSnapshots } = await import("../../repository/retention/forget.ts");
      const repository = await openRepository(flags);
      const ids = await Promise.all(
        named.map(async (name) => (await findSnapshot(repository, name, { exactTime: true })).id),
      );
      const policy = {
        only: ids.length > 0 ? ids : undefined,
        last: flags.keepLast,
        hourly: flags.keepHourly,
        daily: flags.keepDaily,
        weekly: flags.keepWeekly,
        monthly: flags.keepMonthly,
        withinMs: flags.keepWithin,
        momentsMs: flags.keepMoments,
      };
      const all = await forgetSnapshots(repository, policy, { dryRun: flags.dryRun });
      const decisions = all.filter(({ snapshot }) => policy.only?.includes(snapshot.id) ?? true);
      const snapshots = decisions.map(({ snapshot, reasons }) => ({
        id: snapshot.id,
        kept: reasons.length > 0,
        reasons,
      }));
      if (flags.json) printSummary("forget", ExitCode.ok, { dry_run: flags.dryRun ?? false, snapshots });
      else {
        const rows = snapshots.map(({ id, kept, reasons }) => [id, kept ? "kept" : "forgotten", reasons.join(", ")]);
        printText(renderTable(["Snapshot", "", "Why"], rows));
        if (flags.dryRun) printText("Nothing was changed.\n");
      }
      return ExitCode.ok;
    });
  });
}

/** "6m" is minutes here, and months in restic. On a terminal it asks before it deletes by that. Throws CANCELLED. */
async function explainKeepWithin(
  ms: number,
  typed: string,
  { dryRun, json }: DryRunFlags,
  signal: AbortSignal,
): Promise<void> {
  const slip = ambiguousUnit(typed);
  if (slip?.unit !== "m") {
    if (!json) printMessage(`Keeping all snapshots of the last ${durationWords(ms)}.\n`);
    return;
  }
  const warning = `warning: --keep-within ${typed} means ${durationWords(ms)}, as m is minutes and not months; ${slip.advice}`;
  if (dryRun || json || !process.stdin.isTTY || !process.stderr.isTTY) return printMessage(`${warning}\n`);
  const { confirm } = await import("../confirm.ts");
  if (!(await confirm([warning], signal))) throw new RelightError("CANCELLED", "nothing was deleted");
}

function validatePolicy(
  named: readonly string[],
  { keepLast, keepHourly, keepDaily, keepWeekly, keepMonthly, keepWithin }: ForgetFlags,
): void {
  const rules = [keepLast, keepHourly, keepDaily, keepWeekly, keepMonthly, keepWithin];
  const hasRule = rules.some((rule) => rule !== undefined);
  if (hasRule && named.length > 0) throw new RelightError("USAGE", "name snapshots or give --keep options, not both");
  if (hasRule || named.length > 0) return;
  throw new RelightError("USAGE", "no --keep option is given", {
    hint: "For example: relight forget --keep-within 48h --keep-daily 14 --keep-monthly 12",
  });
}

interface PruneFlags extends RepositoryFlags, ProgressFlags, DryRunFlags {
  readonly grace: number;
}

export function registerPrune(parent: Command): void {
  const command = addRepositoryOptions(
    parent
      .command("prune")
      .summary("delete data that no snapshot needs, in two steps")
      .description(
        "Deletes data that no snapshot needs. A running backup may still use that data, so the first prune only\n" +
          "marks it. A prune after the grace period deletes it.",
      ),
  )
    .addOption(durationOption("--grace <time>", "time between the two steps", "24h"))
    .option("--dry-run", "say what would be deleted; change nothing")
    .option("--no-progress", "log lines instead of a progress bar")
    .option("--json", "one JSON document on stdout");
  command.addHelpText("after", examples("prune -r /backups/nats", "prune -r /backups/nats --dry-run"));
  command.action(async (flags: PruneFlags) => {
    await runCommand(command, {}, async () => {
      const { pruneRepository } = await import("../../repository/retention/prune.ts");
      const { grace: graceMs, dryRun } = flags;
      const repository = await openRepository(flags);
      using progress = showProgress(flags);
      const phases = { snapshots: "reading", packs: "deleting" };
      const pruned = await pruneRepository(repository, {
        graceMs,
        dryRun,
        onProgress: (label, done, total) =>
          progress.update({ label, phase: phases[label], done, total, counted: true }),
      });
      progress.clear();
      const { kept, deleted, noted, locked, renewedLocks, lockFailure, lockWarning } = pruned;
      if (lockWarning) printMessage(`warning: ${lockWarning}\n`);
      if (flags.json) {
        const packs = { kept, deleted, deleted_later: noted, locked };
        const locks = {
          locks_renewed: renewedLocks,
          lock_failure: lockFailure && errorJson(lockFailure),
          lock_warning: lockWarning,
        };
        printSummary("prune", lockFailure?.exitCode ?? ExitCode.ok, { dry_run: dryRun ?? false, ...packs, ...locks });
        return lockFailure ? reportError(lockFailure) : ExitCode.ok;
      }
      const size = ({ packs, bytes }: typeof kept): string => `${countText(packs, "pack")}, ${formatBytes(bytes)}`;
      printText(
        `Needed: ${size(kept)}\nDeleted: ${size(deleted)}\nNot needed, and deleted by a later prune: ${size(noted)}\n`,
      );
      if (locked.packs > 0) {
        printText(`The store refused to delete ${size(locked)}. They are locked, or you lack the permission.\n`);
      }
      if (renewedLocks > 0) printText(`Locked anew: ${countText(renewedLocks, "object")}\n`);
      return lockFailure ? reportError(lockFailure) : ExitCode.ok;
    });
  });
}
