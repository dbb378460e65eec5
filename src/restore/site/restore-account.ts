import { ignoring, isRelightError, type RelightError } from "../../errors.ts";
import { accountNameOf } from "../../jetstream/accounts/account-name.ts";
import type { ConnectedAs } from "../../jetstream/connected-as.ts";
import type { Session } from "../../jetstream/session.ts";
import { siteOf } from "../../jetstream/site-of.ts";
import type { Repository } from "../../repository/repository.ts";
import type { LateShard } from "../../repository/runs/late-shards.ts";
import type { StreamName } from "../../repository/snapshots/kept-backups.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { StreamState } from "../../source/choose-state.ts";
import type { ExcludedEvent } from "../../source/exclude-streams.ts";
import type { ExpiredEvent } from "../../source/expired-streams.ts";
import type { LostMessages } from "../../source/parts-reader.ts";
import { clockOf, type EventContext } from "../../system/context.ts";
import { type BackupRequest, selectBackups } from "../choose/choose-backups.ts";
import { refuseForeignStreams } from "../choose/foreign-streams.ts";
import { lossReportOf } from "../job/restore-result.ts";
import { runTasks } from "../job/schedule.ts";
import type { Times } from "../journal/run-place.ts";
import { accountTarget } from "../journal/run-record.ts";
import { joinReports, type LossReport } from "../plan/loss-report.ts";
import { restoreFromRepository } from "../restore-from-repository.ts";
import {
  awaitWorkersOf,
  type RestoreEvent,
  restoreErrors,
  type SourcesRequest,
  withTimes,
} from "../restore-sources.ts";
import type { StreamRestoreResult } from "../restore-streams.ts";
import {
  type Chosen,
  dateOf,
  findLateBackupShards,
  type JoinedRun,
  joinRun,
  mayLackStreams,
  type RunEvent,
  type RunRequest,
} from "./join-run.ts";
import { openLossReports } from "./open-loss-reports.ts";
import { planSiteSteps } from "./plan-steps.ts";
import { type PlannedPart, sizeStates } from "./shards/plan-parts.ts";
import type { RestoreShard, ShardEnd } from "./shards/restore-shard.ts";
import { unfinishedFirstBackups, unsavedReport } from "./unsaved-streams.ts";

export interface AccountRequest extends RunRequest {
  readonly options: Omit<SourcesRequest, "sources">;
  readonly connected: ConnectedAs;
  /** Replaces the question of `options` if a merge would create a stream that may only have failed to load. */
  readonly agreeToOverwrite?: (() => Promise<boolean>) | undefined;
}

export type AccountEvent =
  | RunEvent
  | RestoreEvent
  | ExpiredEvent
  | ExcludedEvent
  /** These streams are left out, because the account no longer had them. */
  | { readonly kind: "gone"; readonly streams: readonly { readonly stream: string }[] }
  /** A merge will create these streams. They may only have failed to load, and their files would be overwritten. */
  | { readonly kind: "maybe-not-loaded"; readonly streams: readonly string[] }
  /** A mirror or source has failed, because another shard did not restore its origin. It gets no other result. */
  | { readonly kind: "given-up"; readonly result: StreamRestoreResult; readonly error: RelightError };

export interface RestoredAccount {
  readonly results: readonly StreamRestoreResult[];
  /** The damaged messages that `--salvage` has skipped. */
  readonly lost: readonly LostMessages[];
  readonly late: readonly LateShard[];
  /** The streams that were left out, because their backups have expired. */
  readonly expired: readonly StreamName[];
  readonly excluded: readonly StreamName[];
  /** The restored backups are known to be incomplete. */
  readonly isPartial: boolean;
  readonly route: RunRequest["route"];
  readonly shard: ShardEnd | undefined;
  /** See `lossReportOf`. It also has the streams that were left out, as deleted or excluded. */
  readonly lossReport?: LossReport | undefined;
}

/** The results of the selection that all shards share, besides the streams. */
interface AccountFacts {
  readonly times: Times;
  readonly gone: readonly { readonly stream: string }[];
  readonly expired?: readonly StreamName[] | undefined;
  readonly excluded?: readonly StreamName[] | undefined;
}

/**
 * Restores streams from a repository into one account, or a shard's part of them. Repeating the call, on any host,
 * resumes an interrupted run. Throws ACCOUNT_MISMATCH, and what `joinRun`, `selectBackups` and
 * `restoreFromRepository` throw.
 */
export async function restoreAccount(
  context: EventContext<AccountEvent>,
  session: Session,
  repository: Repository,
  request: AccountRequest,
): Promise<RestoredAccount> {
  const { api } = session;
  const startedAt = new Date(clockOf(context).now());
  await using run = await joinRun(context, repository, request, {
    session,
    target: accountTarget(request.connected),
    site: siteOf(api),
    findStream: ({ name }) => api.findStream(name),
    existing: (states) => existingNames(session, request, states),
    choose: async (times) => {
      const backups = { ...backupRequest(request, times), logins: session.logins };
      const chosen = await choose(repository, backups, times);
      const isNamedTarget = request.route?.isAcross && request.route.areNamed;
      await refuseForeignStreams(repository, chosen.states, backups, { isNamedTarget });
      return chosen;
    },
    share: async ({ states, facts }) => ({ streams: await sizeStates(repository, states), facts }),
  });
  const { gone, expired = [], excluded = [], times } = run.facts;
  // A merge normally includes deleted streams, but skips them too if it has joined another restore's plan.
  if (gone.length > 0) context.onEvent?.({ kind: "gone", streams: gone });
  if (expired.length > 0) context.onEvent?.({ kind: "expired", streams: expired });
  if (excluded.length > 0) context.onEvent?.({ kind: "excluded", streams: excluded });
  const late = await findLateBackupShards(repository, request, times);

  const account = run.part[0]?.state.entry.account ?? "";
  const restore = { session, repository, request, run, account, startedAt };
  const { results, lost } = await restorePart(context, restore);
  const shardEnd = await run.end(restoreErrors(results));
  const lossReport = await buildLossReport(restore, results);
  return {
    results: await awaitWorkersOf(context, results),
    lost,
    late,
    expired,
    excluded,
    isPartial: lost.length > 0 || expired.length > 0 || mayLackStreams(request, late),
    route: request.route,
    shard: shardEnd,
    lossReport,
  };
}

interface AccountRestore {
  readonly session: Session;
  readonly repository: Repository;
  readonly request: AccountRequest;
  readonly run: JoinedRun<AccountFacts>;
  /** The account of the backups. */
  readonly account: string;
  readonly startedAt: Date;
}

/** The target names that are taken, including those of streams that do not respond. */
async function existingNames(
  { api }: Session,
  request: AccountRequest,
  states: readonly StreamState[],
): Promise<string[]> {
  const { streams, missing } = await api.streams();
  const takenNames = new Set([...streams.map(({ config }) => config.name), ...missing]);
  const { as, config } = request.options.choices;
  const targetNames = states.map(({ entry }) => as ?? config?.name ?? entry.stream);
  return targetNames.filter((name) => takenNames.has(name));
}

/** Restores the streams of this process, and reports each result to the other shards once. */
async function restorePart(
  context: EventContext<AccountEvent>,
  { session, repository, request, run, account }: AccountRestore,
): Promise<Pick<RestoredAccount, "results" | "lost">> {
  const { facts, shard, journal } = run;
  const { options } = request;
  const { dryRun } = options.choices;
  const results: StreamRestoreResult[] = [];
  const lost: LostMessages[] = [];
  const onLost = request.salvage ? (messages: LostMessages) => lost.push(messages) : undefined;
  const restoredOrigins = new Map<string, number>();
  const reportedStreams = new Set<string>();

  const reportToShards = (result: StreamRestoreResult): void => {
    if (!reportedStreams.has(result.stream)) shard?.report(keyOf({ account, stream: result.stream }), result);
    reportedStreams.add(result.stream);
  };
  const onEvent = (event: AccountEvent): void => {
    if (event.kind === "given-up") results.push(event.result);
    context.onEvent?.(event);
    if (event.kind === "result") reportToShards(event.result);
  };
  const restoreStep = async (streams: ReadonlySet<PlannedPart>): Promise<void> => {
    if (streams.size === 0) return;
    const { results: stepResults } = await restoreFromRepository({ ...context, onEvent }, session, repository, {
      backups: backupRequest(request, facts.times),
      selected: { states: [...streams].map(({ state }) => state) },
      options: {
        ...options,
        choices: withTimes(options.choices, facts.times),
        shared: { ...options.shared, journal, restored: restoredOrigins },
        account,
        total: shard?.plan.streams,
      },
      onChosen: ({ maybeNotLoaded }) => {
        if (maybeNotLoaded.length > 0) onEvent({ kind: "maybe-not-loaded", streams: maybeNotLoaded });
      },
      onLost,
      agreeToOverwrite: request.agreeToOverwrite,
      defersWorkers: true,
    });
    for (const result of stepResults) {
      results.push(result);
      // The result event may still be waiting for the stream's workers, which must not delay other shards.
      reportToShards(result);
    }
  };

  await runTasks(stepsOf(run.part, dryRun), {
    capacity: 1,
    waitFor: ({ streams }) =>
      shard && !dryRun ? awaitOrigins({ onEvent }, shard, streams, restoredOrigins) : undefined,
    work: ({ streams }) => restoreStep(streams),
  });
  return { results, lost };
}

/** Combines the reports of the restored streams with those of deleted and excluded streams, and streams without a backup. */
async function buildLossReport(
  restore: AccountRestore,
  results: readonly StreamRestoreResult[],
): Promise<LossReport | undefined> {
  const { repository, request, run, account } = restore;
  const restoredReport = lossReportOf(results);
  if (!restoredReport) return undefined;
  const unsaved = await unsavedReports(restore);
  const goneKeys = run.facts.gone.map(({ stream }) => keyOf({ account, stream }));
  // A merge restores deleted streams too, unless a successor has taken their subjects.
  const wantsDeleted =
    request.snapshot === "latest" && request.at === undefined && request.options.choices.ifExists !== "merge";
  const goneReports = await openLossReports(repository, goneKeys, wantsDeleted ? { isWanted: true } : {});
  const excludedReports = await openLossReports(repository, (run.facts.excluded ?? []).map(keyOf));
  return joinReports([restoredReport, ...goneReports.values(), ...excludedReports.values(), ...unsaved]);
}

/** A restore of all streams reports the lost streams that have no backup. With shards, only the first shard does. */
async function unsavedReports(restore: AccountRestore): Promise<readonly LossReport[]> {
  const { session, repository, request, account, startedAt } = restore;
  const restoresAllLatest = request.snapshot === "latest" && request.at === undefined && request.streams.length === 0;
  const isFirstShard = !request.shard?.index;
  if (!restoresAllLatest || !isFirstShard) return [];
  const reports: LossReport[] = [];
  for (const stream of await unfinishedFirstBackups(repository, account, startedAt)) {
    const live = await session.api.findStream(stream).catch(ignoring());
    if (!live) reports.push(unsavedReport(stream, startedAt.toISOString()));
  }
  return reports;
}

function backupRequest(request: AccountRequest, { at, latestAt }: Times): BackupRequest {
  const { snapshot, streams, exclude, options, connected } = request;
  const purpose = options.choices.ifExists === "merge" ? "merge" : "restore";
  return {
    purpose,
    snapshot,
    streams,
    exclude,
    at: dateOf(at),
    latestAt: dateOf(latestAt),
    account: accountNameOf(connected),
  };
}

async function choose(repository: Repository, request: BackupRequest, pinned: Times): Promise<Chosen<AccountFacts>> {
  const { states, gone = [], expired, excluded, latestAt } = await selectBackups(repository, request);
  const times = { ...pinned, latestAt: latestAt?.toISOString() };
  return { states, facts: { times, gone: gone.map(({ stream }) => ({ stream })), expired, excluded } };
}

/** Splits the streams into sequential steps: first those that need no other shard, then the copies that do. */
function stepsOf(part: readonly PlannedPart[], dryRun: boolean | undefined) {
  const byKey = new Map(part.map((stream) => [stream.key, stream]));
  const ordered = part.map(({ key, origins, awaits }) => {
    return { key, account: "", origins, priority: 0, waits: awaits.length > 0 && !dryRun };
  });
  const keepCopiesWithOrigins = false;
  return planSiteSteps(ordered, keepCopiesWithOrigins).map(({ streams }, index) => ({
    key: String(index),
    after: [String(index - 1)],
    streams: new Set(streams.map((key) => byKey.get(key) as PlannedPart)),
  }));
}

/**
 * Waits for the origins that other shards restore, and adds their last sequences to `restored`. If an origin fails,
 * its direct and indirect copies fail too, and are removed from `streams`.
 */
async function awaitOrigins(
  { onEvent }: EventContext<AccountEvent>,
  { origins }: RestoreShard<unknown>,
  streams: Set<PlannedPart>,
  restored: Map<string, number>,
): Promise<void> {
  const failures = new Map<string, RelightError>();
  for (const copy of streams) {
    try {
      const [originFailure] = copy.origins.flatMap((key) => failures.get(key) ?? []);
      if (originFailure) throw originFailure;
      for (const origin of copy.awaits) {
        const { key, lastSequence } = await origins.wait(origin);
        if (lastSequence !== undefined) restored.set(key.slice(key.lastIndexOf("/") + 1), lastSequence);
      }
    } catch (error) {
      if (!isRelightError(error, "SHARD_SILENT", "ORIGIN_NOT_RESTORED")) throw error;
      streams.delete(copy);
      failures.set(copy.key, error);
      onEvent?.({ kind: "given-up", result: { stream: copy.state.entry.stream, status: "failed", error }, error });
    }
  }
}
