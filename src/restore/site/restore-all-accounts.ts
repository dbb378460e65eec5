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
import type { ExpiredEvent } from "../../source/expired-streams.ts";
import type { LostMessages } from "../../source/stream-reader.ts";
import { type Context, clockOf, type EventContext } from "../../system/context.ts";
import { statesToMerge } from "../choose/choose-backups.ts";
import { chooseStarts, findCopies } from "../choose/choose-starts.ts";
import { withFirst } from "../job/priority-streams.ts";
import type { StreamRestoreEvent } from "../plan/restore-plan.ts";
import { type ProgressEvent, withTimes } from "../restore-sources.ts";
import { chooseSite, type SiteFacts, shareSite } from "./choose-site-backup.ts";
import { type JoinedRun, joinRun, lateAt, mayLackStreams, type RunEvent, type RunRequest } from "./join-run.ts";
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
  /** `lostAt`: "latest" stops before the backups since then, which found the site empty. `lost`: see `SiteBackup`. */
  | { readonly kind: "chosen"; readonly lostAt: string | undefined; readonly lost: readonly string[] }
  | { readonly kind: "plan"; readonly plan: SitePlan; readonly leftOut: readonly Remainder[] }
  | { readonly kind: "warning"; readonly warning: string }
  | { readonly kind: "notice"; readonly text: string }
  | { readonly kind: "site-result"; readonly result: SiteStreamResult };

export interface RestoredAccounts extends RestoredSite {
  /** What `salvage` has left out. */
  readonly lost: readonly LostMessages[];
  readonly late: readonly LateShard[];
  /** The streams that were left out, because their backups have expired. */
  readonly expired: readonly StreamName[];
  /** The backups that were restored lack something. */
  readonly isPartial: boolean;
  readonly route: RunRequest["route"];
  readonly shard: ShardEnd | undefined;
  /** Since the plan was agreed to. */
  readonly seconds: number;
}

/** Hundreds of accounts may fail for one reason. */
const maxWarnings = 2;

/**
 * Restores a site from a repository, or a shard's part of it. The same call finishes a run that was killed, from any
 * host. Throws what `joinRun`, `selectSite` and `restoreSite` throw.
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
    // The accounts may be mapped to others, so any stream of such a name counts.
    existing: async (states) => {
      const live = new Set([...streamsOfSite(await access.survey(signal)).values()].flat());
      return [...new Set(states.map(({ entry }) => entry.stream))].filter((name) => live.has(name));
    },
    choose: (times) => chooseSite(repository, request, times),
    share: (chosen) => shareSite(repository, chosen),
  });
  const choices = withTimes(request.options.choices, run.facts.times);
  const backup = await backupOf({ signal }, { access, repository }, run, choices);
  const late = await lateAt(repository, request, run.facts.times);
  onEvent({ kind: "chosen", lostAt: run.facts.times.lostAt, lost: backup.lost ?? [] });
  const { expired = [] } = backup;
  if (expired.length > 0) onEvent({ kind: "expired", streams: expired });
  const entries = backup.states.map(({ entry }) => entry);
  const names = (await readAccountNames(repository)).among(entries);
  const placeOf = withFirst(request.options.choices.first ?? [], run.shard ? undefined : entries, (one) =>
    names.streamsOf([one]),
  );
  const priorityOf = await readPriorities(repository);
  const part = run.shard && new SiteShard(run.shard);
  const lost: LostMessages[] = [];
  const warnings = new Set<string>();
  const warn = (warning: string): void => {
    if (!warnings.has(warning) && warnings.size < maxWarnings) onEvent({ kind: "unrecorded", warning });
    warnings.add(warning);
  };
  const workers = new SiteWorkers((result) => onEvent({ kind: "site-result", result }));
  let began = clock.monotonic();
  const restored = await restoreSite(access, {
    ...request.options,
    choices,
    repository,
    backup,
    part,
    signal,
    clock,
    continues: run.continues,
    priority: (entry) => placeOf(entry) ?? priorityOf(entry),
    agree: async (plan) => {
      if ((await request.options.agree?.(plan)) === false) return false;
      if (run.record && !(await run.record.begin()))
        warn("cannot write to the repository, so other hosts will not know that this restore has started");
      began = clock.monotonic();
      return true;
    },
    onUnrecorded: warn,
    onWarning: (warning) => onEvent({ kind: "warning", warning }),
    onLost: request.salvage ? (one) => void lost.push(one) : undefined,
    onPlan: (plan, leftOut) => onEvent({ kind: "plan", plan, leftOut }),
    onProgress: (progress) => onEvent({ kind: "progress", progress }),
    onResult: (result) => {
      part?.report(result);
      workers.add(result);
    },
  });
  part?.reportMerged();
  // A run that has changed nothing does not end the interrupted one.
  const shard = restored.isCarriedOut || run.shard ? await run.end(errorsAtEnd(restored, request)) : undefined;
  const isPartial =
    lost.length > 0 ||
    expired.length > 0 ||
    mayLackStreams(request, late) ||
    (await lackingBackups(repository, backup)).length > 0;
  const seconds = (clock.monotonic() - began) / 1_000;
  const tell = (event: StreamRestoreEvent): void => {
    if (event.kind === "notice") onEvent({ kind: "notice", text: `${event.stream}: ${event.text}` });
  };
  return {
    ...(await workers.end({ signal, onEvent: tell }, restored)),
    lost,
    late,
    expired,
    isPartial,
    route: request.route,
    shard,
    seconds,
  };
}

async function backupOf(
  context: Context,
  { access, repository }: { readonly access: SiteAccess; readonly repository: Repository },
  { facts, part, shard }: JoinedRun<SiteFacts>,
  { ifExists, start: choice }: SiteChoices,
): Promise<SiteBackup> {
  const own = part.map(({ state }) => state);
  const api = new JetStreamApi(access.system);
  const whole = ifExists === "merge" ? await statesToMerge(repository, { api }, own, facts.isLatest) : own;
  const states = choice
    ? await chooseStarts(repository, whole, { ...context, choice, copyOf: await findCopies(repository) })
    : whole;
  // An origin continues after what the backups of its copies have seen, so it needs those of other shards too.
  const related = (await shard?.related()) ?? [];
  return {
    ...facts.backup,
    states: [...states, ...related.map(({ state }) => state)],
    others: facts.backup.others?.map(revivedState),
  };
}

/** A cancellation, a lack of room, or a difference in the comparison is the error of no stream. */
function errorsAtEnd(restored: RestoredSite, { options }: AllAccountsRequest): readonly RelightError[] {
  if (isComplete(restored, options.choices.whatFits ?? false)) return [];
  const code = restored.isCarriedOut && !restored.comparison ? "CANCELLED" : "RESTORE_REFUSED";
  return [...siteErrors(restored), new RelightError(code, "the site was not fully restored")];
}
