import { RelightError } from "../errors.ts";
import { parseRfc3339 } from "../formats/rfc3339.ts";
import { connectedAs } from "../jetstream/connected-as.ts";
import type { Session } from "../jetstream/session.ts";
import type { EventContext } from "../system/context.ts";
import { awaitWorkers, whenWorkersSeen } from "./job/await-workers.ts";
import type { JobProgress } from "./job/job-meter.ts";
import { withFirst } from "./job/priority-streams.ts";
import type { Times } from "./journal/run-place.ts";
import { accountTarget, type RecordRequest, RunRecord, type RunWords } from "./journal/run-record.ts";
import { StreamJournal } from "./journal/stream-journal.ts";
import type { Choices } from "./plan/choices.ts";
import type { RestorePlan, StreamRestoreEvent } from "./plan/restore-plan.ts";
import type { Addresses } from "./plan/stream-address.ts";
import { type RestoreStreamsOptions, restoreWithoutWaiting, type StreamRestoreResult } from "./restore-streams.ts";

/** Reports whether this run resumes an interrupted one. `finished`: how many streams that run restored, if known. */
export interface RecordEvent {
  readonly kind: "recorded";
  readonly times: Times;
  /** The start time of the interrupted run; RFC 3339. */
  readonly continues: string | undefined;
  readonly finished?: number | undefined;
}

export type ProgressEvent =
  | { readonly kind: "progress"; readonly progress: JobProgress }
  /** The repository could not be written. The restore continues. */
  | { readonly kind: "unrecorded"; readonly warning: string };

/** The events of a restore into one account. */
export type RestoreEvent =
  | RecordEvent
  | ProgressEvent
  /** `isJob`: several streams are restored, so total progress should be shown instead of progress per stream. */
  | { readonly kind: "starting"; readonly isJob: boolean; readonly streams: number }
  /** Where the streams go. It precedes their plans and results. */
  | { readonly kind: "targets"; readonly targets: readonly Addresses[] }
  /** A merge is about to ask for confirmation of these plans. */
  | { readonly kind: "asking"; readonly plans: readonly RestorePlan[] }
  | { readonly kind: "stream"; readonly event: StreamRestoreEvent }
  | { readonly kind: "result"; readonly result: StreamRestoreResult };

export interface SourcesRequest
  extends Omit<
    RestoreStreamsOptions,
    "signal" | "clock" | "onEvent" | "onProgress" | "onResult" | "onUnrecorded" | "onTargets"
  > {
  /** The account of the streams, for matching the patterns of `--first`. */
  readonly account?: string | undefined;
  /** How many streams the whole restore has, if other calls or shards restore some of them. */
  readonly total?: number | undefined;
}

/**
 * Adapts `restoreWithoutWaiting` for commands: it applies `--first`, and turns the callbacks into events. The result
 * event of a stream is delayed until its workers have been checked, so the caller must finish with {@link
 * awaitWorkersOf}. Throws USAGE, and what a restore throws.
 */
export async function restoreSources(
  { signal, onEvent = () => {} }: EventContext<RestoreEvent>,
  session: Session,
  { account = "", total, ...options }: SourcesRequest,
): Promise<StreamRestoreResult[]> {
  const { sources, choices, agree } = options;
  const { first = [], dryRun } = choices;
  const streams = [...new Set(sources.map(({ stream }) => stream))].map((stream) => ({ account, stream }));
  // A merge takes several sources of one stream.
  const selectedCount = choices.ifExists === "merge" ? streams.length : sources.length;
  checkSingleStreamFlags(choices, total ?? selectedCount);
  // A shard cannot validate the patterns, because they may match the streams of another shard.
  const allStreams = total === undefined ? streams : undefined;
  const priorityFromFlag = withFirst(first, allStreams);
  onEvent({ kind: "starting", isJob: streams.length > 1 && !dryRun, streams: streams.length });
  return await restoreWithoutWaiting(session, {
    ...options,
    signal,
    priority: (source) => priorityFromFlag({ account, stream: source.stream }) ?? options.priority?.(source) ?? 0,
    agree: async (plans) => {
      onEvent({ kind: "asking", plans });
      return (await agree?.(plans)) ?? true;
    },
    onEvent: (event) => onEvent({ kind: "stream", event }),
    onTargets: (targets) => onEvent({ kind: "targets", targets }),
    onProgress: (progress) => onEvent({ kind: "progress", progress }),
    onResult: (preliminary) => whenWorkersSeen(preliminary, (result) => onEvent({ kind: "result", result })),
    onUnrecorded: (warning) => onEvent({ kind: "unrecorded", warning }),
  });
}

function checkSingleStreamFlags(choices: Choices, streamCount: number): void {
  for (const flag of ["config", "as"] as const) {
    if (choices[flag] !== undefined && streamCount !== 1)
      throw new RelightError("USAGE", `--${flag} requires exactly one stream, but ${streamCount} are selected`);
  }
}

/** Completes the results of {@link restoreSources}: waits until workers, the clients of the consumers, have resumed. */
export const awaitWorkersOf = (
  { signal, onEvent }: EventContext<RestoreEvent>,
  results: readonly StreamRestoreResult[],
): Promise<StreamRestoreResult[]> =>
  awaitWorkers({ signal, onEvent: (event) => onEvent?.({ kind: "stream", event }) }, results);

/** Restores backup directories, or continues the run of the same command that was killed on this host. */
export async function restoreDirectories(
  context: EventContext<RestoreEvent>,
  session: Session,
  { words, ...request }: SourcesRequest & { readonly words: RunWords },
): Promise<StreamRestoreResult[]> {
  const target = async () => accountTarget(await connectedAs(session.api));
  const opened = await openRecord(context, { words, target }, session);
  await using record = opened.record;
  // A single stream can be resumed from its pending-restore note alone, unless a time such as "2h" must be pinned.
  const hasRelativeTimes = Object.keys(words.times).length > 0;
  const needsJournal = request.sources.length > 1 || hasRelativeTimes || record.earlier.length > 0;
  const journal = needsJournal ? opened.journal : undefined;
  const results = await restoreSources(context, session, {
    ...request,
    choices: withTimes(request.choices, record.times),
    shared: { ...request.shared, journal },
  });
  if (!request.choices.dryRun) await record.end(restoreErrors(results));
  return await awaitWorkersOf(context, results);
}

/**
 * Looks for interrupted runs of the same command, and resumes one if the server still has a stream that it restored. A
 * site restore passes no session and gets no journal, because it compares streams with their backups instead.
 */
export async function openRecord(
  context: EventContext<RecordEvent>,
  request: RecordRequest,
  session: Session | undefined,
): Promise<{ readonly record: RunRecord; readonly journal: StreamJournal | undefined }> {
  const record = await RunRecord.open(context, request);
  const earlier = record.earlier.map(({ head, lines }) => ({ since: head.since, lines }));
  const journal = session && (await StreamJournal.open(context, session.api, earlier, record));
  // Without a journal, any earlier run can be resumed. `lines` has the streams that the run recorded.
  record.resume(({ lines }) => !journal || lines.some(({ stream }) => journal.finished.has(stream)));
  const { times, continues } = record;
  context.onEvent?.({ kind: "recorded", times, continues, finished: journal?.finished.size });
  return { record, journal };
}

/** Pins relative times such as "2h" to the values that they had in the first run or the first shard. Pure. */
export function withTimes<Chosen extends Pick<Choices, "cut" | "start">>(choices: Chosen, times: Times): Chosen {
  const { start, cut } = choices;
  const startTime = parseRfc3339(times.after ?? "");
  const exclusiveEnd = parseRfc3339(times.before ?? "");
  const withStart = startTime === undefined ? choices : { ...choices, start: { ...start, time: startTime } };
  if (exclusiveEnd === undefined) return withStart;
  return { ...withStart, cut: { ...cut, select: { ...cut?.select, before: exclusiveEnd } } };
}

export const restoreErrors = (results: readonly StreamRestoreResult[]): RelightError[] =>
  results.flatMap((result) => ("error" in result ? [result.error] : []));
