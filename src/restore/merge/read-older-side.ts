import type { Holder } from "../../jetstream/name-holder.ts";
import type { Session } from "../../jetstream/session.ts";
import { versionRules } from "../../jetstream/version-rules.ts";
import type { ConsumerMoves } from "../../repository/restores/consumer-move.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import { type History, openHistory } from "../../source/merge/history.ts";
import { RepositorySource, repositoryStates } from "../../source/repository-source.ts";
import type { LastRestore, UnfinishedMerge } from "../journal/swap-journal.ts";
import type { RestoreTarget } from "../plan/restore-plan.ts";
import { outdatedSwapError } from "../swap/swap-errors.ts";
import type { LiveHistory } from "./live-history.ts";
import type { MergeFacts, MergeOrder, PlanMergeOptions } from "./merge-facts.ts";
import { withSaved } from "./merge-saved-streams.ts";
import { MergeSteps } from "./merge-steps.ts";
import { withoutBackupAfterLoss } from "./queue-merge.ts";

/** What is on the server under the stream's name. */
export interface LiveSide extends Pick<RestoreTarget, "version"> {
  readonly holder: Holder;
  readonly live: LiveHistory | undefined;
  /** The consumer moves that an earlier plan has fixed. */
  readonly begunMoves: ConsumerMoves | undefined;
}

export interface OlderSide extends Pick<MergeFacts, "backups" | "isPublished"> {
  readonly steps: MergeSteps;
  readonly older: History;
  /** An interrupted merge has saved a live stream, and may have deleted it. */
  readonly hasSaved: boolean;
  /** The backups and the saved streams as they were opened, oldest first. */
  readonly inputs: readonly History[];
}

/**
 * Merges everything that precedes the live stream into one history: the backups, and then the streams that an
 * interrupted merge has saved. Throws PLAN_OUTDATED, RESTORE_REFUSED, and the errors of the sources.
 */
export async function readOlderSide(
  session: Session,
  { config, sources, unfinished, relatives }: MergeOrder,
  { holder, live, version, begunMoves }: LiveSide,
  options: PlanMergeOptions,
): Promise<OlderSide> {
  const { signal, cut } = options;
  const chosen = options.missed ? sources : await withoutBackupAfterLoss(sources, live, unfinished, signal);
  const backups = withJournaledBackups(chosen, unfinished);
  const saved = await Array.fromAsync(unfinished?.saved ?? [], (source) => openHistory(source, signal));
  // A backup or a saved stream may show a half-finished restore. If it lacks these consumers, nobody has deleted them.
  const consumers = new Set([...(unfinished?.consumers ?? []), ...saved.flatMap(consumerNames)]);
  const keepOrder = options.keepOrder || unfinished?.keepOrder;
  const until = pointInTimeNs(backups.at(-1));
  const isConsumerUndo = begunMoves?.isAlone ?? options.consumer !== undefined;
  const steps = new MergeSteps(session, {
    config,
    live,
    relatives,
    version,
    isConsumerUndo,
    isRestoredSince: isRestoredSince(backups, options.journal.lastRestore(config.name)),
    isOneHistory: options.missed !== undefined,
    hasOtherMerge: hadOtherMerge(backups, options.journal.lastRestore(config.name)),
    until,
    consumers,
    currentConsumers: [...saved, ...(live ? [live] : [])].flatMap((history) => history.consumers),
    keepOrder,
    signal,
  });

  const needsPublishing = ({ description }: History): boolean =>
    description.config.storage === "memory" && !versionRules(version).memorySnapshots;
  const base = isConsumerUndo ? (saved[0] ?? live) : await steps.mergeAll(backups, needsPublishing);
  if (!base) throw outdatedSwapError(config.name);
  const isPublished = needsPublishing(live ?? saved.at(-1) ?? base);
  const merging = { select: cut?.select, mayHaveNewTimes: isPublished, consumers, keepOrder, signal };
  const history = await withSaved(steps, base, saved, merging);

  // A server that loses its client during a restore may not create the consumers, so all of them are restored again.
  // That also applies if a later run has blocked the incomplete stream since.
  const hasSaved = saved.length > 0;
  const isBlockedAfterSave = live !== undefined && holder.stage !== undefined && hasSaved;
  const mayLackConsumers = holder.stage === "restored" || isBlockedAfterSave;
  const older = mayLackConsumers ? { ...history, comingBack: new Set(consumerNames(history)) } : history;
  return { backups, steps, older, hasSaved, isPublished, inputs: [...steps.backups, ...saved] };
}

/** Puts the backups of an interrupted merge first. This run's copy of one is preferred: it knows why it was chosen. */
function withJournaledBackups(
  chosen: readonly BackupSource[],
  unfinished: UnfinishedMerge | undefined,
): BackupSource[] {
  const journaled = (unfinished?.backups ?? []).map(
    (backup) => chosen.find(({ location }) => location === backup.location) ?? backup,
  );
  const locations = new Set(journaled.map(({ location }) => location));
  return [...journaled, ...chosen.filter(({ location }) => !locations.has(location))];
}

/** Whether a restore or a merge has followed the first of the backups. Pure. */
const isRestoredSince = ([first]: readonly BackupSource[], lastRestore: LastRestore | undefined): boolean =>
  first instanceof RepositorySource && (lastRestore?.at ?? "") > first.state.entry.takenAt;

/** Whether a merge has followed one of the backups, and has left it out, or put it behind another one. Pure. */
function hadOtherMerge(sources: readonly BackupSource[], { merges = [] }: Partial<LastRestore> = {}): boolean {
  const times = repositoryStates(sources).map(({ entry }) => entry.takenAt);
  const mayHaveMoved = (time: string, merged: readonly string[]): boolean =>
    !merged.includes(time) || merged.some((other) => other < time && !times.includes(other));
  return times.some((time) => merges.some(({ at, backups }) => at > time && mayHaveMoved(time, backups)));
}

function pointInTimeNs(backup: BackupSource | undefined): bigint | undefined {
  const time = backup instanceof RepositorySource ? backup.state.until : undefined;
  return time && BigInt(time.getTime()) * 1_000_000n;
}

const consumerNames = ({ consumers }: History): string[] => consumers.map(({ name }) => name);
