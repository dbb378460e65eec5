import { basename, resolve } from "node:path";
import { openArchive } from "../archive/open-archive.ts";
import { prepareProof } from "../archive/prove-archive.ts";
import type { StoredStream } from "../archive/read-backup.ts";
import { asRelightError, isRelightError, RelightError } from "../errors.ts";
import { isNear } from "../jetstream/is-near.ts";
import type { Session } from "../jetstream/session.ts";
import { GarbageNudge } from "../system/files/garbage-nudge.ts";
import { type ExecutedRestore, executeRestore } from "./execute-restore.ts";
import { DebtNotes } from "./pending/debt-notes.ts";
import { withStream } from "./plan/account-limits.ts";
import { conversionSpec } from "./plan/conversion-spec.ts";
import { EarlyTransfer } from "./plan/early-transfer.ts";
import type { RunningProof } from "./plan/end-gate.ts";
import type { ForeseenRestore } from "./plan/foreseen-restore.ts";
import { observeTarget } from "./plan/observe-target.ts";
import { planRestore } from "./plan/plan-restore.ts";
import { type PreparedRestore, prepareRestore } from "./plan/prepare-restore.ts";
import { replicaPatience } from "./plan/replicas-behind.ts";
import type { StreamRestoreEvent } from "./plan/restore-events.ts";
import { restoreOrder } from "./plan/restore-order.ts";
import type { RestorePlan, RestoreSource, RestoreTarget, RestoreWishes } from "./plan/restore-plan.ts";
import { refusal } from "./plan/restore-refusal.ts";
import { stageEdit } from "./plan/stage-edit.ts";
import { targetStreams } from "./plan/target-streams.ts";
import { SafetyPlace } from "./replace/safety-place.ts";
import { replaceCopies } from "./replace-copies.ts";
import { RestoredOrigins } from "./send/restored-origins.ts";

export interface RestoreStreamsOptions {
  readonly stored: readonly StoredStream[];
  readonly wishes: RestoreWishes;
  /** Only verify the archives and make the plans. */
  readonly dryRun?: boolean | undefined;
  readonly chunkSize?: number | undefined;
  readonly inFlight?: number | undefined;
  /** The path that the user passed, which contains the backups. */
  readonly from?: string;
  /** Directory for safety backups. Default: next to the backup that is restored. */
  readonly safetyDirectory?: string | undefined;
  /** One shared place for safety backups, for several calls that belong to one restore. */
  readonly safety?: SafetyPlace | undefined;
  /**
   * Origins that are restored already, with their last sequences, so that copies continue there.
   * Several calls that belong to one restore share one map, which is empty at first. Default: a new map.
   */
  readonly restored?: Map<string, number> | undefined;
  /** The state of the account, if it was read a moment ago. Default: read it now. */
  readonly target?: RestoreTarget | undefined;
  /**
   * Notes of streams that restores have deleted and not restored yet. Default: only those next to the safety backups.
   */
  readonly debts?: DebtNotes | undefined;
  readonly tool: string;
  readonly signal?: AbortSignal | undefined;
  readonly onEvent?: ((event: StreamRestoreEvent) => void) | undefined;
  /** Called with the result of each stream as soon as it is known. */
  readonly onResult?: (result: StreamRestoreResult) => void;
}

export type StreamRestoreResult =
  | { readonly stream: string; readonly status: "restored"; readonly plan: RestorePlan; readonly done: ExecutedRestore }
  | { readonly stream: string; readonly status: "skipped"; readonly plan: RestorePlan }
  | { readonly stream: string; readonly status: "planned"; readonly plan: RestorePlan }
  | {
      readonly stream: string;
      readonly status: "failed" | "refused";
      readonly plan?: RestorePlan;
      readonly error: RelightError;
    };

/**
 * Restores streams. Each has its own result; a failure does not stop the others, a cancellation does. All archives
 * are verified and all restores planned before anything is changed.
 */
export async function restoreStreams(session: Session, options: RestoreStreamsOptions): Promise<StreamRestoreResult[]> {
  const results: StreamRestoreResult[] = [];
  const settle = (result: StreamRestoreResult): void => {
    results.push(result);
    options.onResult?.(result);
  };
  const debts = options.debts ?? (await DebtNotes.open(session.api));
  for (const stored of options.stored) prepareProof(stored);
  const alone = options.stored.length === 1 && !options.dryRun;
  const [seen, local] = await Promise.all([options.target ?? observeTarget(session), alone && isNear(session)]);
  const target = withComing(withHalfMade(seen, debts), options);
  const origins = new RestoredOrigins(options.restored);
  const { restored } = origins;
  const prepared: PreparedRestore[] = [];
  await using opened = new AsyncDisposableStack();
  let { account } = target;
  const garbage = new GarbageNudge({ everyBytes: 500 });
  for (const stored of options.stored) {
    garbage.used(1);
    try {
      const archive = opened.use(await openArchive(stored));
      const staged = opened.use(await stageEdit(archive.stored, target, options));
      // Only for a single stream: several would hold their memory until the last archive is verified.
      const begin = (foreseen: ForeseenRestore, proof: RunningProof): EarlyTransfer | undefined => {
        const { action, route, format } = foreseen.plan;
        if (action !== "create" || !(route === "as-v1" || (route === "as-is" && format === "v1"))) return undefined;
        const conversion = conversionSpec(session, foreseen, { local, restored });
        const early = new EarlyTransfer(session, { foreseen, conversion, local }, proof, options);
        opened.defer(() => early.close());
        return early;
      };
      const { changes, setBack } = staged;
      const halfMade = options.wishes.ifExists === "skip" && isBackupOfHalfMade(stored, debts);
      const wishes = halfMade ? { ...options.wishes, ifExists: "replace" as const } : options.wishes;
      const preparing = { ...options, wishes, changes, setBack, begin: alone ? begin : undefined };
      const one = await prepareRestore(staged.stored, { ...target, account }, preparing);
      prepared.push(one);
      // All streams must fit together: one must not take the room of another that is deleted already.
      if (one.plan.action === "create" || one.plan.action === "replace") {
        const replaced = targetStreams(target).byName.get(one.plan.stream);
        account = withStream(account, one.plan.config, one.facts.bytes ?? one.facts.decodedBytes, replaced);
      }
    } catch (error) {
      const failure = known(error, options.signal);
      if (failure.code === "CANCELLED") throw failure;
      settle({ stream: stored.stream || basename(stored.path), status: "failed", error: failure });
    }
  }
  const ordered = restoreOrder(prepared);
  for (const { plan } of options.dryRun ? [] : ordered) {
    // Use the sequence of the backup: a restored origin may have new messages already, which copies still need.
    if (plan.action === "create" || plan.action === "replace") origins.willRestore({ plan });
  }
  let cancelled = false;
  const failed = ({ plan }: PreparedRestore, error: unknown): void => {
    const failure = known(error, options.signal);
    cancelled ||= failure.code === "CANCELLED";
    settle({ stream: plan.stream, status: "failed", plan, error: failure });
  };
  const patience = replicaPatience();
  const { safety = new SafetyPlace(options) } = options;
  const notReplaced = new Set<PreparedRestore>();
  const replaced = await replaceCopies(session, options.dryRun ? [] : ordered, target, {
    safety,
    tool: options.tool,
    debts,
    signal: options.signal,
    onEvent: options.onEvent,
    onFailure: (item, error) => {
      notReplaced.add(item);
      origins.failed(item, undefined);
      failed(item, error);
    },
  });
  for (const item of ordered) {
    const { plan } = item;
    const { stream } = plan;
    if (notReplaced.has(item)) continue;
    if (options.signal?.aborted) {
      // Streams that were not started stay unchanged. Only one result reports the cancellation.
      const error = new RelightError("CANCELLED", "the restore was cancelled");
      const before = replaced.get(stream);
      if (before) failed(item, await before.putBack(error, origins));
      else if (!cancelled) failed(item, error);
      continue;
    }
    if (plan.action === "skip") settle({ stream, status: "skipped", plan });
    else if (plan.action === "refuse") settle({ stream, status: "refused", plan, error: refusal(item) });
    else if (options.dryRun) settle({ stream, status: "planned", plan });
    else {
      try {
        const done = await executeRestore(session, item, {
          ...options,
          safety,
          debts,
          restored,
          patience,
          origins,
          replaced: replaced.get(stream),
        });
        settle({ stream, status: "restored", plan, done });
      } catch (error) {
        failed(item, error);
      }
    }
  }
  return results;
}

/** Plans the restore of one stream whose messages were not read. Throws what asking the server throws. */
export async function foreseeRestore(
  session: Session,
  source: RestoreSource,
  wishes: RestoreWishes,
): Promise<RestorePlan> {
  const [target, debts] = await Promise.all([observeTarget(session), DebtNotes.open(session.api)]);
  return planRestore(source, withHalfMade(target, debts), wishes);
}

function withComing(target: RestoreTarget, { stored, wishes }: RestoreStreamsOptions): RestoreTarget {
  const { byName } = targetStreams(target);
  const coming = stored.flatMap(({ config }) =>
    config && (wishes.ifExists === "replace" || !byName.has(config.name)) ? [[config.name, config] as const] : [],
  );
  return { ...target, coming: new Map(coming) };
}

function withHalfMade(target: RestoreTarget, { found }: DebtNotes): RestoreTarget {
  const halfMade = found
    .filter(({ state }) => state === "half-made")
    .map(({ debt: { stream } }) => ({ name: stream, of: stream, kind: "half-made" as const }));
  return halfMade.length === 0 ? target : { ...target, halfMade };
}

/** True for the safety backup of a stream that a killed restore left half-made: "skip" only skips complete streams. */
function isBackupOfHalfMade({ path }: StoredStream, { found }: DebtNotes): boolean {
  return found.some(({ debt, state }) => state === "half-made" && debt.before?.backup === resolve(path));
}

function known(error: unknown, signal: AbortSignal | undefined): RelightError {
  if (signal?.aborted && !isRelightError(error)) {
    return new RelightError("CANCELLED", "the restore was cancelled", { cause: error });
  }
  return asRelightError(error);
}
