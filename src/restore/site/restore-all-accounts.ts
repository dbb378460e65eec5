import { RelightError } from "../../errors.ts";
import { streamsOfSite } from "../../jetstream/accounts/site.ts";
import type { SiteAccess } from "../../jetstream/accounts/site-access.ts";
import { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { siteOf } from "../../jetstream/site-of.ts";
import { readPriorities } from "../../repository/reports/targets.ts";
import type { Repository } from "../../repository/repository.ts";
import type { LateShard } from "../../repository/runs/late-shards.ts";
import { readAccountNames } from "../../repository/sites/site-records.ts";
import type { StreamName } from "../../repository/snapshots/kept-backups.ts";
import type { ExcludedEvent } from "../../source/exclude-streams.ts";
import type { ExpiredEvent } from "../../source/expired-streams.ts";
import type { LostMessages } from "../../source/parts-reader.ts";
import { type Context, clockOf, type EventContext } from "../../system/context.ts";
import { statesToMerge } from "../choose/choose-backups.ts";
import { chooseStarts, findCopies } from "../choose/choose-starts.ts";
import { withFirst } from "../job/priority-streams.ts";
import type { StreamRestoreEvent } from "../plan/restore-plan.ts";
import { type ProgressEvent, withTimes } from "../restore-sources.ts";
import { chooseSite, type SiteFacts, shareSite } from "./choose-site-backup.ts";
import {
  findLateBackupShards,
  type JoinedRun,
  joinRun,
  mayLackStreams,
  type RunEvent,
  type RunRequest,
} from "./join-run.ts";
import { type RestoreSiteOptions, restoreSite, type SiteStreamResult } from "./restore-site.ts";
import { isComplete, type RestoredSite, siteErrors } from "./restored-site.ts";
import { lackingBackups, type SiteBackup } from "./select-site.ts";
import { revivedState } from "./shards/plan-parts.ts";
import type { ShardEnd } from "./shards/restore-shard.ts";
import type { Remainder, SitePlan } from "./site-plan.ts";
import type { SiteChoices } from "./site-run.ts";
import { SiteShard, streamFinder } from "./site-shard.ts";
import { SiteWorkers } from "./site-workers.ts";

export interface AllAccountsRequest extends RunRequest {
  readonly options: Omit<
    RestoreSiteOptions,
    "repository" | "backup" | "continues" | "part" | keyof Context | `on${string}`
  >;
}

export type SiteEvent =
  | RunEvent
  | ProgressEvent
  | ExpiredEvent
  | ExcludedEvent
  /** `lostAt`: backups since this time found the site empty, so "latest" ignores them. `lost`: see `SiteBackup`. */
  | { readonly kind: "chosen"; readonly lostAt: string | undefined; readonly lost: readonly string[] }
  | { readonly kind: "plan"; readonly plan: SitePlan; readonly leftOut: readonly Remainder[] }
  | { readonly kind: "warning"; readonly warning: string }
  | { readonly kind: "notice"; readonly text: string }
  | { readonly kind: "site-result"; readonly result: SiteStreamResult };

export interface RestoredAccounts extends RestoredSite {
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
  /** The duration since the plan was confirmed. */
  readonly seconds: number;
}

/** Hundreds of accounts may fail for one reason. */
const maxWarnings = 2;

/**
 * Restores a site from a repository, or a shard's part of it. This selects the backups and keeps the record of the
 * run, and {@link restoreSite} does the work. Repeating the call, on any host, resumes an interrupted run.
 *
 * Throws what `joinRun`, `selectSite` and `restoreSite` throw.
 */
export async function restoreAllAccounts(
  context: EventContext<SiteEvent>,
  access: SiteAccess,
  repository: Repository,
  request: AllAccountsRequest,
): Promise<RestoredAccounts> {
  const { signal, onEvent = () => {} } = context;
  const clock = clockOf(context);
  const site = siteOf({ connection: access.system });
  await using run = await joinRun(context, repository, request, {
    target: { site },
    site,
    findStream: streamFinder(context, access),
    existing: (states) => existingNames(context, access, states),
    choose: (times) => chooseSite(repository, request, times),
    share: (chosen) => shareSite(repository, chosen),
  });
  const choices = withTimes(request.options.choices, run.facts.times);
  const backup = await assembleBackup({ signal }, { access, repository }, run, choices);
  const late = await findLateBackupShards(repository, request, run.facts.times);
  onEvent({ kind: "chosen", lostAt: run.facts.times.lostAt, lost: backup.lost ?? [] });
  const { expired = [] } = backup;
  if (expired.length > 0) onEvent({ kind: "expired", streams: expired });
  const excluded = backup.excluded?.streams ?? [];
  if (excluded.length > 0) onEvent({ kind: "excluded", streams: excluded });

  const priority = await readStreamPriority(repository, backup, { first: choices.first, isShard: Boolean(run.shard) });
  const part = run.shard && new SiteShard(run.shard);
  const lost: LostMessages[] = [];
  const warn = limitWarnings((warning) => onEvent({ kind: "unrecorded", warning }));
  const workers = new SiteWorkers((result) => onEvent({ kind: "site-result", result }));
  let confirmedAt = clock.monotonic();
  const restored = await restoreSite(access, {
    ...request.options,
    choices,
    repository,
    backup,
    part,
    signal,
    clock,
    continues: run.continues,
    priority,
    agree: async (plan) => {
      if ((await request.options.agree?.(plan)) === false) return false;
      if (run.record && !(await run.record.begin()))
        warn("cannot write to the repository, so other hosts will not know that this restore has started");
      confirmedAt = clock.monotonic();
      return true;
    },
    onUnrecorded: warn,
    onWarning: (warning) => onEvent({ kind: "warning", warning }),
    onLost: request.salvage ? (messages) => void lost.push(messages) : undefined,
    onPlan: (plan, leftOut) => onEvent({ kind: "plan", plan, leftOut }),
    onProgress: (progress) => onEvent({ kind: "progress", progress }),
    onResult: (result) => {
      part?.report(result);
      workers.add(result);
    },
  });
  part?.reportMerged();

  // A run that has changed nothing must keep the record of the interrupted one.
  const shard = restored.isCarriedOut || run.shard ? await run.end(errorsAtEnd(restored, request)) : undefined;
  const isPartial =
    lost.length > 0 ||
    expired.length > 0 ||
    mayLackStreams(request, late) ||
    (await lackingBackups(repository, backup)).length > 0;
  const seconds = (clock.monotonic() - confirmedAt) / 1_000;
  const forwardNotice = (event: StreamRestoreEvent): void => {
    if (event.kind === "notice") onEvent({ kind: "notice", text: `${event.stream}: ${event.text}` });
  };
  return {
    ...(await workers.end({ signal, onEvent: forwardNotice }, restored)),
    lost,
    late,
    expired,
    excluded,
    isPartial,
    route: request.route,
    shard,
    seconds,
  };
}

/** Accounts may be mapped to others, so a stream with the same name in any account counts. */
async function existingNames({ signal }: Context, access: SiteAccess, states: SiteBackup["states"]): Promise<string[]> {
  const streamsByAccount = streamsOfSite(await access.survey(signal));
  const takenNames = new Set([...streamsByAccount.values()].flat());
  const restoredNames = new Set(states.map(({ entry }) => entry.stream));
  return [...restoredNames].filter((name) => takenNames.has(name));
}

/** `--first` overrides the priorities that are stored in the repository. */
async function readStreamPriority(
  repository: Repository,
  backup: SiteBackup,
  { first = [], isShard }: { readonly first: SiteChoices["first"]; readonly isShard: boolean },
): Promise<NonNullable<RestoreSiteOptions["priority"]>> {
  const entries = backup.states.map(({ entry }) => entry);
  const accountNames = (await readAccountNames(repository)).among(entries);
  // A shard cannot validate the patterns, because they may match the streams of another shard.
  const allStreams = isShard ? undefined : entries;
  const priorityFromFlag = withFirst(first, allStreams, (pattern) => accountNames.streamsOf([pattern]));
  const storedPriority = await readPriorities(repository);
  return (entry) => priorityFromFlag(entry) ?? storedPriority(entry);
}

/** Passes on only the first few distinct warnings. */
function limitWarnings(emit: (warning: string) => void): (warning: string) => void {
  const warnings = new Set<string>();
  return (warning) => {
    if (!warnings.has(warning) && warnings.size < maxWarnings) emit(warning);
    warnings.add(warning);
  };
}

/** The backups that this process reads. A merge adds those before open losses, and `--tail` trims them. */
async function assembleBackup(
  context: Context,
  { access, repository }: { readonly access: SiteAccess; readonly repository: Repository },
  { facts, part, shard }: JoinedRun<SiteFacts>,
  { ifExists, start: choice }: SiteChoices,
): Promise<SiteBackup> {
  const assignedStates = part.map(({ state }) => state);
  const api = new JetStreamApi(access.system);
  const untrimmed =
    ifExists === "merge" ? await statesToMerge(repository, { api }, assignedStates, facts.isLatest) : assignedStates;
  const states = choice
    ? await chooseStarts(repository, untrimmed, { ...context, choice, copyOf: await findCopies(repository) })
    : untrimmed;
  // An origin must resume above every sequence that its copies have stored, so it needs other shards' backups too.
  const related = (await shard?.related()) ?? [];
  return {
    ...facts.backup,
    states: [...states, ...related.map(({ state }) => state)],
    others: facts.backup.others?.map(revivedState),
  };
}

/** Adds an error for failures that belong to no stream: a cancellation, a lack of capacity, or a failed comparison. */
function errorsAtEnd(restored: RestoredSite, { options }: AllAccountsRequest): readonly RelightError[] {
  if (isComplete(restored, options.choices.whatFits ?? false)) return [];
  const code = restored.isCarriedOut && !restored.comparison ? "CANCELLED" : "RESTORE_REFUSED";
  return [...siteErrors(restored), new RelightError(code, "the site was not fully restored")];
}
