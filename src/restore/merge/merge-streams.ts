import { asRelightError, RelightError } from "../../errors.ts";
import { leftoversOf, originOf } from "../../jetstream/restore-leftovers.ts";
import type { Session } from "../../jetstream/session.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import { verifyMerge } from "../../source/merge/merge-histories.ts";
import { inParallel } from "../../system/in-parallel.ts";
import type { ExecutedRestore } from "../execute-restore.ts";
import { JobMeter } from "../job-meter.ts";
import type { PendingRestores } from "../pending/pending-restores.ts";
import { refusal } from "../plan/prepare-restore.ts";
import type { RestorePlan, RestoreTarget, StreamRestoreEvent } from "../plan/restore-plan.ts";
import { inStages, runStage } from "../plan/schedule.ts";
import { requireRestorable } from "../replace/may-restore.ts";
import { placeFields } from "../replace/safety-backup.ts";
import { SafetyPlace } from "../replace/safety-place.ts";
import type { RestoreLog } from "../restore-log.ts";
import type { RunOptions, StreamRestoreResult } from "../restore-run.ts";
import { known } from "../restore-run.ts";
import { Connections } from "../send/connections.ts";
import { claimStreams } from "./claim-streams.ts";
import { DirectorySafety } from "./directory-safety.ts";
import type { MergeSafety } from "./merge-safety.ts";
import { mergedStream } from "./merged-stream.ts";
import { isPlaceholder } from "./name-keeper.ts";
import { openOnly } from "./open-only.ts";
import type { PlannedMerge } from "./plan-merge.ts";
import { RelatedMerges } from "./related-merges.ts";
import { SnapshotSafety } from "./snapshot-safety.ts";
import type { SwapOptions } from "./swap.ts";
import { Swap } from "./swap.ts";

export interface MergeStreamsOptions extends RunOptions {
  /** Several of one stream are merged in their order, oldest first. */
  readonly sources: readonly BackupSource[];
  readonly pending: PendingRestores;
  readonly target: RestoreTarget;
  readonly log: RestoreLog;
}

/** Streams that are planned at once, and streams that are merged at once. */
const atOnce = { planned: 8, merged: 4 };
/** A larger stream has the link and both cores to itself, so that its publishers wait no longer than they must. */
const largeBytes = 8 * 1024 * 1024;

/**
 * Brings back what the streams have lost, and keeps what they have. Each stream has its own result. Throws USAGE,
 * LOCKED, CANCELLED, and the errors of the repository, before any stream is touched.
 */
export async function mergeStreams(session: Session, options: MergeStreamsOptions): Promise<StreamRestoreResult[]> {
  const { repository, signal, dryRun, tool, pending, log } = options;
  if (options.as !== undefined || options.cut?.subjectRules?.length) {
    throw new RelightError("USAGE", "a merge keeps the name and the subjects of a stream", {
      hint: "Leave out --as and --subject-map, or --if-exists merge.",
    });
  }
  const results = new Map<string, StreamRestoreResult>();
  const settle = (result: StreamRestoreResult): void => {
    results.set(result.stream, result);
    options.onResult?.(result);
  };
  const fail = (stream: string, thrown: unknown, plan?: RestorePlan): void =>
    settle({ stream, status: "failed", plan, error: known(thrown, signal) });
  const byStream = await byName(options.sources, fail);
  // Before the notes are read: those of a merge that still runs are no sign of a kill.
  using _claim = dryRun ? undefined : await claimStreams(session, [...byStream.keys()]);
  const safety: MergeSafety =
    options.mergeSafety ??
    (repository && !repository.store.asOf
      ? await SnapshotSafety.open(repository, session, { tool, signal })
      : new DirectorySafety(session, { tool, pending, place: options.safety ?? new SafetyPlace(options) }));
  // A killed merge can leave temporary streams, which may hold the subjects.
  const leftOf = (stream: string): readonly string[] =>
    leftoversOf(options.target.streams, stream).flatMap(({ kind, name }) => (kind === "origin" ? [name] : []));
  const left = new Set([...byStream.keys()].flatMap(leftOf));
  const streams = options.target.streams.filter(({ config }) => !left.has(config.name));
  const related = new RelatedMerges(session, { ...options.target, streams }, { ...options, safety });
  const planned = await related.planAll(byStream, atOnce.planned, (stream, error) => {
    if (signal?.aborted) throw known(error, signal);
    fail(stream, error);
  });
  const stages = inStages(
    planned.map((one) => ({ one, config: one.config, priority: options.priority?.(one.prepared.source) ?? 0 })),
  );
  const work: PlannedMerge[] = [];
  for (const { one } of stages.flat()) {
    const { plan } = one.prepared;
    const { stream, action } = plan;
    options.onEvent?.({ kind: "planned", plan });
    if (action === "refuse") settle({ stream, status: "refused", plan, error: refusal(one.prepared) });
    else if (action === "skip") settle({ stream, status: "skipped", plan });
    else if (dryRun) settle({ stream, status: "planned", plan, isVerified: false });
    else work.push(one);
  }
  if (dryRun) return [...results.values()];
  const plans = work.map(({ prepared }) => prepared.plan);
  if (plans.length > 0 && options.agree && !(await options.agree(plans))) {
    throw new RelightError("CANCELLED", "nothing was changed");
  }
  try {
    const holding = new Set(options.target.streams.flatMap(({ config }) => (isPlaceholder(config) ? config.name : [])));
    const placeholders = new Map<string, string>();
    for (const { config, work } of planned.filter(({ prepared }) => prepared.plan.action !== "refuse")) {
      // Without it, a controller could create an interest stream, which drops what it acknowledges.
      const kept = work === "swap" ? leftOf(config.name).find((name) => holding.has(name)) : undefined;
      if (kept) placeholders.set(config.name, kept);
      for (const name of leftOf(config.name)) if (name !== kept) await session.api.deleteStream(name);
    }
    const restored = options.restored ?? new Map<string, number>();
    for (const one of planned.filter(({ work }) => work === "none")) {
      const { action, merge, stream } = one.prepared.plan;
      const isWhole = options.endsLoss && action === "skip" && merge?.removedAgain.length === 0;
      if (one.unfinished) restored.set(stream, one.merged.lastSequence);
      await related.end(stream, async () => {
        if (one.live && (one.unfinished || isWhole)) log.add(mergedStream(one, one.live, safety));
        // A killed merge may have opened its stream, and not have said so.
        if (one.unfinished) await safety.end(stream);
      });
    }
    await log.announce(work.map(({ config }) => config.name));
    const ready = await prepareAll(session, work, { ...options, safety, fail });
    await using connections = new Connections(options.isPart ? session.api : undefined);
    const meter = new JobMeter(
      [...ready].map(({ prepared }) => prepared),
      options.onProgress,
    );
    const onEvent = (event: StreamRestoreEvent): void => {
      options.onEvent?.(event);
      meter.see(event);
    };
    const names = new Set([...ready].map(({ config }) => config.name));
    const isReady = (name: string): boolean => names.has(name);
    const shared = { tool, signal, onEvent, safety, connections, restored, related, log, isReady, placeholders };
    for (const stage of stages) {
      const items = stage.filter(({ one }) => ready.has(one)).map((item) => ({ ...item, weight: weightOf(item.one) }));
      await runStage(items, options.parallel ?? atOnce.merged, async ({ one }) => {
        const { stream } = one.prepared.plan;
        try {
          const done = await carryOut(session, one, shared);
          restored.set(stream, done.plan.expected.streamLastSequence);
          settle({ stream, status: "restored", plan: done.plan, done });
        } catch (error) {
          fail(stream, error, one.prepared.plan);
        }
        meter.finish(stream);
      });
    }
  } finally {
    // The notes must outlast the merges until those are recorded.
    await log.settled();
    await safety.close();
  }
  return [...results.values()];
}

type Fail = (stream: string, thrown: unknown, plan?: RestorePlan) => void;
type Shared = Omit<MergeStreamsOptions, "safety"> & { readonly safety: MergeSafety; readonly fail: Fail };

async function byName(sources: readonly BackupSource[], fail: Fail): Promise<Map<string, BackupSource[]>> {
  const named: (readonly [string, BackupSource])[] = [];
  for (const source of sources) {
    try {
      named.push([source.stream || (await source.describe()).config.name, source]);
    } catch (error) {
      fail(source.location, error);
    }
  }
  // A backup may have seen the temporary stream of a merge that was killed.
  const names = new Set(named.map(([name]) => name));
  const wanted = named.filter(([name]) => !names.has(originOf(name)?.stream ?? ""));
  return new Map(
    [...Map.groupBy(wanted, ([name]) => name)].map(([name, all]) => [name, all.map(([, source]) => source)]),
  );
}

/** Does all that need not wait until publishers are blocked. Returns the merges that can go on. */
async function prepareAll(
  session: Session,
  work: readonly PlannedMerge[],
  options: Shared,
): Promise<Set<PlannedMerge>> {
  const { signal, onEvent, safety, fail } = options;
  const ready = new Set(work);
  // Without a live stream nothing is deleted, and the backup is verified while it is sent.
  const swapped = work.filter(({ work, live }) => work === "swap" && live);
  await inParallel(swapped, atOnce.merged, async (one) => {
    const { stream } = one.prepared.plan;
    const totalBytes = one.merge.older.description.storedBytes;
    const onRead = (bytes: number): void => onEvent?.({ kind: "checking", stream, bytes, totalBytes });
    try {
      await verifyMerge(one.merge, { signal, onRead });
      await requireRestorable(session, one.prepared);
    } catch (error) {
      ready.delete(one);
      fail(stream, error, one.prepared.plan);
    }
  });
  const live = await Array.fromAsync(
    swapped.filter((one) => ready.has(one)),
    ({ config }) => session.api.findStream(config.name),
  );
  try {
    if (ready.size > 0)
      await safety.begin(
        [...ready],
        live.filter((info) => info !== undefined),
      );
  } catch (error) {
    for (const { config, unfinished } of ready) if (!unfinished) await safety.end(config.name);
    throw known(error, signal);
  }
  return ready;
}

interface CarryOutOptions extends SwapOptions {
  readonly related: RelatedMerges;
  readonly log: RestoreLog;
  readonly isReady: (stream: string) => boolean;
}

/** `shown`: the plan that people have seen. The stream is planned again where the run has changed what that reads. */
async function carryOut(
  session: Session,
  shown: PlannedMerge,
  { related, log, isReady, ...options }: CarryOutOptions,
): Promise<ExecutedRestore> {
  const { planned, away, blockedAt } = await related.prepare(shown.config.name, isReady);
  const { plan } = planned.prepared;
  const made: ExecutedRestore =
    planned.work === "swap"
      ? await new Swap(session, planned, { ...options, blockedAt, signal: away ? undefined : options.signal }).run()
      : await openOnly(session, planned, options);
  // The second plan of a stream that was taken away does not know that it was there.
  const done = away
    ? { ...made, ...placeFields(away), plan: { ...shown.prepared.plan, expected: made.plan.expected } }
    : made;
  try {
    await related.end(plan.stream, async () => {
      log.add(mergedStream(away ? shown : planned, done, options.safety));
      await options.safety.end(plan.stream);
    });
    return done;
  } catch (error) {
    const note = `the merge is complete, but its note could not be removed: ${asRelightError(error).message}`;
    return { ...done, outcome: { ...done.outcome, notes: [...done.outcome.notes, note] } };
  }
}

function weightOf({ prepared: { facts, plan } }: PlannedMerge): number {
  const isAlone = facts.decodedBytes > largeBytes || plan.route === "by-message" || plan.route === "through-mirror";
  return isAlone ? Number.POSITIVE_INFINITY : 1;
}
