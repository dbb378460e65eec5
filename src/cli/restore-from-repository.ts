import { accountName } from "../backup/repository/account-name.ts";
import { ExitCode, type RelightError } from "../errors.ts";
import { siteOf } from "../jetstream/site-of.ts";
import { readPriorities } from "../repository/reports/targets.ts";
import type { Repository } from "../repository/repository.ts";
import { type LateShard, lateShards, shardsLateFor } from "../repository/runs/late-shards.ts";
import { keyOf } from "../repository/snapshots/latest-entries.ts";
import type { Shard } from "../repository/snapshots/shard.ts";
import { timeIn } from "../repository/snapshots/times.ts";
import type { StreamRestoreResult } from "../restore/restore-streams.ts";
import { withLosses } from "../restore/undo/find-accidents.ts";
import { exitCodeOf } from "../results/exit-code-of.ts";
import { lateShardsJson } from "../results/repository-json.ts";
import { restoreResultJson } from "../results/restore-result-json.ts";
import type { ShardJson } from "../results/summary-json.ts";
import type { StreamState } from "../source/choose-state.ts";
import { latestTime } from "../source/latest-time.ts";
import { repositorySources } from "../source/repository-source.ts";
import { selectStreams } from "../source/select-streams.ts";
import type { LostMessages } from "../source/stream-reader.ts";
import { type OneStreamFlags, oneStreamOptions } from "./options/one-stream-options.ts";
import type { RestoreFlags } from "./options/restore-options.ts";
import type { RestoreShardFlags } from "./options/shard-option.ts";
import { usesSite } from "./options/site-options.ts";
import { printLateShards, printShardOnly, printUnfinishedShards } from "./output/late-shards.ts";
import { exitCodeOfSalvage, lostJson, printGone, printLost } from "./output/left-out.ts";
import { printJson, printMessage, printSummary } from "./output/print-text.ts";
import type { SessionContext } from "./run-command.ts";
import { openJournal, type RunRestore, runRestore } from "./run-restore.ts";
import type { Times } from "./run-restore-shard.ts";

interface Flags extends RestoreFlags, OneStreamFlags, RestoreShardFlags {
  readonly at?: Date;
  readonly salvage?: boolean;
  readonly safetySnapshot?: boolean;
}

interface Request {
  readonly snapshot: string;
  /** The same as it was typed: "2h" is another time in each run. */
  readonly typed: string;
  readonly streams: readonly string[];
  readonly safetyDirectory: string;
}

interface Job extends Request {
  readonly context: SessionContext;
  readonly repository: Repository;
  readonly flags: Flags;
  readonly account: string;
  /** What `--salvage` has left out so far. */
  readonly lost: LostMessages[];
}

interface Outcome {
  readonly results: readonly StreamRestoreResult[];
  readonly exitCode: ExitCode;
  readonly late: readonly LateShard[];
  readonly shard?: ShardJson;
}

/** `relight restore` into one account. */
export async function restoreFromRepository(
  context: SessionContext,
  opening: Promise<Repository>,
  flags: Flags,
  request: Request,
): Promise<ExitCode> {
  const [repository, account] = await Promise.all([opening, accountName(context.session.api)]);
  const job: Job = { ...request, context, repository, flags, account, lost: [] };
  const { results, late, shard, ...outcome } = await (flags.shard ? restoreShard(job, flags.shard) : restoreAll(job));
  // A shard that has never made a backup may have had streams.
  const isPartial = request.streams.length === 0 && late.some(({ lacksBackup }) => lacksBackup);
  const exitCode = outcome.exitCode || exitCodeOfSalvage(job.lost) || (isPartial ? ExitCode.incomplete : ExitCode.ok);
  printLateShards(late, { withCure: false });
  const summary = { streams: results.map(restoreResultJson), lost: job.lost.map(lostJson), ...lateShardsJson(late) };
  if (flags.json) return printSummary("restore", exitCode, { ...summary, ...(shard && { shard }) });
  printLost(job.lost);
  if (shard && !flags.dryRun) printUnfinishedShards(shard);
  return exitCode;
}

async function restoreAll(job: Job): Promise<Outcome> {
  const { context, repository, flags, typed, streams } = job;
  const journal = await openJournal(context, [repository.config.id, typed, ...streams], flags, typed);
  const states = await select(job, journal.times);
  const late = await lateAt(job, journal.times);
  const results = await restoreStates(job, states, journal.times, { journal, total: states.length });
  return { results, late, exitCode: exitCodeOf(errorsOf(results), results.length) };
}

async function restoreShard(job: Job, shard: Shard): Promise<Outcome> {
  const { joinRestore, endRestore, timesOf } = await import("./run-restore-shard.ts");
  const { sizeStates } = await import("../restore/shards/plan-parts.ts");
  const { restorePart } = await import("../restore/shards/restore-part.ts");
  const {
    context: {
      command,
      session: { api },
      signal,
    },
    repository,
  } = job;
  const flags = { ...job.flags, shard };
  await using joined = await joinRestore(command, repository, flags, {
    snapshot: job.typed,
    what: [job.account, job.streams],
    site: siteOf(api),
    signal,
    findStream: ({ name }) => api.findStream(name),
    select: async () => {
      const times = timesOf(command);
      let gone: readonly { readonly stream: string }[] = [];
      const states = await select(job, times, (entries) => {
        gone = entries.map(({ stream }) => ({ stream }));
      });
      return { streams: await sizeStates(repository, states), facts: { times, gone } };
    },
  });
  const {
    facts: { times, gone },
    streams: total,
  } = joined.plan;
  // Also in a merge that joins the plan of another restore, and would have brought them back by itself.
  if (gone.length > 0) printGone(gone);
  const late = await lateAt(job, times);
  const account = joined.part[0]?.state.entry.account ?? "";
  const journal = await joined.journalFor(api, account);
  const restore = (states: readonly StreamState[], restored?: Map<string, number>) =>
    restoreStates(job, states, times, {
      journal,
      total,
      restored,
      isPart: true,
      onResult: (result) => joined.report(keyOf({ account, stream: result.stream }), result),
    });
  const results = flags.dryRun
    ? await restore(joined.part.map(({ state }) => state))
    : await restorePart(joined, restore, (result, error) => {
        if (flags.json) printJson({ type: "result", ...restoreResultJson(result) });
        else printMessage(`relight: "${result.stream}" is not restored: ${error.message}\n   hint: ${error.hint}\n`);
      });
  return { results, late, ...(await endRestore(joined, shard, errorsOf(results))) };
}

const errorsOf = (results: readonly StreamRestoreResult[]): RelightError[] =>
  results.flatMap((result) => ("error" in result && result.error ? [result.error] : []));

const isLatest = ({ snapshot }: Job, { at }: Times): boolean => snapshot === "latest" && !at;
const isLatestMerge = (job: Job, times: Times): boolean => job.flags.ifExists === "merge" && isLatest(job, times);

/** Adds the times that are missing. Backups go on meanwhile, and take the streams that are not back yet for deleted. */
async function select(job: Job, times: Times, onGone = printGone): Promise<readonly StreamState[]> {
  const { repository, flags, snapshot, streams, account } = job;
  times.at ??= (flags.at ?? timeIn(snapshot))?.toISOString();
  times.latestAt ??= (await latestTime(repository))?.toISOString();
  const [at, latestAt] = [times.at, times.latestAt].map((time) => (time ? new Date(time) : undefined));
  const selection = { snapshot, at, latestAt, streams, account };
  const states = await selectStreams(repository, {
    ...selection,
    onGone,
    withGone: isLatestMerge(job, times),
    withSafety: flags.ifExists === "merge",
  });
  if (!at && streams.length === 0) await printShardOnly(repository, snapshot);
  return states;
}

async function lateAt(job: Job, times: Times): Promise<readonly LateShard[]> {
  if (times.at) return await shardsLateFor(job.repository, new Date(times.at));
  return isLatest(job, times) && times.latestAt
    ? await lateShards(job.repository, new Date(), new Date(times.latestAt))
    : [];
}

/** `total`: how many streams all shards restore. */
async function restoreStates(
  job: Job,
  states: readonly StreamState[],
  times: Times,
  { total, ...options }: Pick<RunRestore, "journal" | "restored" | "isPart" | "onResult"> & { readonly total: number },
): Promise<StreamRestoreResult[]> {
  const { context, repository, flags, account, safetyDirectory, lost } = job;
  const merged = isLatestMerge(job, times) ? await withLosses(repository, context.session, states) : states;
  const priorityOf = states.length > 1 ? await readPriorities(repository) : () => 0;
  const entries = new Map(states.map(({ entry }) => [entry.stream, entry]));
  return await runRestore(context, flags, {
    ...options,
    ...(await oneStreamOptions(flags, total)),
    untilTime: times.untilTime,
    repository,
    safetyDirectory,
    // The restore of a directory has no way into an account of a site, so it could not put the stream back.
    safetySnapshot:
      flags.safetySnapshot ??
      (usesSite(context.command) && !flags.safetyDir && !context.command.getOptionValue("asOf")),
    account: states[0]?.entry.account,
    sources: repositorySources(repository, merged, flags.salvage ? (one) => lost.push(one) : undefined),
    priority: ({ stream }) => priorityOf(entries.get(stream) ?? { account, stream }),
  });
}
