import { bucketKind } from "../../archive/read/bucket-content.ts";
import { RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { type Holder, holderOf, isUnfilled } from "../../jetstream/name-holder.ts";
import { leftoverText } from "../../jetstream/restore-leftovers.ts";
import type { Session } from "../../jetstream/session.ts";
import { withoutAside } from "../../jetstream/set-aside-config.ts";
import { versionRules } from "../../jetstream/version-rules.ts";
import type { ConsumerMoves } from "../../repository/restores/consumer-move.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import { type History, openHistory } from "../../source/merge/history.ts";
import { emptyMerge, type Merge } from "../../source/merge/merge-histories.ts";
import { RepositorySource } from "../../source/repository-source.ts";
import { type Context, clockOf } from "../../system/context.ts";
import type { SwapJournal, UnfinishedMerge } from "../journal/swap-journal.ts";
import { raisedLimits } from "../plan/choices.ts";
import { controllerWarnings } from "../plan/controller-warnings.ts";
import type { Elsewhere } from "../plan/external-copies.ts";
import type { RestoreOptions, RestoreTarget } from "../plan/restore-plan.ts";
import { workerWarnings } from "../plan/workers-in-use.ts";
import { isDeaf } from "../swap/block-publishers.ts";
import { fetchLeaderInfo } from "../swap/leader-info.ts";
import { outdatedSwapError } from "../swap/swap-errors.ts";
import type { EarlierAppends } from "./append/earlier-appends.ts";
import { type PlannedMoves, readMoves } from "./consumers/read-moves.ts";
import { decideMerge, type MergeSituation, mayBeConsumed } from "./decide-merge.ts";
import { findOmittedMessages } from "./left-out.ts";
import { type LiveHistory, liveHistory, noHistory } from "./live-history.ts";
import { withSaved } from "./merge-saved-streams.ts";
import { MergeSteps } from "./merge-steps.ts";
import { mayRerunJobs, withoutBackupAfterLoss } from "./queue-merge.ts";
import type { Relatives } from "./relatives.ts";

export interface PlanMergeOptions extends RestoreOptions, Context {
  readonly journal: SwapJournal;
  readonly appends: EarlierAppends;
  readonly elsewhere?: Elsewhere | undefined;
}

/** One stream, and what the run has of it. */
export interface MergeOrder {
  /** As far as it is known before the stream is read: its name, and what it copies. */
  readonly config: StreamConfig;
  readonly given: readonly BackupSource[];
  readonly unfinished: UnfinishedMerge | undefined;
  /** What this run's last plan has given the stream. */
  readonly plannedConfig?: StreamConfig | undefined;
  /** The consumers that it has put back. They may no longer show why. */
  readonly plannedMoves?: ConsumerMoves | undefined;
  readonly relatives: Relatives;
}

/** What the servers, the backups and the journal say about one merge. */
export interface MergeFacts {
  readonly situation: MergeSituation;
  readonly backups: readonly BackupSource[];
  readonly live: LiveHistory | undefined;
  /** The live stream in the sequences that its origins will have, or an empty one. */
  readonly newer: History;
  /** All that `newer` lacks. */
  readonly found: Merge;
  readonly moved: PlannedMoves | undefined;
  /** The stream's configuration, before the choices change it. */
  readonly ownConfig: StreamConfig;
  /** The same with those choices that decide how many messages fit. */
  readonly config: StreamConfig;
  readonly steps: Pick<
    MergeSteps,
    "renumbering" | "taken" | "warnings" | "isSettled" | "firstCreated" | "endBeforeLoss"
  >;
  /** The server restores the stream by publishing, which gives its messages new times. */
  readonly isPublished: boolean;
  /** The live sequences show what no backup has. They do not after a restore of a part, nor against an earlier backup. */
  readonly showsUnseen: boolean;
  /** A restore has left out what the stream lacks, so nobody has deleted that. */
  readonly isPartlyRestored: boolean;
  readonly hasReceipts: boolean;
  /** An append to the stream was killed. */
  readonly isAppendBegun: boolean;
  /** The merge that a kill has left unfinished, unless this run has taken the stream away itself. */
  readonly killed: UnfinishedMerge | undefined;
  /** What a swap would mean for workers, and with a controller. */
  readonly warnings: { readonly workers: readonly string[]; readonly controllers: readonly string[] };
  /** Ms since 1970. */
  readonly now: number;
}

/** Reads all that the plan of a merge needs. Throws RESTORE_REFUSED, and what the sources and the API throw. */
export async function readMerge(
  session: Session,
  order: MergeOrder,
  { version }: RestoreTarget,
  options: PlanMergeOptions,
): Promise<MergeFacts> {
  const { unfinished } = order;
  const stream = order.config.name;
  const info = await fetchLeaderInfo(session, stream, options);
  const holder = holderOf(info);
  const { leftover } = holder;
  if (leftover && holder.stage !== "restored" && !unfinished) {
    throw new RelightError("RESTORE_REFUSED", leftoverText(leftover), {
      hint: `Make sure no restore is running, then pass ${Flag.ifExists} replace.`,
    });
  }
  const live = info && !isUnfilled(holder) ? await liveHistory(session, info, options.signal) : undefined;
  const begun = begunMoves(order, holder, options);
  const isAlone = begun?.isAlone ?? options.consumer !== undefined;
  const { backups, steps, older, hasSaved, isPublished } = await readOlder(
    session,
    order,
    { holder, live, version, isAlone },
    options,
  );
  const ownConfig = ownConfigOf(order, holder, live, older);
  const newer = live ? await steps.following(live) : noHistory(ownConfig);
  const chosenConfig = options.config ?? ownConfig;
  // An append keeps the limits of the live stream.
  const config = { ...chosenConfig, ...raisedLimits(options.append ? { liftMaxAge: options.liftMaxAge } : options) };
  const states = backups.flatMap((one) => (one instanceof RepositorySource ? one.state : []));
  const isPartlyRestored = states.some(({ restoredParts }) => restoredParts !== undefined);
  // A time asks for all that the stream had then.
  const parts = options.bucket?.to ? [] : states.flatMap(({ restoredParts = [] }) => restoredParts);
  const lastRestore = options.journal.lastRestore(stream);
  // A cluster gives a restored stream a new creation time.
  const isRestored = live !== undefined && Date.parse(lastRestore?.created ?? "") === Date.parse(live.info.created);
  const appends = live && (await options.appends.of(options, live.info));
  const isAppendBegun = appends?.receipts?.isUnfinished ?? false;
  const find = (): Promise<Merge> =>
    steps.find(older, newer, "last", {
      select: hasSaved ? undefined : options.cut?.select,
      leaveOut: (older, lacking, alignment) =>
        findOmittedMessages(options, session, { older, lacking, alignment, live, appends, parts }),
      limits: { config, now: Date.parse(info?.ts ?? "") || clockOf(options).now() },
      isRestored,
      mayHaveNewTimes: isPublished,
    });
  const createdAfter = {
    firstBackup: consumersCreatedSince(backups[0], older, live),
    lastBackup: consumersCreatedSince(backups.at(-1), older, live),
  };
  const lacking =
    older === live ? { ...emptyMerge(live), startsAtFloors: isPublished } : { ...(await find()), createdAfter };
  // The live consumers of a copy that follows its origin to other sequences cannot be placed.
  const mayMove = live !== undefined && newer === live && !hasSaved;
  const moved = begun
    ? { ...begun, way: "swap" as const }
    : mayMove
      ? await readMoves({ found: lacking, live, backups, version }, options)
      : undefined;
  const found = moved?.way === "swap" ? { ...lacking, moves: moved.moves } : lacking;
  const absent = (found.moves ?? []).filter(({ name, config }) => config && !consumerNames(newer).includes(name));
  const isProven = Date.parse(unfinished?.complete ?? "") === Date.parse(info?.created ?? "");
  const seen = {
    holder,
    isLive: live !== undefined,
    note: unfinished && { hasSaved, hasProven: unfinished.isFinishedElsewhere === true || isProven },
    isRestored,
    backupsShowLoss: steps.endBeforeLoss !== undefined,
    isLossTold:
      Boolean(options.evenIfConsumed) ||
      states.some(({ isBeforeLoss }) => isBeforeLoss) ||
      isAppendBegun ||
      isPartlyRestored,
    lacking: { messages: found.returning.count, consumers: found.comingBack.size + absent.length },
    movesConsumers: moved?.way === "swap",
    reachesBackups: (live?.lastSequence ?? 0) >= older.lastSequence,
    // A stream with sources that has lived on is only a copy, and keeps its sequences.
    followsOrigin: newer !== live && (Boolean(ownConfig.mirror) || found.alignment.relation !== "continued"),
    isDeaf: live !== undefined && holder.stage !== undefined && (await isDeaf(session, live.info)),
    isBucket: !ownConfig.mirror && bucketKind(ownConfig) !== undefined,
  };
  const evidence = { backup: backups.at(-1), restoredAt: lastRestore?.at };
  const seemsConsumed =
    live !== undefined && mayBeConsumed(seen) && (await mayRerunJobs(session, found, live, evidence));
  const situation = { ...seen, seemsConsumed };
  // The test of a permission is refused on purpose, so only a swap is worth it.
  const isSwapped = live !== undefined && decideMerge(situation).work === "swap";
  const warnings = {
    workers: isSwapped ? await workerWarnings(session.api, live.info.config, live.reported) : [],
    controllers: isSwapped ? controllerWarnings(session.api) : [],
  };
  const killed = options.elsewhere?.wasTakenAway(stream) ? undefined : unfinished;
  const hasReceipts = appends?.receipts !== undefined;
  const now = clockOf(options).now();
  return {
    situation,
    backups,
    live,
    newer,
    found,
    moved,
    ownConfig,
    config,
    steps,
    isPublished,
    showsUnseen: !isPartlyRestored && states.at(-1)?.chosenAt === undefined,
    isPartlyRestored,
    hasReceipts,
    isAppendBegun,
    killed,
    warnings,
    now,
  };
}

/**
 * The moves of this run's last plan, or of a killed run that has blocked the stream. Throws RESTORE_REFUSED if that run
 * was about something else than the consumer that is named now.
 */
function begunMoves(
  { config, unfinished, plannedMoves }: MergeOrder,
  { stage }: Holder,
  { consumer }: PlanMergeOptions,
): ConsumerMoves | undefined {
  const killed = unfinished && (unfinished.saved.length > 0 || stage) ? unfinished : undefined;
  const begun = plannedMoves ?? killed?.moved;
  if (!consumer || !killed || (begun?.isAlone && begun.moves[0]?.name === consumer.name)) return begun;
  throw new RelightError("RESTORE_REFUSED", `another undo or merge of "${config.name}" has not finished`, {
    context: { stream: config.name },
    hint: hintWith`Finish the earlier operation first: ${suggested`relight undo ${config.name}`}`,
  });
}

/** The history that comes before the live stream: its backups, and then the streams that a killed merge has saved. */
interface Older extends Pick<MergeFacts, "backups" | "isPublished"> {
  readonly steps: MergeSteps;
  readonly older: History;
  readonly hasSaved: boolean;
}

async function readOlder(
  session: Session,
  { config, given: all, unfinished, relatives }: MergeOrder,
  {
    holder,
    live,
    version,
    isAlone,
  }: { readonly holder: Holder; readonly live: LiveHistory | undefined; readonly isAlone: boolean } & Pick<
    RestoreTarget,
    "version"
  >,
  { signal, cut, keepOrder: isAsked }: PlanMergeOptions,
): Promise<Older> {
  const given = await withoutBackupAfterLoss(all, live, unfinished, signal);
  // A note names a backup, but does not say why that was chosen.
  const noted = (unfinished?.backups ?? []).map(
    (one) => given.find(({ location }) => location === one.location) ?? one,
  );
  const backups = [...noted, ...given.filter(({ location }) => !noted.some((one) => one.location === location))];
  const lastBackup = backups.at(-1);
  const moment = lastBackup instanceof RepositorySource ? lastBackup.state.until : undefined;
  const until = moment && BigInt(moment.getTime()) * 1_000_000n;
  const saved = await Array.fromAsync(unfinished?.saved ?? [], (source) => openHistory(source, signal));
  // What a cut-off restore has left may be among the backups and the saved streams. It shows no deleted consumer.
  const consumers = new Set([...(unfinished?.consumers ?? []), ...saved.flatMap(consumerNames)]);
  const keepOrder = isAsked || unfinished?.keepOrder;
  const steps = new MergeSteps(session, { config, live, relatives, until, consumers, keepOrder, signal });
  // The undo of a consumer takes no message from a backup.
  const own = isAlone ? (saved[0] ?? live) : undefined;
  if (isAlone && !own) throw outdatedSwapError(config.name);
  const backedUp = own ?? ((await steps.mergeAll(backups)) as History);
  const { storage } = (live ?? saved.at(-1) ?? backedUp).description.config;
  const isPublished = storage === "memory" && !versionRules(version).memorySnapshots;
  const whole = await withSaved(steps, backedUp, saved, {
    select: cut?.select,
    mayHaveNewTimes: isPublished,
    consumers,
    keepOrder,
    signal,
  });
  const hasSaved = saved.length > 0;
  // A server that lost its client during a restore may not have made the consumers. That stays so when a later run blocks it.
  const mayBeCutOff = holder.stage === "restored" || (live !== undefined && holder.stage !== undefined && hasSaved);
  const older = mayBeCutOff ? { ...whole, comingBack: new Set(consumerNames(whole)) } : whole;
  return { backups, steps, older, hasSaved, isPublished };
}

/** An open stream has its own configuration. One that a swap has touched may lack its replicas or limits. Pure. */
function ownConfigOf(
  { unfinished, plannedConfig }: MergeOrder,
  { kind }: Holder,
  live: LiveHistory | undefined,
  older: History,
): StreamConfig {
  if (live && kind === "open") return live.info.config;
  const { num_replicas } = older.description.config;
  const guessed =
    live && kind === "blocked"
      ? live.info.config
      : { ...(live ?? older).description.config, ...(num_replicas && { num_replicas }) };
  return withoutAside(unfinished?.config ?? plannedConfig ?? guessed);
}

/** Only a repository records when a backup was taken. Elsewhere, the time of the last message is a lower bound. Pure. */
function consumersCreatedSince(
  backup: BackupSource | undefined,
  older: History,
  live: LiveHistory | undefined,
): ReadonlySet<string> {
  const takenAt = backup instanceof RepositorySource ? backup.state.entry.takenAt : older.description.facts.lastTime;
  const newer = live?.reported.filter(({ created }) => Date.parse(created) > Date.parse(takenAt ?? "")) ?? [];
  return new Set(newer.map(({ name }) => name));
}

const consumerNames = ({ consumers }: History): string[] => consumers.map(({ name }) => name);
