import { RelightError } from "../../errors.ts";
import { consumerFacts } from "../../formats/directory/archive-facts.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { asideStage, withoutAside } from "../../jetstream/aside.ts";
import { leftoverText, restoreLeftover } from "../../jetstream/restore-leftovers.ts";
import type { Session } from "../../jetstream/session.ts";
import { versionRules } from "../../jetstream/version-rules.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import type { History } from "../../source/merge/history.ts";
import { openHistory } from "../../source/merge/history.ts";
import type { Merge, Merged } from "../../source/merge/merge-histories.ts";
import { applyMerge, findMerge, mergeHistories } from "../../source/merge/merge-histories.ts";
import type { PreparedRestore } from "../plan/prepare-restore.ts";
import { prepareRestore } from "../plan/prepare-restore.ts";
import type { RestoreOptions, RestorePlan, RestoreTarget } from "../plan/restore-plan.ts";
import { targetStreams } from "../plan/target-streams.ts";
import type { LiveHistory } from "./live-history.ts";
import { findLed, liveHistory, noHistory } from "./live-history.ts";
import type { BegunMerge, MergeSafety, UnfinishedMerge } from "./merge-safety.ts";
import { mergeWarnings, summaryOf } from "./merge-summary.ts";
import { unseenAfter, wereConsumed } from "./were-consumed.ts";

export interface PlanMergeOptions extends RestoreOptions {
  readonly safety: MergeSafety;
  /** Messages of a work queue or an interest stream come back although its consumers may have acknowledged them all. */
  readonly evenIfConsumed?: boolean | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** A planned merge. Nothing has been changed yet. */
export interface PlannedMerge extends BegunMerge {
  /** Its plan is the one that people see. */
  readonly prepared: PreparedRestore;
  /** `open`: a killed merge has left a complete stream that takes no messages. */
  readonly work: "none" | "open" | "swap";
  /** Undefined if there is none, or only what a killed merge left half-made. */
  readonly live: LiveHistory | undefined;
  readonly merge: Merge;
  readonly merged: Merged;
  readonly unfinished: UnfinishedMerge | undefined;
}

/**
 * Plans the merge of one stream's backups, oldest first, with the live stream. Throws RESTORE_REFUSED, and what the
 * sources and the API throw.
 */
export async function planMerge(
  session: Session,
  { stream, given }: { readonly stream: string; readonly given: readonly BackupSource[] },
  target: RestoreTarget,
  options: PlanMergeOptions,
): Promise<PlannedMerge> {
  const { safety, signal } = options;
  const unfinished = await safety.unfinished(stream);
  const noted = unfinished?.backups ?? [];
  const backups = [...noted, ...given.filter(({ location }) => !noted.some((one) => one.location === location))];
  const saved = await allOf(unfinished?.saved ?? [], signal);
  let older = (await allOf(backups, signal)) as History;
  let select = options.cut?.select;
  if (saved) [older, select] = [applyMerge(await findMerge(older, saved, { select, signal }), saved), undefined];

  const isListed = targetStreams(target).byName.has(stream) || target.missing.includes(stream);
  const info = isListed ? await findLed(session, stream) : undefined;
  const isClosed = info !== undefined && asideStage(info.config) === "restored";
  const halfMade = info && restoreLeftover(info.config);
  if (halfMade && !isClosed && !unfinished) {
    throw new RelightError("RESTORE_REFUSED", leftoverText(halfMade), {
      hint: "Pass --if-exists replace, once no restore runs.",
    });
  }
  const live = info && !halfMade ? await liveHistory(session, info, signal) : undefined;
  const own = withoutAside(
    (live && !isClosed ? live.info.config : unfinished?.config) ?? (live ?? older).description.config,
  );
  const newer = live ?? noHistory(own);
  const wanted = options.config ?? own;
  const config = options.liftMaxAge ? { ...wanted, max_age: 0 } : wanted;
  const found = await findMerge(older, newer, {
    ...{ select, signal, limits: { config, now: Date.parse(info?.ts ?? "") || Date.now() } },
    isRestored: live && safety.isRestored(live.info),
    mayHaveNewTimes: own.storage === "memory" && !versionRules(target.version).memorySnapshots,
  });
  const isComplete = isClosed && live !== undefined && live.lastSequence >= older.lastSequence;
  const isConsumed = live !== undefined && !saved && !options.evenIfConsumed && onlyConsumed(found, live);
  const merge = isComplete || isConsumed ? nothingOf(found) : found;
  const merged = applyMerge(merge, newer);

  const description = { ...merged.description, config: own };
  const prepared = prepareRestore(merged.source, description, target, { ...options, cut: undefined });
  const hasWork = !live || merge.returning.count + merge.comingBack.size > 0;
  const work = hasWork ? "swap" : asideStage(live.info.config) ? "open" : "none";
  const summary = summaryOf({ merge, merged, live, consumed: isConsumed ? found.returning.count : 0 }, target);
  const { plan } = prepared;
  const warnings = [...mergeWarnings({ merge, live, config, unfinished }), ...plan.warnings];
  const decided: RestorePlan =
    work === "swap"
      ? { ...plan, warnings, merge: summary }
      : { ...plan, action: work === "open" ? "merge" : "skip", warnings: [], refusals: [], merge: summary };
  return {
    prepared: { ...prepared, plan: decided },
    config: plan.config,
    backups,
    work,
    live,
    merge,
    merged,
    unfinished,
  };
}

async function allOf(sources: readonly BackupSource[], signal: AbortSignal | undefined): Promise<History | undefined> {
  const [first, ...later] = await Array.fromAsync(sources, (source) => openHistory(source, signal));
  return first && (await mergeHistories([first, ...later], { signal }));
}

function onlyConsumed({ older, alignment, returning }: Merge, live: LiveHistory): boolean {
  if (alignment.relation !== "continued") return false;
  return wereConsumed({
    ...{ config: live.info.config, gone: returning, before: older.consumers.map(consumerFacts), after: live.reported },
    unseen: unseenAfter(
      alignment.older.place(older.lastSequence) - alignment.newer.last,
      live.sequences,
      live.lastSequence,
    ),
  });
}

const nothingOf = (merge: Merge): Merge => ({
  ...merge,
  ...{ returning: new SequenceRanges(), comingBack: new Set<string>(), unacknowledged: new Map() },
});
