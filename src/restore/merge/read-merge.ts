import { bucketKind } from "../../archive/read/bucket-content.ts";
import { canReadStates } from "../../backup/repository/consumer-states.ts";
import { RelightError } from "../../errors.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { Flag } from "../../hints/flag.ts";
import { hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import type { StreamConfig, StreamInfo } from "../../jetstream/api-types.ts";
import { limitOf } from "../../jetstream/limit-of.ts";
import { type Holder, holderOf, isUnfilled } from "../../jetstream/name-holder.ts";
import { leftoverText } from "../../jetstream/restore-leftovers.ts";
import type { Session } from "../../jetstream/session.ts";
import { withoutAside } from "../../jetstream/set-aside-config.ts";
import type { ConsumerMoves } from "../../repository/restores/consumer-move.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import type { History } from "../../source/merge/history.ts";
import { emptyMerge, type Merge } from "../../source/merge/merge-histories.ts";
import { repositoryStates } from "../../source/repository-source.ts";
import { clockOf } from "../../system/context.ts";
import type { LastRestore } from "../journal/swap-journal.ts";
import { raisedLimits } from "../plan/choices.ts";
import { controllerWarnings } from "../plan/controller-warnings.ts";
import type { RestoreTarget } from "../plan/restore-plan.ts";
import { workerWarnings } from "../plan/workers-in-use.ts";
import { isDeaf } from "../swap/block-publishers.ts";
import { fetchLeaderInfo } from "../swap/leader-info.ts";
import type { KnownAppends } from "./append/earlier-appends.ts";
import { type PlannedMoves, readMoves, readUnverifiedNotes } from "./consumers/read-moves.ts";
import { decideMerge, type MergeSituation, mayBeConsumed } from "./decide-merge.ts";
import { findOmittedMessages } from "./left-out.ts";
import { type LiveHistory, liveHistory, noHistory } from "./live-history.ts";
import type { MergeFacts, MergeOrder, PlanMergeOptions } from "./merge-facts.ts";
import { mayRerunJobs } from "./queue-merge.ts";
import { type LiveSide, type OlderSide, readOlderSide } from "./read-older-side.ts";
import { originLastSequence, type Relatives } from "./relatives.ts";

/** The live stream and the older history, before they are compared. */
interface MergeSides extends LiveSide, OlderSide, Pick<MergeFacts, "newer" | "currentConfig" | "config" | "skewMs"> {
  readonly info: StreamInfo | undefined;
}

/** What earlier restores and appends have done to the stream. */
interface PastRestores {
  readonly lastRestore: LastRestore | undefined;
  /** The live stream is the one that the last recorded restore created. */
  readonly isRestored: boolean;
  readonly isPartlyRestored: boolean;
  readonly appends: KnownAppends | undefined;
  readonly isAppendBegun: boolean;
}

/**
 * Does all the I/O for the plan of one merge, so that the decision and the plan can be pure. It reads the live stream
 * (the "newer" side) and its backups (the "older" side), and finds what only the older side has. It changes nothing.
 *
 * Throws RESTORE_REFUSED, and the errors of the sources and the API.
 */
export async function readMerge(
  session: Session,
  order: MergeOrder,
  { version }: RestoreTarget,
  options: PlanMergeOptions,
): Promise<MergeFacts> {
  const stream = order.config.name;
  const sides = await readSides(session, order, version, options);
  const pastRestores = await readPastRestores(stream, sides, options);
  const lostContent = await findLostContent(session, sides, pastRestores, options);
  const consumerMoves = await planConsumerMoves(sides, lostContent, options);
  const difference = consumerMoves?.way === "swap" ? { ...lostContent, moves: consumerMoves.moves } : lostContent;
  const situation = await readSituation(session, { order, sides, pastRestores, difference, consumerMoves }, options);

  const { backups, live, newer, currentConfig, config, steps, isPublished } = sides;
  const { isPartlyRestored, isAppendBegun, appends } = pastRestores;
  const isToChosenTime = repositoryStates(backups).at(-1)?.chosenAt !== undefined;
  return {
    situation,
    backups,
    inputs: sides.inputs,
    live,
    newer,
    difference,
    moved: consumerMoves,
    notes: live
      ? await readUnverifiedNotes({ merge: lostContent, live, backups, version }, consumerMoves?.moves ?? [])
      : [],
    currentConfig,
    config,
    steps,
    isPublished,
    // A saved stream extends the older side past the loss, so the sequences that no backup has look accounted for.
    canCountUnsaved: !isPartlyRestored && !isToChosenTime && !options.missed && !sides.hasSaved,
    isPartlyRestored,
    hasReceipts: appends?.receipts !== undefined,
    // In a cluster that is being upgraded, the stream's leader may already omit consumer states from its snapshots.
    savesTimers: live !== undefined && canReadStates(session, live.info) && !version.plainArchives,
    isAppendBegun,
    originLastSequence: await originLastSequence(session, config, order.relatives),
    warnings: await readSwapWarnings(session, live, situation),
    // A stream that this run has deleted ahead of its origin has a journal entry too, but was not interrupted.
    interrupted: options.elsewhere?.wasTakenAway(stream) ? undefined : order.unfinished,
    now: clockOf(options).now(),
    skewMs: sides.skewMs,
  };
}

async function readSides(
  session: Session,
  order: MergeOrder,
  version: RestoreTarget["version"],
  options: PlanMergeOptions,
): Promise<MergeSides> {
  const info = await fetchLeaderInfo(session, order.config.name, options);
  const skewMs = info?.ts ? Date.parse(info.ts) - clockOf(options).now() : 0;
  const holder = holderOf(info);
  refuseForeignLeftover(holder, order);
  const live = info && !isUnfilled(holder) ? await liveHistory(session, info, options.signal) : undefined;
  const liveSide = { holder, live, version, begunMoves: findBegunMoves(order, holder, options) };
  const olderSide = await readOlderSide(session, order, liveSide, options);

  const currentConfig = findCurrentConfig(order, liveSide, olderSide.older);
  // `newer` is `live` itself, unless the stream is missing or has to follow the renumbering of an origin.
  const newer = live ? await olderSide.steps.following(live) : noHistory(currentConfig);
  // An append keeps the limits of the live stream, except that it can lift max_age.
  const limits = raisedLimits(options.append ? { liftMaxAge: options.liftMaxAge } : options);
  const config = { ...(options.config ?? currentConfig), ...limits };
  return { ...liveSide, ...olderSide, info, newer, currentConfig, config, skewMs };
}

/** A half-restored stream that no merge accounts for may belong to a restore that is still running. */
function refuseForeignLeftover({ leftover, stage }: Holder, { unfinished }: MergeOrder): void {
  if (!leftover || stage === "restored" || unfinished) return;
  throw new RelightError("RESTORE_REFUSED", leftoverText(leftover), {
    hint: `Make sure no restore is running, then run the restore command with ${Flag.ifExists} replace.`,
  });
}

/**
 * The consumer moves of this run's previous plan, or of an interrupted run that has blocked or saved the stream. Throws
 * RESTORE_REFUSED if the operator now names a consumer, and that run was about something else.
 */
function findBegunMoves(
  { config, unfinished, plannedMoves }: MergeOrder,
  { stage }: Holder,
  { consumer }: PlanMergeOptions,
): ConsumerMoves | undefined {
  const mustBeFinished = unfinished !== undefined && (unfinished.saved.length > 0 || stage !== undefined);
  if (!mustBeFinished) return plannedMoves;
  const begun = plannedMoves ?? unfinished.moved;
  if (!consumer) return begun;
  const isSameUndo = begun?.isAlone && begun.moves[0]?.name === consumer.name;
  if (isSameUndo) return begun;
  throw new RelightError("RESTORE_REFUSED", `another undo or merge of "${config.name}" has not finished`, {
    context: { stream: config.name },
    hint: hintWith`Finish the earlier operation first: ${suggested`relight undo ${config.name}`}`,
  });
}

/** Only an open stream shows its real configuration. One that a swap has touched may lack its replicas or limits. */
function findCurrentConfig(
  { unfinished, plannedConfig }: MergeOrder,
  { holder, live }: LiveSide,
  older: History,
): StreamConfig {
  if (live && holder.kind === "open") return live.info.config;
  const recorded = unfinished?.config ?? plannedConfig;
  if (recorded) return withoutAside(recorded);
  if (live && holder.kind === "blocked") return withoutAside(live.info.config);
  const { num_replicas } = older.description.config;
  return withoutAside({ ...(live ?? older).description.config, ...(num_replicas && { num_replicas }) });
}

async function readPastRestores(
  stream: string,
  { live, backups }: MergeSides,
  options: PlanMergeOptions,
): Promise<PastRestores> {
  const lastRestore = options.journal.lastRestore(stream);
  const appends = live && (await options.appends.of(options, live.info));
  return {
    lastRestore,
    // A cluster gives a restored stream a new creation time, so only the record of the restore identifies it.
    isRestored: isSameTime(lastRestore?.created, live?.info.created),
    isPartlyRestored: repositoryStates(backups).some(({ restoredParts }) => restoredParts !== undefined),
    appends,
    isAppendBegun: appends?.receipts?.isUnfinished ?? false,
  };
}

/** The messages and consumers that the older side has and the newer side has lost. */
async function findLostContent(
  session: Session,
  { info, live, older, newer, backups, config, steps, hasSaved, isPublished }: MergeSides,
  { appends, isRestored }: PastRestores,
  options: PlanMergeOptions,
): Promise<Merge> {
  // The undo of a consumer has the live stream on both sides.
  const isConsumerUndo = older === live;
  // A restore by publishing gives messages new timestamps, and starts consumers at their ack floors.
  if (isConsumerUndo) return { ...emptyMerge(older), startsAtFloors: isPublished };
  // A point in time asks for everything that the stream had then, including parts that were restored before.
  const backupsWithParts = (options.bucket?.to ? [] : steps.backups).map((history, index) => ({
    history,
    parts: repositoryStates(backups.slice(index, index + 1))[0]?.restoredParts ?? [],
  }));
  const missed = hasSaved ? undefined : options.missed;
  // Appended messages get new timestamps, so those that max_age has removed can return.
  const limits = missed && options.append ? { ...config, max_age: 0 } : config;
  return await steps.find(older, newer, "last", {
    // If an interrupted merge has saved the stream, `older` has the filtered backups plus the saved live messages.
    // Filtering again would drop some of the latter.
    select: hasSaved ? undefined : (options.cut?.select ?? (missed && { subjects: missed.subjects })),
    only: missed?.runs.reduce((all, run) => all.union(SequenceRanges.from([run])), new SequenceRanges()),
    leaveOut: (history, lacking, alignment) =>
      findOmittedMessages(options, session, {
        older: history,
        lacking,
        alignment,
        live,
        appends,
        backups: backupsWithParts,
      }),
    limits: { config: limits, now: Date.parse(info?.ts ?? "") || clockOf(options).now() },
    isRestored,
    mayHaveNewTimes: isPublished,
  });
}

async function planConsumerMoves(
  { begunMoves, live, newer, hasSaved, backups, version }: MergeSides,
  lostContent: Merge,
  options: PlanMergeOptions,
): Promise<PlannedMoves | undefined> {
  if (begunMoves) return { ...begunMoves, way: "swap" };
  if (!live || hasSaved) return undefined;
  // The positions of a renumbered copy's live consumers cannot be mapped.
  const isRenumberedWithOrigin = newer !== live;
  if (isRenumberedWithOrigin) return undefined;
  return await readMoves({ merge: lostContent, live, backups, version }, options);
}

interface Observations extends Pick<MergeFacts, "difference"> {
  readonly consumerMoves: PlannedMoves | undefined;
  readonly order: MergeOrder;
  readonly sides: MergeSides;
  readonly pastRestores: PastRestores;
}

/** Condenses the observations into the input of `decideMerge`. */
async function readSituation(
  session: Session,
  { order: { unfinished, relatives }, sides, pastRestores, difference, consumerMoves }: Observations,
  options: PlanMergeOptions,
): Promise<MergeSituation> {
  const { info, holder, live, older, newer, backups, currentConfig, steps, hasSaved } = sides;
  const hasProven = unfinished?.isFinishedElsewhere === true || isSameTime(unfinished?.complete, info?.created);
  const isMirror = Boolean(currentConfig.mirror);
  const situation = {
    holder,
    isLive: live !== undefined,
    note: unfinished && { hasSaved, hasProven },
    isRestored: pastRestores.isRestored,
    backupsShowLoss: steps.endBeforeLoss !== undefined,
    isLossConfirmed: isLossConfirmed(backups, pastRestores, options),
    lacking: { messages: difference.returning.count, consumers: countMissingConsumers(difference, newer) },
    movesConsumers: consumerMoves?.way === "swap",
    reachesBackups: (live?.lastSequence ?? 0) >= older.lastSequence,
    // Unlike a mirror, a stream with sources keeps its sequences as long as it continues its own backup.
    followsOrigin: newer !== live && (isMirror || difference.alignment.relation !== "continued"),
    leadsMirror: steps.renumbering !== undefined && hasMirrorWithHistory(currentConfig, relatives),
    isDeaf: live !== undefined && holder.stage !== undefined && (await isDeaf(session, live.info)),
    isBucket: !isMirror && bucketKind(currentConfig) !== undefined,
  };
  if (!live || !mayBeConsumed(situation)) return { ...situation, seemsConsumed: false };
  const evidence = { backup: backups.at(-1), restoredAt: pastRestores.lastRestore?.at };
  return { ...situation, seemsConsumed: await mayRerunJobs(session, difference, live, evidence) };
}

/** A mirror that keeps messages longer than its origin may be merged in a later run, when only the mirror lacks any. */
const hasMirrorWithHistory = ({ max_age }: StreamConfig, { backedUp, copies }: Relatives): boolean =>
  backedUp.some(({ config }) => config.mirror) ||
  copies.some(({ kind, info }) => kind === "mirror" && limitOf(info.config.max_age) > limitOf(max_age));

function isLossConfirmed(
  backups: readonly BackupSource[],
  pastRestores: PastRestores,
  options: PlanMergeOptions,
): boolean {
  const isRecorded = repositoryStates(backups).some(({ relation }) => relation === "before");
  return Boolean(options.evenIfConsumed) || isRecorded || pastRestores.isAppendBegun || pastRestores.isPartlyRestored;
}

function countMissingConsumers({ comingBack, moves = [] }: Merge, newer: History): number {
  const liveNames = new Set(newer.consumers.map(({ name }) => name));
  const createdByMove = moves.filter(({ name, config }) => config && !liveNames.has(name));
  return comingBack.size + createdByMove.length;
}

/** Checking a permission takes a request that the server refuses, so it is done only before a real swap. */
async function readSwapWarnings(
  { api }: Session,
  live: LiveHistory | undefined,
  situation: MergeSituation,
): Promise<MergeFacts["warnings"]> {
  if (!live || decideMerge(situation).work !== "swap") return { workers: [], controllers: [] };
  return { workers: await workerWarnings(api, live.info.config, live.reported), controllers: controllerWarnings(api) };
}

/** False if either time is missing. */
const isSameTime = (first: string | undefined, second: string | undefined): boolean =>
  Date.parse(first ?? "") === Date.parse(second ?? "");
