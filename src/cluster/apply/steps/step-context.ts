import { existsSync } from "node:fs";
import { join } from "node:path";
import type { NatsConnection } from "@nats-io/nats-core";
import { RelightError } from "../../../errors.ts";
import { JetStreamApi } from "../../../jetstream/jetstream-api.ts";
import type { Session } from "../../../jetstream/session.ts";
import type { Repository } from "../../../repository/repository.ts";
import type { RestoreLog } from "../../../restore/job/restore-log.ts";
import type { StreamRestoreResult } from "../../../restore/job/restore-result.ts";
import type { SwapJournal } from "../../../restore/journal/swap-journal.ts";
import type { WatchedStream } from "../../../restore/plan/await-watches.ts";
import type { Choices } from "../../../restore/plan/choices.ts";
import type { Remark } from "../../../restore/plan/remarks.ts";
import type { RestoreTarget } from "../../../restore/plan/restore-plan.ts";
import type { RestoreEvent, SourcesRequest } from "../../../restore/restore-sources.ts";
import type { BackupSource } from "../../../source/backup-source.ts";
import type { Context, EventContext } from "../../../system/context.ts";
import { timestamp } from "../../../system/timestamp.ts";
import type { PlanStep } from "../../plan/cluster-plan.ts";
import type { UsableBackup } from "../../plan/plan-request.ts";
import type { View } from "../../plan/view.ts";
import type { Ledger, ManualCheck, PendingRestore } from "../../state/ledger.ts";
import type { RestoredLoss } from "../recovery-losses.ts";

export interface StepBackups {
  /** The step's backup and any others to merge with it, oldest first. */
  readonly backups: readonly BackupSource[];
  /** Restores them, without waiting for workers. */
  readonly restore: (
    context: EventContext<RestoreEvent>,
    session: Session,
    options: Omit<SourcesRequest, "sources">,
  ) => Promise<readonly StreamRestoreResult[]>;
}

/** What a step needs to be carried out. */
export interface StepContext extends Context {
  readonly step: PlanStep;
  /** The diagnosed cluster state that the plan was made from. Its `memory` has the ledger's entries by stream key. */
  readonly view: View;
  readonly system: NatsConnection;
  readonly account: Session | undefined;
  /** The directory for backups that the step makes. */
  readonly newBackups: string;
  /** Opens the backup at `path`. */
  readonly backupsAt?: ((path: string, stream: string) => Promise<StepBackups>) | undefined;
  /** The recovery's repository, even if it is read-only. */
  readonly repository?: Repository | undefined;
  /** The repository for safety snapshots, with its journal of the account. Undefined: there is none. */
  readonly snapshots?: (() => Promise<{ readonly repository: Repository; readonly journal: SwapJournal }>) | undefined;
  readonly tool: string;
  /** The operator's restore options. The plan's own choices take precedence. */
  readonly choices?: Partial<Choices> | undefined;
  /** The last sequence in the backup of each stream restored so far. Streams that copy from them need it. */
  readonly restored?: Map<string, number> | undefined;
  /** Returns `restored` for another account. */
  readonly restoredIn?: ((account: string) => ReadonlyMap<string, number> | undefined) | undefined;
  readonly sessionOf?: ((account: string) => Session | undefined) | undefined;
  /** Records the account's restores in the repository. */
  readonly restoreLog?: RestoreLog | undefined;
  /** Collects the restores whose consumers' clients must reconnect. The recovery waits for them at its end. */
  readonly watched?: StreamRestoreResult[] | undefined;
  /** Collects the streams whose new replicas are not durable yet. The recovery waits for them at its end too. */
  readonly scaledUp?: WatchedStream[] | undefined;
  /** The account's state before this group of steps began. */
  readonly target?: (() => Promise<RestoreTarget>) | undefined;
  /** Updates the ledger durably. Call it before a change that the next run could not otherwise reconstruct. */
  readonly note: (change: (ledger: Ledger) => Ledger) => Promise<unknown>;
  /** Reports progress. */
  readonly say: (text: string) => void;
  /** Warns the operator, in advance, of an effect on applications. */
  readonly warn?: ((warning: Remark) => void) | undefined;
}

/** What was learned while a step was carried out. The next probe shows whether it took effect. */
export interface CarriedOut {
  /** What was done and observed, as lines for the audit log and the step's result. */
  readonly evidence: readonly string[];
  /** Backups that the step made. */
  readonly backups?: readonly UsableBackup[];
  /** Manual follow-up work that no later plan would show. */
  readonly checks?: readonly ManualCheck[];
  /** Set by a restore: what it recovered, and what is still lost. */
  readonly loss?: RestoredLoss | undefined;
}

/** How long to wait for an answer, in ms. A request without an answer may still have taken effect. */
const responseTimeoutMs = 4_000;

/**
 * Sends one JetStream API request. A missing answer is not an error, since the next probe shows whether the request
 * took effect. Throws API errors such as API_ERROR. Nothing was changed then.
 */
export async function sendStepRequest(api: JetStreamApi, subject: string, body?: unknown): Promise<string> {
  try {
    await api.request(subject, body, { timeoutMs: responseTimeoutMs });
    return `${api.prefix}.${subject} succeeded`;
  } catch (error) {
    const isOutcomeUnknown =
      error instanceof RelightError && (error.code === "TIMEOUT" || error.code === "CONNECTION_LOST");
    if (!isOutcomeUnknown || api.connection.isClosed()) throw error;
    return `${api.prefix}.${subject} timed out after ${responseTimeoutMs / 1000} s; the next probe will check the result`;
  }
}

/** The API of the system account. It always reaches this cluster, whatever domain the account uses. */
export const systemApi = ({ system }: StepContext): JetStreamApi => new JetStreamApi(system);

/** Throws INTERNAL if the account of the step has no session. */
export function accountOf({ account, step }: StepContext): Session {
  if (account === undefined)
    throw new RelightError("INTERNAL", `step ${step.id} requires a connection to the stream's account`);
  return account;
}

/** The name of the step's stream. */
export function streamOf({ step }: StepContext): string {
  const { stream } = step.target;
  if (stream === null) throw new RelightError("INTERNAL", `step ${step.id} does not specify a stream`);
  return stream;
}

/** The directory for a new backup. Each has its own, because an older backup may be the better copy. */
export function stepBackupPath(context: StepContext, purpose: string = context.step.kind): string {
  const time = timestamp(context).replace(/[-:]|\.\d+/g, "");
  const path = join(context.newBackups, `${streamOf(context)}.${purpose}-${time}`);
  let unusedPath = path;
  for (let count = 2; existsSync(unusedPath); count++) unusedPath = `${path}-${count}`;
  return unusedPath;
}

/** "APP/ORDERS": the step's stream. */
export const stepStreamKey = ({ step: { target } }: StepContext): string => `${target.account}/${target.stream}`;

/** The pending restore in the ledger for the step's stream, as of the plan. Null: none. */
export const pendingRestoreOf = (context: StepContext): PendingRestore | null =>
  context.view.memory.get(stepStreamKey(context))?.owed ?? null;

/** The error for a step that was not carried out because something differs from the plan. */
export function outdatedStepError(text: string): RelightError {
  return new RelightError("PLAN_OUTDATED", text);
}
