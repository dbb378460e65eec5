import { bucketKind } from "../../archive/read/bucket-content.ts";
import { isRelightError, RelightError } from "../../errors.ts";
import { type ConsumerFacts, consumerFacts } from "../../formats/directory/archive-facts.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { Flag } from "../../hints/flag.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { asideStage, withoutAside } from "../../jetstream/aside.ts";
import { removesAcknowledged } from "../../jetstream/limit-of.ts";
import { leftoverText, restoreLeftover } from "../../jetstream/restore-leftovers.ts";
import type { Session } from "../../jetstream/session.ts";
import { timings } from "../../jetstream/timings.ts";
import { versionRules } from "../../jetstream/version-rules.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import { type History, openHistory } from "../../source/merge/history.ts";
import { applyMerge, followsLiveMessages, type Merge } from "../../source/merge/merge-histories.ts";
import { RepositorySource } from "../../source/repository-source.ts";
import { type Context, clockOf } from "../../system/context.ts";
import { retry } from "../../system/until.ts";
import type { SwapJournal, UnfinishedMerge } from "../journal/swap-journal.ts";
import { controllerWarnings } from "../plan/controller-warnings.ts";
import type { Elsewhere } from "../plan/elsewhere.ts";
import { fullWarnings } from "../plan/full-stream.ts";
import { prepareRestore } from "../plan/prepare-restore.ts";
import { queueOriginWarnings, republishedWarnings } from "../plan/receiving-streams.ts";
import type { MergePlan, RestoreOptions, RestorePlan, RestoreTarget } from "../plan/restore-plan.ts";
import { asTight, sizeOf } from "../plan/share-quota.ts";
import { withWorkers, workerWarnings } from "../plan/workers-in-use.ts";
import { isDeaf } from "../swap/block-publishers.ts";
import { findLed, reportedConsumers } from "../swap/find-led.ts";
import type { EarlierAppends } from "./append/earlier-appends.ts";
import { chooseWay } from "./choose-way.ts";
import { findLeftOut } from "./left-out.ts";
import { type LiveHistory, liveHistory, noHistory } from "./live-history.ts";
import { MergeSteps } from "./merge-steps.ts";
import { mergeWarnings, summaryOf } from "./merge-summary.ts";
import { owedByFilter } from "./owed-by-filter.ts";
import type { PlannedMerge } from "./planned-merge.ts";
import type { Relatives } from "./relatives.ts";
import { blockRefusals, withSuccessorHint } from "./swap-checks.ts";
import { unseenAfter, wereConsumed } from "./were-consumed.ts";
import { withSaved } from "./with-saved.ts";

export interface PlanMergeOptions extends RestoreOptions, Context {
  readonly journal: SwapJournal;
  readonly appends: EarlierAppends;
  /** Messages of a work queue or an interest stream come back although its consumers may have acknowledged them all. */
  readonly evenIfConsumed?: boolean | undefined;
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
  readonly relatives: Relatives;
}

/**
 * Plans the merge of one stream's backups, oldest first, with the live stream. Throws RESTORE_REFUSED, and what the
 * sources and the API throw.
 */
export async function planMerge(
  session: Session,
  order: MergeOrder,
  target: RestoreTarget,
  options: PlanMergeOptions,
): Promise<PlannedMerge> {
  // After a kill, a cluster may still finish the restore or give it up.
  const isPassing = (error: unknown): boolean =>
    order.unfinished !== undefined && isRelightError(error, "SOURCE_CHANGED", "STREAM_NOT_FOUND", "TIMEOUT");
  const patience = { withinMs: timings.cutOffRestore.withinMs + timings.election.withinMs, everyMs: 1_500 };
  return await retry(options, patience, () => planOnce(session, order, target, options), isPassing);
}

async function planOnce(
  session: Session,
  { config: known, given, unfinished, plannedConfig, relatives }: MergeOrder,
  target: RestoreTarget,
  options: PlanMergeOptions,
): Promise<PlannedMerge> {
  const { journal, signal } = options;
  const stream = known.name;
  const noted = unfinished?.backups ?? [];
  const backups = [...noted, ...given.filter(({ location }) => !noted.some((one) => one.location === location))];
  const info = await findLed(session, stream, options);
  const isClosed = info !== undefined && asideStage(info.config) === "restored";
  const halfMade = info && restoreLeftover(info.config);
  if (halfMade && !isClosed && !unfinished) {
    throw new RelightError("RESTORE_REFUSED", leftoverText(halfMade), {
      hint: `Pass ${Flag.ifExists} replace, once no restore runs.`,
    });
  }
  const live = info && !halfMade ? await liveHistory(session, info, signal) : undefined;
  const last = backups.at(-1);
  const moment = last instanceof RepositorySource ? last.state.until : undefined;
  const until = moment && BigInt(moment.getTime()) * 1_000_000n;
  const taken = await Array.fromAsync(unfinished?.saved ?? [], (source) => openHistory(source, signal));
  // What a cut-off restore has left may be among the backups and the saved streams. It shows no deleted consumer.
  const consumers = new Set([...(unfinished?.consumers ?? []), ...taken.flatMap(consumerNames)]);
  const steps = new MergeSteps(session, { config: known, live, relatives, until, consumers, signal });
  const backedUp = (await steps.mergeAll(backups)) as History;
  const saved = taken.at(-1);
  const mayHaveNewTimes =
    (live ?? saved ?? backedUp).description.config.storage === "memory" &&
    !versionRules(target.version).memorySnapshots;
  const whole = await withSaved(steps, backedUp, taken, {
    select: options.cut?.select,
    mayHaveNewTimes,
    consumers,
    signal,
  });
  // A server that lost its client during a restore may not have made the consumers, and the stream may lack its replicas.
  // That stays so when a later run blocks it.
  const isAside = live !== undefined && asideStage(live.info.config) !== undefined;
  const mayBeCutOff = isClosed || (isAside && saved !== undefined);
  const older = mayBeCutOff ? { ...whole, comingBack: new Set(consumerNames(whole)) } : whole;
  const select = saved ? undefined : options.cut?.select;

  const { num_replicas } = older.description.config;
  const unnoted = { ...(live ?? older).description.config, ...(num_replicas && { num_replicas }) };
  const meant = live && !isAside ? undefined : (unfinished?.config ?? plannedConfig);
  const own = withoutAside(meant ?? (live && !isClosed ? live.info.config : unnoted));
  const newer = live ? await steps.following(live) : noHistory(own);
  const wanted = options.config ?? own;
  const config = options.liftMaxAge ? { ...wanted, max_age: 0 } : wanted;
  const lastRestore = journal.lastRestore(stream);
  // A cluster gives a restored stream a new creation time.
  const isRestored = live !== undefined && Date.parse(lastRestore?.created ?? "") === Date.parse(live.info.created);
  const appends = live && (await options.appends.of(options, live.info));
  const isBegun = appends?.receipts?.isUnfinished ?? false;
  const found = await steps.find(older, newer, "last", {
    select,
    leaveOut: (older, lacking, alignment) =>
      findLeftOut(options, session, { older, lacking, alignment, live, appends }),
    limits: { config, now: Date.parse(info?.ts ?? "") || clockOf(options).now() },
    isRestored,
    mayHaveNewTimes,
  });
  const isNoted =
    unfinished?.isFinishedElsewhere === true ||
    Date.parse(unfinished?.complete ?? "") === Date.parse(info?.created ?? "");
  const isMerged = isNoted || (isClosed && found.comingBack.size === 0);
  const isComplete = isMerged && live !== undefined && live.lastSequence >= older.lastSequence;
  // A restore may have created consumers again, and those count their deliveries from 0.
  const takenAt = Date.parse(last instanceof RepositorySource ? last.state.entry.takenAt : "");
  const isMadeAgain = ({ name }: ConsumerFacts): boolean =>
    mayHaveNewTimes || Date.parse(live?.reported.find((one) => one.name === name)?.created ?? "") > takenAt;
  const before = older.consumers.map(consumerFacts).filter((one) => !isRestored || !isMadeAgain(one));
  // No consumer of the live stream can have had what was gone before a later backup.
  // A blocked stream shows that a killed merge found a loss. Later deliveries must not hide it.
  const wasFound = unfinished ? live && asideStage(live.info.config) === "blocked" : steps.spansLoss && !isRestored;
  const isKnownLoss = options.evenIfConsumed || wasFound || isBegun;
  const since = { before, restoredUpTo: (isRestored && lastRestore?.lastSequence) || 0 };
  const isConsumed = live !== undefined && !saved && !isKnownLoss && (await onlyConsumed(session, found, live, since));
  const isBucketGone = !live && !saved && !own.mirror && bucketKind(own) !== undefined;
  const merge = isComplete || isConsumed ? nothingOf(found) : isBucketGone ? withGap(found, mayHaveNewTimes) : found;
  const merged = applyMerge(merge, newer);

  const description = { ...merged.description, config: own };
  const inUse = withWorkers(live?.reported ?? [], clockOf(options).now());
  const room = live ? target : asTight(target, config);
  const prepared = prepareRestore(
    merged.source,
    description,
    room,
    { ...options, cut: undefined },
    { copies: [], inUse },
  );
  // Its messages name sequences of its origin that change. A stream with sources that has lived on is only a copy.
  const follows = newer !== live && (Boolean(own.mirror) || found.alignment.relation !== "continued");
  const isUnusable = live && asideStage(live.info.config) && (await isDeaf(session, live.info));
  const hasWork = !live || follows || isUnusable || merge.returning.count + merge.comingBack.size > 0;
  const work = hasWork ? "swap" : asideStage(live.info.config) ? "open" : "none";
  const fromCopies = countTaken(steps.taken, merge.returning);
  const summary = summaryOf(
    { merge, merged, live, fromCopies, consumed: isConsumed ? found.returning.count : 0 },
    target,
  );
  const { plan, facts } = prepared;
  const killed = options.elsewhere?.wasTakenAway(stream) ? undefined : unfinished;
  const warnings = [
    ...mergeWarnings({ merge, live, config, unfinished: killed, version: target.version }),
    ...(work === "swap" ? await workerWarnings(session.api, live?.info.config ?? own, live?.reported ?? []) : []),
    ...fullWarnings(
      plan.config,
      { messages: facts.messages, bytes: sizeOf(facts) },
      followsLiveMessages(merge, merged),
    ),
    ...(work === "swap" && live ? controllerWarnings(session.api) : []),
    ...(work === "swap" && live ? republishedWarnings(live.info, target.streams) : []),
    ...(work === "swap" && live && !versionRules(target.version).copiesByDurable
      ? queueOriginWarnings(own, target.streams)
      : []),
    ...steps.warnings,
    ...plan.warnings,
  ];
  const refusals = [
    ...plan.refusals.map((one) => withSuccessorHint(one, stream, last)),
    ...(live ? blockRefusals(live.info.config, target.version) : []),
  ];
  const changes = [...plan.changes, ...(live && follows ? [followsText(own)] : [])];
  const decided: RestorePlan =
    work === "swap"
      ? { ...plan, changes, warnings, refusals, merge: summary, ...(refusals.length > 0 && { action: "refuse" }) }
      : {
          ...plan,
          action: work === "open" ? "merge" : "skip",
          warnings: [],
          refusals: [],
          // A killed merge has brought back what there was room for.
          merge: { ...summary, consumers: [], ...(unfinished && { removedAgain: [] }) },
        };
  const swap: PlannedMerge = {
    hasReceipts: appends?.receipts !== undefined,
    prepared: { ...prepared, plan: decided },
    config: plan.config,
    consumers: plan.expected.consumers,
    backups,
    work,
    live,
    merge,
    merged,
    unfinished,
    copies: relatives.copies,
    renumbering: steps.renumbering,
    isSettled: steps.isSettled,
    backupCreated: steps.firstCreated,
  };
  return await chooseWay(options, swap, { options, target, relatives, isBegun });
}

/** Only messages before the first one that moves come from other streams, so their sequences are the merged ones. */
function countTaken(taken: MergeSteps["taken"], returning: SequenceRanges): MergePlan["fromCopies"] {
  return [...Map.groupBy(taken, ({ stream }) => stream)]
    .map(([stream, all]) => ({
      stream,
      messages: all.reduce((sum, one) => sum + one.sequences.intersection(returning).count, 0),
    }))
    .filter(({ messages }) => messages > 0);
}

const followsText = ({ mirror }: StreamConfig): string =>
  `its newer messages ${mirror ? "get" : "name"} the sequences that they get in its origin; it is away while that is swapped`;

const consumerNames = ({ consumers }: History): string[] => consumers.map(({ name }) => name);

async function onlyConsumed(
  session: Session,
  { older, alignment, returning }: Merge,
  live: LiveHistory,
  { before, restoredUpTo }: { readonly before: readonly ConsumerFacts[]; readonly restoredUpTo: number },
): Promise<boolean> {
  if (alignment.relation !== "continued" || !removesAcknowledged(live.info.config)) return false;
  // Again, after the messages: each that was gone by then has been delivered by now.
  const after = await reportedConsumers(session, live.info);
  return wereConsumed({
    config: live.info.config,
    gone: returning,
    before,
    after,
    owed: await owedByFilter(
      older,
      alignment.older.placedIn(returning, older.sequences),
      live.info.config,
      before,
      after,
    ),
    spansMerge: restoredUpTo >= older.lastSequence,
    unseen: unseenAfter(
      // A merge can skip sequences, which no message had.
      Math.max(alignment.older.place(older.lastSequence) - alignment.newer.last, restoredUpTo),
      live.sequences,
      live.lastSequence,
    ),
  });
}

const nothingOf = (merge: Merge): Merge => ({
  ...merge,
  returning: new SequenceRanges(),
  comingBack: new Set<string>(),
  unacknowledged: new Map(),
});

/**
 * A running watcher goes on after the last revision that it saw, so it would skip as many writes as were lost. A gap makes
 * every later backup list more deleted sequences, so only a busy bucket gets a large one. A stream that is restored by
 * publishing needs a message for each sequence of it.
 */
function withGap(merge: Merge, isPublished: boolean): Merge {
  const { lastSequence } = merge.older;
  const gap = isPublished ? 10_000 : Math.min(Math.max(100_000, lastSequence), 10_000_000);
  return { ...merge, continuesAfter: Math.max(merge.continuesAfter ?? 0, lastSequence + gap) };
}
