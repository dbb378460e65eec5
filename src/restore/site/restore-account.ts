import { ignoring, isRelightError, type RelightError } from "../../errors.ts";
import { accountNameOf } from "../../jetstream/accounts/account-name.ts";
import type { ConnectedAs } from "../../jetstream/connected-as.ts";
import type { Session } from "../../jetstream/session.ts";
import { siteOf } from "../../jetstream/site-of.ts";
import type { Repository } from "../../repository/repository.ts";
import type { LateShard } from "../../repository/runs/late-shards.ts";
import type { StreamName } from "../../repository/snapshots/kept-backups.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { ExpiredEvent } from "../../source/expired-streams.ts";
import { findLatestTime } from "../../source/latest-time.ts";
import type { LostMessages } from "../../source/stream-reader.ts";
import { clockOf, type EventContext } from "../../system/context.ts";
import { type BackupRequest, chooseBackups, optionsToRestore, selectBackups } from "../choose/choose-backups.ts";
import { lossReportOf } from "../job/restore-result.ts";
import { runTasks } from "../job/schedule.ts";
import type { Times } from "../journal/run-place.ts";
import { accountTarget } from "../journal/run-record.ts";
import { joinReports, type LossReport } from "../plan/loss-report.ts";
import {
  awaitWorkersOf,
  type RestoreEvent,
  restoreErrors,
  restoreSources,
  type SourcesRequest,
  withTimes,
} from "../restore-sources.ts";
import type { StreamRestoreResult } from "../restore-streams.ts";
import { type Chosen, dateOf, joinRun, lateAt, mayLackStreams, type RunEvent, type RunRequest } from "./join-run.ts";
import { openLossReports } from "./open-loss-reports.ts";
import { planSiteSteps } from "./plan-steps.ts";
import { type PlannedPart, sizeStates } from "./shards/plan-parts.ts";
import type { RestoreShard, ShardEnd } from "./shards/restore-shard.ts";
import { unfinishedFirstBackups, unsavedReport } from "./unsaved-streams.ts";

export interface AccountRequest extends RunRequest {
  readonly options: Omit<SourcesRequest, "sources">;
  readonly connected: ConnectedAs;
}

export type AccountEvent =
  | RunEvent
  | RestoreEvent
  | ExpiredEvent
  /** These streams are left out, because the account no longer had them. */
  | { readonly kind: "gone"; readonly streams: readonly { readonly stream: string }[] }
  /** A copy has waited in vain for its origin in another shard. It gets no other result. */
  | { readonly kind: "given-up"; readonly result: StreamRestoreResult; readonly error: RelightError };

export interface RestoredAccount {
  readonly results: readonly StreamRestoreResult[];
  /** What `salvage` has left out. */
  readonly lost: readonly LostMessages[];
  readonly late: readonly LateShard[];
  /** The streams that were left out, because their backups have expired. */
  readonly expired: readonly StreamName[];
  /** The backups that were restored lack something. */
  readonly isPartial: boolean;
  readonly route: RunRequest["route"];
  readonly shard: ShardEnd | undefined;
  /** See `lossReportOf`. It also has the streams that were left out, because the account no longer had them. */
  readonly lossReport?: LossReport | undefined;
}

/** What all shards agree on besides the streams. */
interface AccountFacts {
  readonly times: Times;
  readonly gone: readonly { readonly stream: string }[];
  readonly expired?: readonly StreamName[] | undefined;
}

/**
 * Restores streams from a repository into one account, or a shard's part of them. The same call finishes a run that was
 * killed, from any host. Throws what `joinRun`, `selectBackups` and `restoreSources` throw.
 */
export async function restoreAccount(
  context: EventContext<AccountEvent>,
  session: Session,
  repository: Repository,
  request: AccountRequest,
): Promise<RestoredAccount> {
  const { api } = session;
  const begun = new Date(clockOf(context).now());
  await using run = await joinRun(context, repository, request, {
    session,
    target: accountTarget(request.connected),
    site: siteOf(api),
    findStream: ({ name }) => api.findStream(name),
    existing: async (states) => {
      const { streams, missing } = await api.streams();
      const live = new Set([...streams.map(({ config }) => config.name), ...missing]);
      const { as, config } = request.options.choices;
      return states.map(({ entry }) => as ?? config?.name ?? entry.stream).filter((name) => live.has(name));
    },
    choose: (times) => choose(repository, request, times),
    share: async ({ states, facts }) => ({ streams: await sizeStates(repository, states), facts }),
  });
  const { facts, shard, journal } = run;
  // Also in a merge that joins the plan of another restore, and would have brought them back by itself.
  if (facts.gone.length > 0) context.onEvent?.({ kind: "gone", streams: facts.gone });
  const { expired = [] } = facts;
  if (expired.length > 0) context.onEvent?.({ kind: "expired", streams: expired });
  const late = await lateAt(repository, request, facts.times);
  const account = run.part[0]?.state.entry.account ?? "";
  const results: StreamRestoreResult[] = [];
  const lost: LostMessages[] = [];
  const restored = new Map<string, number>();
  const reported = new Set<string>();
  const tellShards = (result: StreamRestoreResult): void => {
    if (!reported.has(result.stream)) shard?.report(keyOf({ account, stream: result.stream }), result);
    reported.add(result.stream);
  };
  const onEvent = (event: AccountEvent): void => {
    if (event.kind === "given-up") results.push(event.result);
    context.onEvent?.(event);
    if (event.kind === "result") tellShards(event.result);
  };
  const restore = async (streams: ReadonlySet<PlannedPart>): Promise<void> => {
    const states = [...streams].map(({ state }) => state);
    const chosen = await chooseBackups(repository, session, backupRequest(request, facts.times), { states });
    const own = await restoreSources({ ...context, onEvent }, session, {
      ...request.options,
      ...(await optionsToRestore(repository, chosen, request.salvage ? (one) => lost.push(one) : undefined)),
      choices: withTimes({ ...request.options.choices, ...chosen.choices }, facts.times),
      shared: { ...request.options.shared, journal, restored },
      account,
      total: shard?.plan.streams,
    });
    for (const result of own) results.push(result);
    // Other shards do not wait for workers.
    for (const result of own) tellShards(result);
  };
  await runTasks(stepsOf(run.part, request.options.choices.dryRun), {
    capacity: 1,
    waitFor: ({ streams }) =>
      shard && !request.options.choices.dryRun ? awaitOrigins({ onEvent }, shard, streams, restored) : undefined,
    work: async ({ streams }) => (streams.size > 0 ? await restore(streams) : undefined),
  });
  const isPartial = lost.length > 0 || expired.length > 0 || mayLackStreams(request, late);
  const end = await run.end(restoreErrors(results));
  const report = lossReportOf(results);
  const gone = report ? facts.gone.map(({ stream }) => keyOf({ account, stream })) : [];
  const unsaved = report ? await unsavedReports(session, repository, request, account, begun) : [];
  const lossReport = report && joinReports([report, ...(await openLossReports(repository, gone)).values(), ...unsaved]);
  return {
    results: await awaitWorkersOf(context, results),
    lost,
    late,
    expired,
    isPartial,
    route: request.route,
    shard: end,
    lossReport,
  };
}

/** A restore of all streams reports the lost streams that have no backup. With shards, only the first shard does. */
async function unsavedReports(
  { api }: Session,
  repository: Repository,
  { snapshot, streams, at, shard }: AccountRequest,
  account: string,
  begun: Date,
): Promise<readonly LossReport[]> {
  if (snapshot !== "latest" || at !== undefined || streams.length > 0 || shard?.index) return [];
  const reports: LossReport[] = [];
  for (const stream of await unfinishedFirstBackups(repository, account, begun)) {
    if (!(await api.findStream(stream).catch(ignoring()))) reports.push(unsavedReport(stream, begun.toISOString()));
  }
  return reports;
}

function backupRequest(request: AccountRequest, { at, latestAt }: Times): BackupRequest {
  const { snapshot, streams, options, connected } = request;
  const purpose = options.choices.ifExists === "merge" ? "merge" : "restore";
  return { purpose, snapshot, streams, at: dateOf(at), latestAt: dateOf(latestAt), account: accountNameOf(connected) };
}

/** Backups go on meanwhile, and take the streams that are not back yet for deleted. So "latest" gets a time too. */
async function choose(repository: Repository, request: AccountRequest, given: Times): Promise<Chosen<AccountFacts>> {
  const times = { ...given, latestAt: given.latestAt ?? (await findLatestTime(repository))?.toISOString() };
  let expired: readonly StreamName[] | undefined;
  const { states, gone = [] } = await selectBackups(repository, {
    ...backupRequest(request, times),
    onExpired: (streams) => {
      expired = streams;
    },
  });
  return { states, facts: { times, gone: gone.map(({ stream }) => ({ stream })), expired } };
}

/** First the streams that need no other shard, and then the copies that do. A copy is planned when its origin is there. */
function stepsOf(part: readonly PlannedPart[], dryRun: boolean | undefined) {
  const byKey = new Map(part.map((one) => [one.key, one]));
  const ordered = part.map(({ key, origins, awaits }) => {
    return { key, account: "", origins, priority: 0, waits: awaits.length > 0 && !dryRun };
  });
  return planSiteSteps(ordered, false).map(({ streams }, index) => ({
    key: String(index),
    after: [String(index - 1)],
    streams: new Set(streams.map((key) => byKey.get(key) as PlannedPart)),
  }));
}

/** Removes the copies from `streams` that wait in vain, and their own copies. Adds the origins to `restored`. */
async function awaitOrigins(
  { onEvent }: EventContext<AccountEvent>,
  { origins }: RestoreShard<unknown>,
  streams: Set<PlannedPart>,
  restored: Map<string, number>,
): Promise<void> {
  const failures = new Map<string, RelightError>();
  for (const copy of streams) {
    try {
      const [inherited] = copy.origins.flatMap((key) => failures.get(key) ?? []);
      if (inherited) throw inherited;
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
