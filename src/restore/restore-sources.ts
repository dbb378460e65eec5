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

/** It is known which run this is. `finished`: how many streams the earlier one has restored, if that is known. */
export interface RecordEvent {
  readonly kind: "recorded";
  readonly times: Times;
  /** When the run began that this one continues; RFC 3339. */
  readonly continues: string | undefined;
  readonly finished?: number | undefined;
}

export type ProgressEvent =
  | { readonly kind: "progress"; readonly progress: JobProgress }
  /** The repository could not be written. The restore goes on. */
  | { readonly kind: "unrecorded"; readonly warning: string };

/** What a restore into one account tells. */
export type RestoreEvent =
  | RecordEvent
  | ProgressEvent
  /** `isJob`: several streams are restored, so the progress of all says more than that of each. */
  | { readonly kind: "starting"; readonly isJob: boolean; readonly streams: number }
  /** Where the streams go. It precedes their plans and results. */
  | { readonly kind: "targets"; readonly targets: readonly Addresses[] }
  /** A merge is about to ask whether it may carry these out. */
  | { readonly kind: "asking"; readonly plans: readonly RestorePlan[] }
  | { readonly kind: "stream"; readonly event: StreamRestoreEvent }
  | { readonly kind: "result"; readonly result: StreamRestoreResult };

export interface SourcesRequest
  extends Omit<
    RestoreStreamsOptions,
    "signal" | "clock" | "onEvent" | "onProgress" | "onResult" | "onUnrecorded" | "onTargets"
  > {
  /** What the patterns of `choices.first` call the account of the streams. */
  readonly account?: string | undefined;
  /** How many streams the whole restore has, if other calls or shards restore some of them. */
  readonly total?: number | undefined;
}

/**
 * Restores as `restoreWithoutWaiting` does, and tells everything as events. The event of a result waits for its workers.
 * The caller ends with {@link awaitWorkersOf}. Throws USAGE, and what a restore throws.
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
  const count = total ?? (choices.ifExists === "merge" ? streams : sources).length;
  for (const flag of ["config", "as"] as const) {
    if (choices[flag] !== undefined && count !== 1)
      throw new RelightError("USAGE", `--${flag} requires exactly one stream, but ${count} are selected`);
  }
  const placeOf = withFirst(first, total === undefined ? streams : undefined);
  onEvent({ kind: "starting", isJob: streams.length > 1 && !dryRun, streams: streams.length });
  return await restoreWithoutWaiting(session, {
    ...options,
    signal,
    priority: (source) => placeOf({ account, stream: source.stream }) ?? options.priority?.(source) ?? 0,
    agree: async (plans) => {
      onEvent({ kind: "asking", plans });
      return (await agree?.(plans)) ?? true;
    },
    onEvent: (event) => onEvent({ kind: "stream", event }),
    onTargets: (targets) => onEvent({ kind: "targets", targets }),
    onProgress: (progress) => onEvent({ kind: "progress", progress }),
    onResult: (opened) => whenWorkersSeen(opened, (result) => onEvent({ kind: "result", result })),
    onUnrecorded: (warning) => onEvent({ kind: "unrecorded", warning }),
  });
}

/** Completes the results of {@link restoreSources}. */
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
  // Without a time that moves, the note of a single stream says all.
  const isNoted = request.sources.length <= 1 && Object.keys(words.times).length === 0 && record.earlier.length === 0;
  const journal = isNoted ? undefined : opened.journal;
  const results = await restoreSources(context, session, {
    ...request,
    choices: withTimes(request.choices, record.times),
    shared: { ...request.shared, journal },
  });
  if (!request.choices.dryRun) await record.end(restoreErrors(results));
  return await awaitWorkersOf(context, results);
}

/**
 * Finds what earlier runs of a command have left, and decides whether this one continues them. With a session, the run
 * notes its streams. Without one it is that of a site, whose streams are judged by their backups.
 */
export async function openRecord(
  context: EventContext<RecordEvent>,
  request: RecordRequest,
  session: Session | undefined,
): Promise<{ readonly record: RunRecord; readonly journal: StreamJournal | undefined }> {
  const record = await RunRecord.open(context, request);
  const earlier = record.earlier.map(({ head, lines }) => ({ since: head.since, lines }));
  const journal = session && (await StreamJournal.open(context, session.api, earlier, record));
  record.resume(({ lines }) => !journal || lines.some(({ stream }) => journal.finished.has(stream)));
  const { times, continues } = record;
  context.onEvent?.({ kind: "recorded", times, continues, finished: journal?.finished.size });
  return { record, journal };
}

/** The choices, with the start and the end that relative times had in an earlier run or for another shard. Pure. */
export function withTimes<Chosen extends Pick<Choices, "cut" | "start">>(given: Chosen, times: Times): Chosen {
  const { after, before, untilTime } = times;
  const since = parseRfc3339(after ?? "");
  const choices = since === undefined ? given : { ...given, start: { ...given.start, time: since } };
  const { cut } = choices;
  const last = parseRfc3339(untilTime ?? "");
  // `--until-time` is inclusive, and `before` is not.
  const time = last === undefined ? parseRfc3339(before ?? "") : last + 1n;
  return time === undefined ? choices : { ...choices, cut: { ...cut, select: { ...cut?.select, before: time } } };
}

export const restoreErrors = (results: readonly StreamRestoreResult[]): RelightError[] =>
  results.flatMap((result) => ("error" in result ? [result.error] : []));
