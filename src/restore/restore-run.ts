import { asRelightError, isRelightError, RelightError } from "../errors.ts";
import type { Session } from "../jetstream/session.ts";
import type { Repository } from "../repository/repository.ts";
import type { BackupSource } from "../source/backup-source.ts";
import { GarbageNudge } from "../system/files/garbage-nudge.ts";
import { type ExecutedRestore, type ExecuteOptions, executeRestore } from "./execute-restore.ts";
import { JobMeter, type JobProgress } from "./job-meter.ts";
import type { KeysOptions } from "./keys/prepare-keys.ts";
import type { MergeSafety } from "./merge/merge-safety.ts";
import type { Journal } from "./pending/journal-lines.ts";
import type { PendingRestores } from "./pending/pending-restores.ts";
import type { Elsewhere } from "./plan/elsewhere.ts";
import { type PreparedRestore, refusal } from "./plan/prepare-restore.ts";
import { verifyRestore } from "./plan/read-content.ts";
import { replicaWait } from "./plan/replicas-behind.ts";
import type { RestoreOptions, RestorePlan, RestoreTarget, StreamRestoreEvent } from "./plan/restore-plan.ts";
import { isNameTaken } from "./plan-job.ts";
import type { ReplacedStream } from "./replace/replace-stream.ts";
import { SafetyPlace, type SafetyPlaceOptions } from "./replace/safety-place.ts";
import { replaceCopies } from "./replace-copies.ts";
import type { LogOptions, RestoreLog } from "./restore-log.ts";
import { restoredStream } from "./restored-stream.ts";
import type { Connections } from "./send/connections.ts";
import { RestoredOrigins } from "./send/restored-origins.ts";
import type { SendOptions } from "./send/send-archive.ts";
import { PlanChanged, verifiesWhileSending } from "./send/send-backup.ts";

export interface RunOptions extends RestoreOptions, LogOptions, SafetyPlaceOptions, Omit<SendOptions, "connections"> {
  /** Only make the plans. An archive on disk is verified too. */
  readonly dryRun?: boolean | undefined;
  /** How many streams are restored at once. Default: eight small ones, or two large ones. A replacement runs alone. */
  readonly parallel?: number | undefined;
  /** Streams with a higher priority are back before the others begin. Default: 0 for all. */
  readonly priority?: ((source: BackupSource) => number) | undefined;
  /** Other shards restore further streams at the same time. */
  readonly isPart?: boolean | undefined;
  /** Lets the same run continue after a kill. */
  readonly journal?: Journal | undefined;
  /** One shared place for safety backups, for several calls that belong to one restore. */
  readonly safety?: SafetyPlace | undefined;
  /**
   * Origins that are restored already, with their last sequences, so that copies continue there.
   * Several calls that belong to one restore share one map. An origin in another account or domain has the name that
   * `originInHeaders` gives it. Default: a new map.
   */
  readonly restored?: Map<string, number> | undefined;
  /** What a restore of a whole site knows of other accounts and domains. */
  readonly elsewhere?: Elsewhere | undefined;
  /** The state of the account, if it was read a moment ago. Default: read it now. */
  readonly target?: RestoreTarget | undefined;
  /** Streams that restores have deleted and not restored yet. Default: only the notes next to the safety backups. */
  readonly pending?: PendingRestores | undefined;
  /** The repository that the backups are from. It gets the record, and the safety snapshots and notes of a merge. */
  readonly repository?: Repository | undefined;
  /** A replacement takes its safety backup as a held snapshot in `repository`. Default: only if it can write no directory. */
  readonly safetySnapshot?: boolean | undefined;
  /** Where a merge keeps what it deletes. Default: the repository, or else the place for safety backups. */
  readonly mergeSafety?: MergeSafety | undefined;
  /** A merge: messages of a work queue or an interest stream come back although its consumers may have had them all. */
  readonly evenIfConsumed?: boolean | undefined;
  /** One log for several calls that belong to one restore. The caller disposes it. */
  readonly sharedLog?: RestoreLog | undefined;
  /** A merge that finds nothing to bring back is recorded too, so that the loss ends. */
  readonly endsLoss?: boolean | undefined;
  /** A merge of one bucket: the moment that a live one goes back to, and patterns of the keys or objects that are meant. */
  readonly bucket?: Pick<KeysOptions, "to" | "keys"> | undefined;
  /** A merge asks this once, with the plans of all streams that it would change. Default: it goes on. */
  readonly agree?: ((plans: readonly RestorePlan[]) => Promise<boolean>) | undefined;
  readonly tool: string;
  readonly onEvent?: ((event: StreamRestoreEvent) => void) | undefined;
  readonly onProgress?: ((progress: JobProgress) => void) | undefined;
  /** Called with the result of each stream as soon as it is known. */
  readonly onResult?: (result: StreamRestoreResult) => void;
}

export type StreamRestoreResult =
  | { readonly stream: string; readonly status: "restored"; readonly plan: RestorePlan; readonly done: ExecutedRestore }
  /** `isEarlier`: the run that this one continues has restored it. */
  | { readonly stream: string; readonly status: "skipped"; readonly plan: RestorePlan; readonly isEarlier?: boolean }
  /** `isVerified`: all messages were read. */
  | { readonly stream: string; readonly status: "planned"; readonly plan: RestorePlan; readonly isVerified: boolean }
  | {
      readonly stream: string;
      readonly status: "failed" | "refused";
      readonly plan?: RestorePlan | undefined;
      /** What was written into a bucket, where some keys were left alone. */
      readonly done?: ExecutedRestore | undefined;
      readonly error: RelightError;
    };

export function known(error: unknown, signal: AbortSignal | undefined): RelightError {
  if (signal?.aborted && !isRelightError(error)) {
    return new RelightError("CANCELLED", "the restore was cancelled", { cause: error });
  }
  return asRelightError(error);
}

type Shared = RunOptions & {
  readonly pending: PendingRestores;
  readonly connections: Connections;
  readonly log: RestoreLog;
};

/** What the streams of one run share. */
export class RestoreRun {
  readonly #session: Session;
  readonly #ordered: readonly PreparedRestore[];
  readonly #options: Shared & ExecuteOptions & { readonly safety: SafetyPlace; readonly origins: RestoredOrigins };
  readonly #meter: JobMeter;
  /** Counts streams. V8 would let the heap of thousands grow to several times what it holds. */
  readonly #garbage = new GarbageNudge({ everyBytes: 100 });
  readonly #results = new Map<BackupSource, StreamRestoreResult>();
  readonly #verified = new Map<BackupSource, PreparedRestore>();
  #replaced = new Map<string, ReplacedStream>();
  #isCancelled = false;

  constructor(session: Session, ordered: readonly PreparedRestore[], options: Shared) {
    const origins = new RestoredOrigins(options.restored);
    const { safety = new SafetyPlace(options) } = options;
    this.#session = session;
    this.#ordered = ordered;
    this.#meter = new JobMeter(ordered, options.onProgress);
    const onEvent = (event: StreamRestoreEvent): void => {
      options.onEvent?.(event);
      this.#meter.see(event);
    };
    this.#options = { ...options, safety, origins, restored: origins.restored, wait: replicaWait(), onEvent };
  }

  /** In the order of the plan. */
  get results(): StreamRestoreResult[] {
    return this.#ordered.flatMap(({ source }) => this.#results.get(source) ?? []);
  }

  /** What must happen before the first stream is touched. */
  async begin(target: RestoreTarget): Promise<void> {
    const { origins, journal } = this.#options;
    for (const { plan, source } of this.#ordered) {
      // Use the sequence of the backup: a restored origin may have new messages already, which copies still need.
      const isOurs = plan.action === "create" || plan.action === "replace" || journal?.finished.has(source.stream);
      if (isOurs) origins.willRestore({ plan });
    }
    // A notice for each of a thousand calls would cost more than the moment between a creation and its record.
    const changed = this.#ordered.filter(
      ({ plan: { action } }) => action === "replace" || (action === "create" && !this.#options.sharedLog),
    );
    await this.#options.log.announce(changed.map(({ plan }) => plan.stream));
    if (this.#ordered.length > 1 || journal?.hasRelativeTime) await journal?.begin(this.#ordered);
    this.#replaced = await replaceCopies(this.#session, this.#ordered, target, {
      ...this.#options,
      verify: (prepared) => this.#verify(prepared),
      onFailure: (prepared, error) => this.#fail(prepared, error),
    });
  }

  /** Never throws. */
  async restore(given: PreparedRestore): Promise<void> {
    const { signal } = this.#options;
    const replaced = this.#replaced.get(given.plan.stream);
    if (this.#results.has(given.source)) return;
    try {
      if (signal?.aborted) {
        // Streams that were not started stay unchanged. Only one result reports the cancellation.
        const error = new RelightError("CANCELLED", "the restore was cancelled");
        if (replaced) throw await replaced.putBack(error, this.#options.origins);
        if (!this.#isCancelled) throw error;
        return;
      }
      const { dryRun } = this.#options;
      const isReadLater = dryRun ? !given.backup.archive : verifiesWhileSending(this.#session, given);
      const isDecided = isNameTaken(given.plan) || (given.plan.action === "refuse" && !given.backup.archive);
      this.#settle(given, await this.#carryOut(isReadLater || isDecided ? given : await this.#verify(given), replaced));
    } catch (error) {
      this.#fail(given, error);
    }
    this.#verified.delete(given.source);
    await given.source.close().catch(() => {});
  }

  async #verify(given: PreparedRestore): Promise<PreparedRestore> {
    const verified = this.#verified.get(given.source) ?? (await verifyRestore(given, this.#options));
    this.#verified.set(given.source, verified);
    return verified;
  }

  async #carryOut(prepared: PreparedRestore, replaced: ReplacedStream | undefined): Promise<StreamRestoreResult> {
    const { plan, source, content } = prepared;
    const { stream } = plan;
    const { origins, journal, onEvent, dryRun } = this.#options;
    onEvent?.({ kind: "planned", plan });
    if (plan.action === "skip")
      return { stream, status: "skipped", plan, isEarlier: journal?.finished.has(source.stream) ?? false };
    if (plan.action === "refuse") return { stream, status: "refused", plan, error: refusal(prepared) };
    if (dryRun) return { stream, status: "planned", plan, isVerified: content.basis === "verified" };
    origins.willRestore({ plan });
    await journal?.starts(prepared);
    try {
      const done = await executeRestore(this.#session, prepared, { ...this.#options, replaced });
      origins.willRestore(done);
      journal?.finishes(prepared, done.info);
      this.#options.log.add(restoredStream(prepared, done));
      return { stream, status: "restored", plan: done.plan, done };
    } catch (error) {
      if (error instanceof PlanChanged) return await this.#carryOut(error.verified, replaced);
      throw error;
    }
  }

  #fail(prepared: PreparedRestore, thrown: unknown): void {
    const error = known(thrown, this.#options.signal);
    const { plan } = this.#verified.get(prepared.source) ?? prepared;
    this.#isCancelled ||= error.code === "CANCELLED";
    this.#settle(prepared, { stream: plan.stream, status: "failed", plan, error });
  }

  #settle(prepared: PreparedRestore, result: StreamRestoreResult): void {
    const { stream, action } = prepared.plan;
    if ("error" in result && action !== "refuse") this.#options.origins.failed(prepared);
    this.#results.set(prepared.source, result);
    this.#options.onResult?.(result);
    this.#meter.finish(stream);
    this.#garbage.used(1);
  }
}
