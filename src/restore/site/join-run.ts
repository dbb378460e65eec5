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

/** What a command asks of a repository, for one account or for all. */
export interface RunRequest {
  /** "latest", a part of an id, or a time. */
  readonly snapshot: string;
  readonly at?: Date | undefined;
  /** Names or patterns. Empty: all. */
  readonly streams: readonly string[];
  readonly words: RunWords;
  /** Between sites that are not both named, a run changes no stream that it has not created. */
  readonly route?: Route | undefined;
  readonly options: { readonly choices: Choices };
  /** Damaged messages are left out. */
  readonly salvage?: boolean | undefined;
  /** Undefined: this process restores all streams. */
  readonly shard?: ShardRequest | undefined;
}

export interface ShardRequest extends Shard, Pick<PlanRequest<unknown>, "words" | "id"> {
  /** How long the shard of an origin may give no sign of life. */
  readonly waitMs: number;
}

/** A shard has found the plan of all. `continues`: it has run before. */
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

/** The backups that a command means. `facts`: what was found out with them, and the times that were used. */
export interface Chosen<Facts> {
  readonly states: readonly StreamState[];
  readonly facts: Facts;
}

/** How one account and a whole site differ. */
export interface RunKind<Facts> extends Pick<PlanRequest<Facts>, "site" | "findStream"> {
  /** The names of the live streams that these backups would meet. */
  readonly existing: (states: readonly StreamState[]) => Promise<readonly string[]>;
  /** Set for one account. */
  readonly session?: Session | undefined;
  readonly target: RunTarget;
  /** `times`: those that are settled already. */
  choose(times: Times): Promise<Chosen<Facts>>;
  /** Adds what shards need to split the streams. The facts are stored as JSON. */
  share(chosen: Chosen<Facts>): Promise<{ readonly streams: readonly SizedState[]; readonly facts: Facts }>;
}

/** This process's part of a restore. Without shards it is the whole, and a record takes the place of their plan. */
export interface JoinedRun<Facts> extends AsyncDisposable {
  readonly facts: Facts;
  readonly part: readonly PlannedPart[];
  /** When the run began that this one continues; RFC 3339. */
  readonly continues: string | undefined;
  /** Only for one account. */
  readonly journal: StreamJournal | undefined;
  readonly shard?: RestoreShard<Facts> | undefined;
  readonly record?: RunRecord | undefined;
  /** Call it with the errors of the run. Throws what `RestoreShard.end` throws. */
  end(errors: readonly RelightError[]): Promise<ShardEnd | undefined>;
}

/**
 * Chooses the backups, as an interrupted run of the same command or another shard has done. Throws what `kind` and
 * `RestoreShard.join` throw.
 */
export async function joinRun<Facts extends Timed>(
  context: EventContext<RunEvent>,
  repository: Repository,
  request: RunRequest,
  kind: RunKind<Facts>,
): Promise<JoinedRun<Facts>> {
  const { words, shard } = request;
  const { ifExists, dryRun } = request.options.choices;
  const { session } = kind;
  const choose = async (times: Times, goesOn = false): Promise<Chosen<Facts>> => {
    const chosen = await kind.choose({
      ...times,
      at: times.at ?? (request.at ?? timeIn(request.snapshot))?.toISOString(),
    });
    if (!goesOn) await refuseAcrossSites(request.route, ifExists, () => kind.existing(chosen.states));
    return chosen;
  };
  if (!shard) {
    const { record, journal } = await openRecord(
      context,
      { words, repository, target: async () => kind.target },
      session,
    );
    const { states, facts } = await choose(record.times, ifExists === "merge" && record.earlier.length > 0);
    record.times = facts.times;
    const alone = { bytes: 0, origins: [], awaits: [], isAwaited: false };
    return {
      facts,
      part: states.map((state) => ({ ...alone, key: keyOf(state.entry), state })),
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
  const { RestoreShard } = await import("./shards/restore-shard.ts");
  const { index, count, ...shared } = shard;
  await using stack = new ResourceStack();
  const joined = stack.use(
    await RestoreShard.join(context, repository, {
      ...shared,
      shard: { index, count },
      dryRun,
      site: kind.site,
      inherits: ifExists === "fail",
      keepsTogether: ifExists !== "fail" && ifExists !== "skip",
      findStream: kind.findStream,
      select: async () => await kind.share(await choose(words.times)),
    }),
  );
  const { plan, part, continues } = joined;
  context.onEvent?.({ kind: "joined", shard: { index, count }, plan, part, continues });
  const journal = session && (await joined.journalFor(session.api));
  const kept = stack.move();
  return {
    facts: plan.facts,
    part,
    continues: continues ? plan.since : undefined,
    journal,
    shard: joined,
    end: (errors) => joined.end(errors),
    [Symbol.asyncDispose]: () => kept.disposeAsync(),
  };
}

export const dateOf = (time: string | undefined): Date | undefined => (time === undefined ? undefined : new Date(time));

/** The shards of the backups that did not run before the chosen moment. Throws the store's errors. */
export async function lateAt(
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
