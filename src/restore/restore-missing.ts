import { RelightError } from "../errors.ts";
import type { StreamInfo } from "../jetstream/api-types.ts";
import type { Session } from "../jetstream/session.ts";
import { StreamLock } from "../jetstream/stream-lock.ts";
import type { BackupSource } from "../source/backup-source.ts";
import type { Context } from "../system/context.ts";
import { type BackedUpStream, type Decision, decideStream } from "./create/decide-stream.ts";
import { withLeftovers } from "./create/find-leftovers.ts";
import { known } from "./job/restore-result.ts";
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
  /** Oldest first. Each call makes new ones. */
  sources(): readonly BackupSource[];
  /** Whether a finished restore has recorded this stream. */
  isRecorded(info: StreamInfo): boolean;
  /** Is asked before the stream is restored. What it throws becomes the stream's result. */
  admit(action: "create" | "merge", target: RestoreTarget): void;
  /** Gets the result if the stream's backup is not sent. */
  settle(result: UnsentStream): void;
  /** Gets the report of a stream whose backup was sent, after its result. */
  report(lossReport: LossReport): void;
}

export type UnsentStream =
  /** `restored`: only its configuration was left to set. `skipped`: another stream has its name, and stays. */
  | { readonly status: "restored" | "back" | "skipped"; readonly messages: number; readonly notes: readonly string[] }
  | { readonly status: "failed"; readonly error: RelightError };

export interface UnlessBackRequest<Stream extends WantedStream> extends Context {
  readonly streams: readonly Stream[];
  readonly choices: Choices;
  /** An earlier run of the same restore was interrupted. */
  readonly isContinued: boolean;
  /** Reads the account. `isFirst`: nothing was changed yet, and what an interrupted run has left may still settle. */
  observe(isFirst: boolean): Promise<RestoreTarget>;
  /** The options for the streams that are created, or for those that are merged. They are disposed of afterwards. */
  optionsOf(
    streams: readonly Stream[],
    action: "create" | "merge",
  ): Promise<Omit<RunOptions, "choices"> & AsyncDisposable>;
}

/**
 * Restores those streams of an account that are not back yet. It holds their lock from the first look to the end, and
 * needs no journal, because their backups tell what is back. Throws what `restoreStreams` and `observe` throw.
 */
export async function restoreMissing<Stream extends WantedStream>(
  session: Session,
  request: UnlessBackRequest<Stream>,
): Promise<void> {
  const { streams, choices, isContinued, signal } = request;
  using lock = new StreamLock(request, session.api);
  await lock.take(streams.map(({ stream }) => stream));
  const target = await request.observe(true);
  const work = { create: [] as Stream[], merge: [] as Stream[] };
  const leftovers = new Map<string, StreamInfo | undefined>();
  let isChanged = false;
  for (const wanted of streams) {
    try {
      const decision = await decideStream(session, target, wanted, { ifExists: choices.ifExists, isContinued });
      const { action } = decision;
      const isSent = action === "create" || action === "merge";
      if (isSent) wanted.admit(action, target);
      for (const name of decision.leftovers ?? []) {
        // A creation deletes its leftover at the last moment, unless it can complete that.
        if (action === "create" && name === wanted.stream) leftovers.set(name, targetStreams(target).byName.get(name));
        else {
          await session.api.deleteStream(name);
          isChanged = true;
        }
      }
      if (isSent) work[action].push(wanted);
      else wanted.settle(await withoutSending(session, { ...request, target }, wanted, decision));
    } catch (error) {
      wanted.settle({ status: "failed", error: known(error, signal) });
    }
  }
  for (const action of ["create", "merge"] as const) {
    if (work[action].length === 0) continue;
    await using options = await request.optionsOf(work[action], action);
    const now = isChanged ? await request.observe(false) : target;
    const results = await restoreWithoutWaiting(session, {
      ...options,
      choices: { ...choices, ifExists: action === "merge" ? "merge" : "fail" },
      shared: { ...options.shared, lock, target: action === "merge" ? now : withLeftovers(now, leftovers) },
      sources: work[action].flatMap((wanted) => wanted.sources()),
    });
    const byName = new Map(work[action].map((wanted) => [wanted.stream, wanted]));
    for (const { stream, lossReport } of results) if (lossReport) byName.get(stream)?.report(lossReport);
    signal?.throwIfAborted();
    isChanged = true;
  }
}

/** Also does what an interrupted run owes a stream that has all its messages. */
async function withoutSending(
  session: Session,
  {
    target,
    choices,
    isContinued,
    signal,
  }: Pick<UnlessBackRequest<WantedStream>, "choices" | "isContinued" | "signal"> & { readonly target: RestoreTarget },
  wanted: WantedStream,
  { action, refusal, warning }: Decision,
): Promise<UnsentStream> {
  if (refusal) {
    const code = refusal.code === "exists" ? "STREAM_EXISTS" : "RESTORE_REFUSED";
    throw new RelightError(code, refusal.text, { hint: refusal.hint });
  }
  const info = targetStreams(target).byName.get(wanted.stream);
  const outcome = { messages: info?.state.messages ?? 0, notes: warning ? [warning] : [] };
  if (action === "skip" || !info) return { ...outcome, status: "skipped" };
  if (action === "finish" || (isContinued && !wanted.isRecorded(info) && target.clustered)) {
    const source = wanted.sources()[0] as BackupSource;
    const prepared = prepareRestore(source, await source.describe(), target, { ...choices, ifExists: "skip" });
    if (prepared.plan.settleConfig && !info.config.sealed) await settleConfig(session, info.config);
    if (action === "finish") await setInterestRetention(session, prepared, { signal });
  }
  return { ...outcome, status: action === "finish" ? "restored" : "back" };
}
