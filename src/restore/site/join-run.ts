import type { RelightError } from "../../errors.ts";
import type { Session } from "../../jetstream/session.ts";
import type { Repository } from "../../repository/repository.ts";
import { type LateShard, lateShards, shardsLateFor } from "../../repository/runs/late-shards.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { Shard } from "../../repository/snapshots/shard.ts";
import { timeIn } from "../../repository/snapshots/times.ts";
import type { StreamState } from "../../source/choose-state.ts";
import type { EventContext } from "../../system/context.ts";
import { ResourceStack } from "../../system/resource-stack.ts";
import { type Route, refuseAcrossSites } from "../choose/choose-sites.ts";
import type { RunTarget, Times } from "../journal/run-place.ts";
import type { RunRecord, RunWords } from "../journal/run-record.ts";
import type { StreamJournal } from "../journal/stream-journal.ts";
import type { Choices } from "../plan/choices.ts";
import { openRecord, type RecordEvent } from "../restore-sources.ts";
import type { AwaitEvent } from "./shards/awaited-origins.ts";
import type { PlannedPart, SizedState } from "./shards/plan-parts.ts";
import type { RestoreShard, ShardEnd } from "./shards/restore-shard.ts";
import type { PlanRequest, SharedPlan } from "./shards/shared-plan.ts";

/** A request to restore from a repository, into one account or a whole site. */
export interface RunRequest {
  /** "latest", a part of an id, or a time. */
  readonly snapshot: string;
  readonly at?: Date | undefined;
  /** Names or patterns. Empty: all. */
  readonly streams: readonly string[];
  /** Names or patterns of the streams to leave out. */
  readonly exclude?: readonly string[] | undefined;
  /** The command as typed, by which a rerun finds an interrupted run. */
  readonly words: RunWords;
  /** Unless both sites are named, a restore across sites changes only the streams that it has created. */
  readonly route?: Route | undefined;
  readonly options: { readonly choices: Choices };
  /** Damaged messages are left out. */
  readonly salvage?: boolean | undefined;
  /** Undefined: this process restores all streams. */
  readonly shard?: ShardRequest | undefined;
}

export interface ShardRequest extends Shard, Pick<PlanRequest<unknown>, "words" | "id"> {
  /** How long to wait for an origin whose shard sends no heartbeat. */
  readonly waitMs: number;
}

/** A shard has joined the shared plan. `continues`: it resumes an earlier attempt. */
export interface JoinEvent {
  readonly kind: "joined";
  readonly shard: Shard;
  readonly plan: SharedPlan<Timed>;
  readonly part: readonly PlannedPart[];
  readonly continues: boolean;
}

export type RunEvent = RecordEvent | JoinEvent | AwaitEvent;

interface Timed {
  readonly times: Times;
}

/** The selected backups. `facts`: the resolved times, and other results of the selection that shards must share. */
export interface Chosen<Facts> {
  readonly states: readonly StreamState[];
  readonly facts: Facts;
}

/** The parts that differ between a restore of one account and a restore of a site. */
export interface RunKind<Facts> extends Pick<PlanRequest<Facts>, "site" | "findStream"> {
  /** The existing streams that a restore of these backups would collide with. */
  readonly existing: (states: readonly StreamState[]) => Promise<readonly string[]>;
  /** Set for one account. */
  readonly session?: Session | undefined;
  readonly target: RunTarget;
  /** Selects the backups. `times`: those that an earlier run has already resolved. */
  choose(times: Times): Promise<Chosen<Facts>>;
  /** Adds what shards need to split the streams. The facts are stored as JSON. */
  share(chosen: Chosen<Facts>): Promise<{ readonly streams: readonly SizedState[]; readonly facts: Facts }>;
}

/** This process's part of a restore. It has either a `shard`, or a `record` and all streams. */
export interface JoinedRun<Facts> extends AsyncDisposable {
  readonly facts: Facts;
  readonly part: readonly PlannedPart[];
  /** The start time of the interrupted run that this one resumes; RFC 3339. */
  readonly continues: string | undefined;
  /** Only for one account. */
  readonly journal: StreamJournal | undefined;
  readonly shard?: RestoreShard<Facts> | undefined;
  readonly record?: RunRecord | undefined;
  /** Call it with the errors of the run. Throws what `RestoreShard.end` throws. */
  end(errors: readonly RelightError[]): Promise<ShardEnd | undefined>;
}

/**
 * Starts a restore, or joins one that an interrupted run or another shard has started. All of them must select the
 * same backups, although "latest" and "2h" change their meaning over time, so the first one stores the resolved times.
 *
 * Throws what `kind` and `RestoreShard.join` throw.
 */
export async function joinRun<Facts extends Timed>(
  context: EventContext<RunEvent>,
  repository: Repository,
  request: RunRequest,
  kind: RunKind<Facts>,
): Promise<JoinedRun<Facts>> {
  const { shard } = request;
  if (shard) return await joinAsShard(context, repository, { ...request, shard }, kind);
  return await joinUnsharded(context, repository, request, kind);
}

/** Selects the backups, and refuses to change another site's streams with them. */
async function chooseAndCheck<Facts>(
  request: RunRequest,
  kind: RunKind<Facts>,
  times: Times,
  { resumesMerge = false } = {},
): Promise<Chosen<Facts>> {
  const at = times.at ?? (request.at ?? timeIn(request.snapshot))?.toISOString();
  const chosen = await kind.choose({ ...times, at });
  // An interrupted merge has passed this check, and would now fail it because of the streams that it has created.
  if (!resumesMerge)
    await refuseAcrossSites(request.route, request.options.choices.ifExists, () => kind.existing(chosen.states));
  return chosen;
}

async function joinUnsharded<Facts extends Timed>(
  context: EventContext<RunEvent>,
  repository: Repository,
  request: RunRequest,
  kind: RunKind<Facts>,
): Promise<JoinedRun<Facts>> {
  const { ifExists, dryRun } = request.options.choices;
  const recordRequest = { words: request.words, repository, target: async () => kind.target };
  const { record, journal } = await openRecord(context, recordRequest, kind.session);
  const resumesMerge = ifExists === "merge" && record.earlier.length > 0;
  const { states, facts } = await chooseAndCheck(request, kind, record.times, { resumesMerge });
  record.times = facts.times;
  const noShardDependencies = { bytes: 0, origins: [], awaits: [], isAwaited: false };
  return {
    facts,
    part: states.map((state) => ({ ...noShardDependencies, key: keyOf(state.entry), state })),
    continues: record.continues,
    journal,
    record,
    end: async (errors) => {
      if (!dryRun) await record.end(errors);
      return undefined;
    },
    [Symbol.asyncDispose]: () => record[Symbol.asyncDispose](),
  };
}

async function joinAsShard<Facts extends Timed>(
  context: EventContext<RunEvent>,
  repository: Repository,
  request: RunRequest & { readonly shard: ShardRequest },
  kind: RunKind<Facts>,
): Promise<JoinedRun<Facts>> {
  const { words, shard } = request;
  const { ifExists, dryRun } = request.options.choices;
  const { session } = kind;
  const { RestoreShard } = await import("./shards/restore-shard.ts");
  const { index, count, ...shared } = shard;
  await using stack = new ResourceStack();
  const joined = stack.use(
    await RestoreShard.join(context, repository, {
      ...shared,
      shard: { index, count },
      dryRun,
      site: kind.site,
      // Intact streams that the previous run of this command restored do not count as conflicts.
      inherits: ifExists === "fail",
      // Assigns mirrors and sources to the same shard as their origins.
      keepsTogether: ifExists !== "fail" && ifExists !== "skip",
      findStream: kind.findStream,
      select: async () => await kind.share(await chooseAndCheck(request, kind, words.times)),
    }),
  );
  const { plan, part, continues } = joined;
  context.onEvent?.({ kind: "joined", shard: { index, count }, plan, part, continues });
  const journal = session && (await joined.journalFor(session.api));
  const resources = stack.move();
  return {
    facts: plan.facts,
    part,
    continues: continues ? plan.since : undefined,
    journal,
    shard: joined,
    end: (errors) => joined.end(errors),
    [Symbol.asyncDispose]: () => resources.disposeAsync(),
  };
}

export const dateOf = (time: string | undefined): Date | undefined => (time === undefined ? undefined : new Date(time));

/** The backup shards that were overdue at the chosen point in time. Throws the store's errors. */
export async function findLateBackupShards(
  repository: Repository,
  { snapshot }: RunRequest,
  { at, latestAt }: Times,
): Promise<readonly LateShard[]> {
  if (at) return await shardsLateFor(repository, new Date(at));
  return snapshot === "latest" ? await lateShards(repository, undefined, dateOf(latestAt)) : [];
}

/** A shard that has never made a backup may have had streams. Pure. */
export const mayLackStreams = ({ streams }: RunRequest, late: readonly LateShard[]): boolean =>
  streams.length === 0 && late.some(({ lacksBackup }) => lacksBackup);
