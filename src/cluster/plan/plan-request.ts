import type { ConsumerProgress } from "../../backup/loss/consumer-state-loss.ts";
import type { HistoryTrace } from "../../backup/loss/history-trace.ts";
import { timings } from "../../jetstream/timings.ts";
import type { ClusterState, StreamSettings } from "../state/cluster-state.ts";
import type { Ledger } from "../state/ledger.ts";

/** Everything that a plan is made from. */
export interface PlanRequest {
  readonly clusterState: ClusterState;
  readonly ledger: Ledger;
  readonly backups: readonly UsableBackup[];
  readonly words: OperatorWords;
  readonly thresholds: Thresholds;
  /** RFC 3339. */
  readonly now: string;
}

/** A backup that could be restored. */
export interface UsableBackup {
  /** null: the backup does not say; it then counts if only one account has a stream of this name. */
  readonly account: string | null;
  readonly stream: string;
  readonly path: string;
  /**
   * When the backed-up stream was created; another creation time means another stream. null: the backup does not say.
   */
  readonly created: string | null;
  readonly takenAt: string;
  /** The last sequence in the backup. */
  readonly lastSeq: number;
  readonly messages: number;
  /** The consumers in the backup; null: it does not say. */
  readonly consumers: readonly BackedUpConsumer[] | null;
  /** The settings that decide where it can be restored; null: the backup does not say. */
  readonly settings: StreamSettings | null;
  /** The first and last message, which tell whether the backup belongs to the existing stream. Absent: not known. */
  readonly trace?: HistoryTrace;
  /** The backup was read to its end and is complete. */
  readonly proven: boolean;
  /**
   * - Absent: part of a backup of a whole account.
   * - `single`: judged on its own. Newer backups of other streams do not imply that this stream was deleted.
   * - `superseded`: its stream has been recreated and backed up since, so it is restored only on request.
   */
  readonly role?: "single" | "superseded";
  /** A later backup found other messages under its sequences, and nobody has undone or released that loss. */
  readonly isOfOpenLoss?: boolean;
  /** The operator has replaced the stream since this backup: the stream as that restore left it. */
  readonly replacedWith?: HistoryTrace;
  /** The stream was there when a repository last backed up its account. Together these backups list the account. */
  readonly isListed?: boolean;
  /** A safety backup that the current recovery took before a risky step. */
  readonly isOfThisRun?: boolean;
}

export interface BackedUpConsumer {
  readonly name: string;
  readonly ackFloor: number;
  /** Only in a repository's last backup, for a consumer that can lose its position while its stream survives. */
  readonly reference?: ConsumerReference;
}

/** The last intact position of a consumer in a repository. */
export interface ConsumerReference extends ConsumerProgress {
  readonly takenAt: string;
  /** A later backup found that the consumer had lost this position, and had passed later messages. */
  readonly hasSkipped: boolean;
}

/** What only the operator can know or decide. Streams are given as "ACCOUNT/STREAM", servers by name or peer id. */
export interface OperatorWords {
  /** Servers that will never come back, not even after a restart of their machine (`--gone`). */
  readonly gone: readonly string[];
  /** Streams that may lose what no backup has (`--allow-loss`); "ACCOUNT/*" means all streams of an account. */
  readonly released: readonly string[];
  /** Streams to restore even if a person may have deleted them (`--restore`). */
  readonly restore: readonly string[];
  /** "merge": every stream that has lost messages counts as named by `restore` (`--if-exists merge`). */
  readonly ifExists?: "merge" | undefined;
  /** Living servers to empty, so that they can be replaced (`--drain`). */
  readonly drain: readonly string[];
  /** Dead servers may be removed even if streams then have too few replicas. */
  readonly withoutSpare: boolean;
  /** Restore lost streams in this cluster (`--cluster`). */
  readonly cluster?: string | undefined;
  /** Restore lost streams without the placement in their backups (`--drop-placement`). */
  readonly dropPlacement?: boolean | undefined;
}

/** Whether the operator wants this stream back, even if a person has deleted it or written to it since. */
export const isNamedByOperator = ({ restore, ifExists }: OperatorWords, key: string): boolean =>
  ifExists === "merge" || restore.includes(key);

/** Spans in ms. */
export interface Thresholds {
  /** A server counts as gone if it was silent for this long and is flagged offline. */
  readonly goneAfterMs: number;
  /** A backup counts as fresh up to this age. */
  readonly freshBackupMs: number;
  /** How long to wait for a leader before a step-down: two elections. */
  readonly electionMs: number;
  /**
   * A change without progress for this long is stuck. Also the longest gap between the last probe of a server and its
   * failure for which the ledger counts as up to date.
   */
  readonly stuckMs: number;
}

export const defaultThresholds: Thresholds = {
  goneAfterMs: 600_000,
  freshBackupMs: 86_400_000,
  electionMs: timings.twoElections.withinMs,
  stuckMs: 600_000,
};

export const noWords: OperatorWords = { gone: [], released: [], restore: [], drain: [], withoutSpare: false };
