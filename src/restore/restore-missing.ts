import { RelightError } from "../errors.ts";
import type { StreamInfo } from "../jetstream/api-types.ts";
import type { Session } from "../jetstream/session.ts";
import { StreamLock } from "../jetstream/stream-lock.ts";
import type { BackupSource } from "../source/backup-source.ts";
import type { Context } from "../system/context.ts";
import { type BackedUpStream, type Decision, decideStream } from "./create/decide-stream.ts";
import { withLeftovers } from "./create/find-leftovers.ts";
import { toRestoreError } from "./job/restore-result.ts";
import type { RunOptions } from "./job/run-options.ts";
import type { Choices } from "./plan/choices.ts";
import { setInterestRetention } from "./plan/interest-last.ts";
import type { LossReport } from "./plan/loss-report.ts";
import { prepareRestore } from "./plan/prepare-restore.ts";
import type { RestoreTarget } from "./plan/restore-plan.ts";
import { targetStreams } from "./plan/target-streams.ts";
import { restoreWithoutWaiting } from "./restore-streams.ts";
import { settleConfig } from "./send/read-back.ts";

export interface WantedStream extends BackedUpStream {
  /** Creates new sources for its backups, oldest first. */
  sources(): readonly BackupSource[];
  /** Whether a finished restore has recorded this stream. */
  isRecorded(info: StreamInfo): boolean;
  /** Called before the stream is restored. It refuses the restore by throwing. */
  admit(action: "create" | "merge", target: RestoreTarget): void;
  /** Receives the result of a stream that needs no transfer. */
  settle(result: UnsentStream): void;
  /** Receives the loss report of a transferred stream, after its result. */
  report(lossReport: LossReport): void;
}

export type UnsentStream =
  /**
   * `back`: it was already restored. `restored`: only its final configuration was missing. `skipped`: a different
   * stream has its name, and is kept.
   */
  | { readonly status: "restored" | "back" | "skipped"; readonly messages: number; readonly notes: readonly string[] }
  | { readonly status: "failed"; readonly error: RelightError };

export interface MissingStreamsRequest<Stream extends WantedStream> extends Context {
  readonly streams: readonly Stream[];
  readonly choices: Choices;
  /** An earlier run of the same restore was interrupted. */
  readonly isContinued: boolean;
  /**
   * Reads the account. `isFirst`: nothing has been changed yet, and an interrupted run's requests may be in flight.
   */
  observe(isFirst: boolean): Promise<RestoreTarget>;
  /** The options for the streams that are created, or for those that are merged. They are disposed of afterwards. */
  optionsOf(
    streams: readonly Stream[],
    action: "create" | "merge",
  ): Promise<Omit<RunOptions, "choices"> & AsyncDisposable>;
}

/**
 * Restores the streams of one account that have not been restored yet. It is idempotent without a journal, because it
 * compares each live stream with its backup. The names stay locked from the first read to the end.
 *
 * Throws what `restoreWithoutWaiting` and `observe` throw.
 */
export async function restoreMissing<Stream extends WantedStream>(
  session: Session,
  request: MissingStreamsRequest<Stream>,
): Promise<void> {
  const { streams, choices, signal } = request;
  using lock = new StreamLock(request, session.api);
  await lock.take(streams.map(({ stream }) => stream));
  const initialTarget = await request.observe(true);
  const triage = await triageStreams(session, request, initialTarget);

  let isTargetStale = triage.hasDeletedStreams;
  for (const action of ["create", "merge"] as const) {
    const batch = triage[action];
    if (batch.length === 0) continue;
    await using options = await request.optionsOf(batch, action);
    const observed = isTargetStale ? await request.observe(false) : initialTarget;
    const target = action === "merge" ? observed : withLeftovers(observed, triage.incomplete);
    const results = await restoreWithoutWaiting(session, {
      ...options,
      choices: { ...choices, ifExists: action === "merge" ? "merge" : "fail" },
      shared: { ...options.shared, lock, target },
      sources: batch.flatMap((wanted) => wanted.sources()),
    });
    const byName = new Map(batch.map((wanted) => [wanted.stream, wanted]));
    for (const { stream, lossReport } of results) if (lossReport) byName.get(stream)?.report(lossReport);
    signal?.throwIfAborted();
    isTargetStale = true;
  }
}

interface Triage<Stream> {
  readonly create: Stream[];
  readonly merge: Stream[];
  /** What interrupted restores have left under the names in `create`. */
  readonly incomplete: Map<string, StreamInfo | undefined>;
  hasDeletedStreams: boolean;
}

/** Finds the streams that need a transfer, reports the others, and deletes the leftovers of interrupted restores. */
async function triageStreams<Stream extends WantedStream>(
  session: Session,
  request: MissingStreamsRequest<Stream>,
  target: RestoreTarget,
): Promise<Triage<Stream>> {
  const { streams, choices, isContinued, signal } = request;
  const triage: Triage<Stream> = { create: [], merge: [], incomplete: new Map(), hasDeletedStreams: false };
  for (const wanted of streams) {
    try {
      const decision = await decideStream(session, target, wanted, { ifExists: choices.ifExists, isContinued });
      const { action, leftovers = [] } = decision;
      const needsTransfer = action === "create" || action === "merge";
      if (needsTransfer) wanted.admit(action, target);
      for (const name of leftovers) {
        if (action === "create" && name === wanted.stream) {
          // The creation may be able to complete this stream. If not, it deletes the stream as late as possible.
          triage.incomplete.set(name, targetStreams(target).byName.get(name));
        } else {
          await session.api.deleteStream(name);
          triage.hasDeletedStreams = true;
        }
      }
      if (needsTransfer) triage[action].push(wanted);
      else wanted.settle(await finishWithoutTransfer(session, { ...request, target }, wanted, decision));
    } catch (error) {
      wanted.settle({ status: "failed", error: toRestoreError(error, signal) });
    }
  }
  return triage;
}

/** Applies the final configuration if an interrupted run did not get to it. Throws the decision's refusal. */
async function finishWithoutTransfer<Stream extends WantedStream>(
  session: Session,
  { target, choices, isContinued, signal }: MissingStreamsRequest<Stream> & { readonly target: RestoreTarget },
  wanted: Stream,
  { action, refusal, warning }: Decision,
): Promise<UnsentStream> {
  if (refusal) {
    const code = refusal.code === "exists" ? "STREAM_EXISTS" : "RESTORE_REFUSED";
    throw new RelightError(code, refusal.text, { hint: refusal.hint });
  }
  const info = targetStreams(target).byName.get(wanted.stream);
  const outcome = { messages: info?.state.messages ?? 0, notes: warning ? [warning] : [] };
  if (action === "skip" || !info) return { ...outcome, status: "skipped" };
  const mayLackFinalConfig = action === "finish" || (isContinued && !wanted.isRecorded(info) && target.clustered);
  if (mayLackFinalConfig) {
    const source = wanted.sources()[0] as BackupSource;
    const prepared = prepareRestore(source, await source.describe(), target, { ...choices, ifExists: "skip" });
    if (prepared.plan.settleConfig && !info.config.sealed) await settleConfig(session, info.config);
    if (action === "finish") await setInterestRetention(session, prepared, { signal });
  }
  return { ...outcome, status: action === "finish" ? "restored" : "back" };
}
