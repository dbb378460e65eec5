import { isRelightError } from "../../errors.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import type { Session } from "../../jetstream/session.ts";
import { timings } from "../../jetstream/timings.ts";
import { versionRules } from "../../jetstream/version-rules.ts";
import { applyMerge, followsLiveMessages, type Merge } from "../../source/merge/merge-histories.ts";
import { retry } from "../../system/until.ts";
import { fullWarnings } from "../plan/full-stream.ts";
import type { PreparedRestore } from "../plan/prepare-restore.ts";
import { prepareRestore } from "../plan/prepare-restore.ts";
import { keptForCopiesWarnings, queueOriginWarnings, republishedWarnings } from "../plan/receiving-streams.ts";
import type { MergePlan, RestoreOptions, RestorePlan, RestoreTarget } from "../plan/restore-plan.ts";
import { archiveContentBytes, asTight } from "../plan/share-quota.ts";
import { withWorkers } from "../plan/workers-in-use.ts";
import { planAppend } from "./append/plan-append.ts";
import { appendCaseOf, chooseMergeMethod } from "./choose-merge-method.ts";
import { decideMerge, type MergeDecision } from "./decide-merge.ts";
import type { MergeSteps } from "./merge-steps.ts";
import { mergeWarnings, purgedUnseen, spanOf, summaryOf } from "./merge-summary.ts";
import type { PlannedMerge } from "./planned-merge.ts";
import { type MergeFacts, type MergeOrder, type PlanMergeOptions, readMerge } from "./read-merge.ts";
import { blockRefusals, unreadRefusals, withSuccessorHint } from "./swap-checks.ts";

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
  const planOnce = async (): Promise<PlannedMerge> => {
    const facts = await readMerge(session, order, target, options);
    const swap = planSwap(facts, order, target, options);
    const choice = { choices: options, target, relatives: order.relatives, isBegun: facts.isAppendBegun };
    // An append has to read the lost messages themselves.
    const appendCase = appendCaseOf(swap, choice);
    return chooseMergeMethod(swap, appendCase && (await planAppend(options, appendCase)), choice);
  };
  return await retry(options, patience, planOnce, isPassing);
}

/** Pure. */
function planSwap(
  facts: MergeFacts,
  { unfinished, relatives }: MergeOrder,
  target: RestoreTarget,
  options: RestoreOptions,
): PlannedMerge {
  const { situation, backups, live, found, ownConfig, config, steps } = facts;
  const { outcome, work } = decideMerge(situation);
  const merge = withOutcome(facts, outcome);
  const merged = applyMerge(merge, facts.newer);
  const prepared = prepareRestore(
    merged.source,
    { ...merged.description, config: ownConfig },
    live ? target : asTight(target, config),
    { ...options, cut: undefined },
    { copies: [], inUse: withWorkers(live?.reported ?? [], facts.now) },
  );
  const fromCopies = countTaken(steps.taken, merge.returning);
  const consumed = outcome === "consumed" ? found.returning.count : 0;
  const inNoBackup = facts.showsUnseen ? purgedUnseen(merge, live, steps.endBeforeLoss) : null;
  const told = summaryOf({ merge, merged, live, fromCopies, consumed, inNoBackup }, target);
  const moved = facts.moved && { moves: facts.moved.moves, isAlone: facts.moved.isAlone };
  const reset = facts.moved?.way === "reset" && work === "none" ? moved?.moves[0] : undefined;
  const summary = {
    ...told,
    ...(facts.isPartlyRestored && { deletedSingly: spanOf(new SequenceRanges()) }),
    ...(moved && { moved }),
  };
  const plan: RestorePlan =
    work === "swap"
      ? { ...withFindings(prepared, facts, { merge, merged, target, copies: relatives.copies }), merge: summary }
      : {
          ...prepared.plan,
          action: work === "open" || reset ? "merge" : "skip",
          warnings: [],
          refusals: [],
          // A killed merge has brought back what there was room for.
          merge: {
            ...summary,
            consumers: [],
            ...(reset && { way: "reset", waiting: [], refusedSeconds: 0, roomBytes: 0 }),
            ...(consumed > 0 && { isUnclear: true }),
            ...(unfinished && { removedAgain: [] }),
          },
        };
  return {
    hasReceipts: facts.hasReceipts,
    prepared: { ...prepared, plan },
    config: plan.config,
    consumers: plan.expected.consumers,
    keepOrder: merge.keepOrder,
    moved: facts.moved?.way === "none" ? undefined : moved,
    reset,
    backups,
    work,
    live,
    merge,
    merged,
    unfinished,
    copies: relatives.copies,
    copiesInRun: relatives.backedUp.map(({ config }) => config.name),
    renumbering: steps.renumbering,
    isSettled: steps.isSettled,
    backupCreated: steps.firstCreated,
  };
}

function withOutcome({ found, isPublished }: MergeFacts, outcome: MergeDecision["outcome"]): Merge {
  if (outcome === "lost") return found;
  if (outcome === "lost-with-gap") return withGap(found, isPublished);
  return { ...found, returning: new SequenceRanges(), comingBack: new Set(), unacknowledged: new Map() };
}

/** The plan of the merged stream's restore, with the changes, warnings and refusals that the swap adds. */
function withFindings(
  { plan, facts: content }: PreparedRestore,
  { situation, backups, live, ownConfig, config, steps, killed, warnings: ofClients }: MergeFacts,
  {
    merge,
    merged,
    target,
    copies,
  }: Pick<PlannedMerge, "merge" | "merged" | "copies"> & { readonly target: RestoreTarget },
): RestorePlan {
  const { version, streams } = target;
  const warnings = [
    ...mergeWarnings({ merge, live, config, unfinished: killed, version }),
    ...ofClients.workers,
    ...fullWarnings(
      plan.config,
      { messages: content.messages, bytes: archiveContentBytes(content) },
      followsLiveMessages(merge, merged),
    ),
    ...ofClients.controllers,
    ...(live ? [...republishedWarnings(live.info, streams), ...keptForCopiesWarnings(config, streams)] : []),
    ...(live && !versionRules(version).copiesByDurable ? queueOriginWarnings(ownConfig, streams) : []),
    ...steps.warnings,
    ...plan.warnings,
  ];
  const refusals = [
    ...plan.refusals.map((one) => withSuccessorHint(one, ownConfig.name, backups.at(-1))),
    ...(live ? blockRefusals(live.info.config, version) : []),
    // A swap that has begun has to go on.
    ...(live && !killed && merge.alignment.relation === "continued"
      ? unreadRefusals(live, copies, merge.returning)
      : []),
  ];
  const changes = [...plan.changes, ...(live && situation.followsOrigin ? [followsText(ownConfig)] : [])];
  return { ...plan, changes, warnings, refusals, ...(refusals.length > 0 && { action: "refuse" }) };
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
  `${mirror ? "newer messages are renumbered" : "source sequence numbers are updated"} to match the origin stream. This stream is unavailable while the origin is rebuilt`;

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
