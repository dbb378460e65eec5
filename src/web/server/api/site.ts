import type { BackupState } from "../../../agent/agent-host.ts";
import type { WithCure } from "../../../hints/released-field.ts";
import type { Alarm, RaisedAlarm } from "../../../maintenance/overview/alarm.ts";
import type { StreamNote } from "../../../maintenance/overview/alarms.ts";
import type { OverviewTotal, StreamOverview } from "../../../maintenance/overview/overview.ts";

export interface SessionDocument {
  /** null: the web UI has no users, and the request has the token. */
  readonly user: string | null;
  /** What this page may do besides reading. */
  readonly allow: readonly ("backup" | "restore" | "recover")[];
}

export interface TokenSessionDocument extends SessionDocument {
  /** A browser adds this to the query of each request. The cookie is not accepted without it. */
  readonly key: string;
}

export interface OverviewDocument extends SessionDocument {
  readonly at: string;
  /** Address of the repository. */
  readonly repository: string;
  /** The name of the site. */
  readonly site?: string | undefined;
  /** The site is no longer backed up, by the operator's decision. */
  readonly isRetired?: boolean | undefined;
  /** The size of the site's backups in the repository. Missing until it has been measured. */
  readonly storedBytes?: number | undefined;
  /** The state in a few sentences, the worst problem first. */
  readonly headline: readonly string[];
  readonly state: PageState;
  /** Why the repository cannot be read now. The rest is then what was read last. */
  readonly trouble?: ErrorDocument | null;
  /** Worst first. */
  readonly alarms: readonly AlarmRow[];
  readonly total: OverviewTotal | null;
  readonly verifiedAt: string | null;
  readonly streams: readonly StreamRow[];
  /** Empty unless the agents are shards. */
  readonly shards: readonly ShardRow[];
  readonly copies: readonly CopyRow[];
  readonly notices: readonly Notice[];
  readonly notes: readonly StreamNote[];
  /** The number of streams that have no backup, and so are missing from `streams`. */
  readonly streamsWithoutBackup: number;
  /** How many streams have lost data and have a backup with no known fault. */
  readonly restorableStreams?: number;
  /** Why `total` may understate the RPO and the RTO. */
  readonly totalCaveat?: string | undefined;
  readonly lastDrillAt: string | null;
}

/** A problem that raises no alarm. */
export interface Notice {
  readonly title: string;
  readonly text?: string | undefined;
  readonly hint: string;
}

/** A further repository that the agent copies to. */
export interface CopyRow {
  readonly name: string;
  /** Its address. */
  readonly place: string;
  readonly state: PageState;
  /** When its newest backup was made; null: it has none. */
  readonly newestAt: string | null;
  /** Its address and age, as a sentence. */
  readonly text: string;
}

export interface ShardRow {
  /** "2/4" */
  readonly shard: string;
  readonly state: PageState;
  readonly isRunning: boolean;
  /** Where its agent runs, or ran last; null: none has. */
  readonly host: string | null;
  readonly seenAt: string | null;
  /** How many streams it has, with or without a backup. */
  readonly streams: number;
  /** The oldest last backup of its streams; null: there is none. */
  readonly safeUntil: string | null;
}

/** "late": something is due, such as a drill, and nothing is lost. "wrong": more may be lost than was promised. */
export type PageState = "safe" | "late" | "wrong";

export interface AlarmRow extends WithCure<RaisedAlarm> {
  readonly state: PageState;
  readonly actions?: Alarm["actions"];
}

export interface StreamRow extends StreamOverview {
  /** For people, if `account` is a key. */
  readonly accountName?: string | undefined;
  readonly state: PageState;
  /** The message count after a restore that is newer than the last backup. */
  readonly restoredMessages?: number | undefined;
  /** Bytes that the repository holds of it; null: not known. */
  readonly bytes: number | null;
  /** How many messages it had, at even steps up to now; for a small graph. Empty: not known yet. */
  readonly trend: readonly number[];
  /** Anything unexpected, in a few words; empty: nothing. */
  readonly note: string;
}

export interface StreamDocument {
  readonly row: StreamRow;
  /** "latest" no longer includes it, so reading and restoring it take a time. */
  readonly isReleased?: boolean | undefined;
  readonly kind: "stream" | "bucket" | "objects";
  /** The stream's own retention policy in JetStream: "limits", "interest" or "workqueue". */
  readonly retention: string;
  /** Whether the stream's configuration and consumers permit `--tail`. */
  readonly supportsTail: boolean;
  /** One for each backup that differs from the one before it, oldest first. */
  readonly backups: readonly BackupPoint[];
  readonly events: readonly StreamEvent[];
  /** Of the last backup. */
  readonly consumers: readonly ConsumerRow[];
  /** The consumers that have lost their positions, as far as backups have seen that. The last one first. */
  readonly lostConsumers: readonly { readonly name: string; readonly text: string }[];
  /** The repository has every moment of followed streams since then; RFC 3339. Missing: no stream is followed. */
  readonly momentsSince?: string | undefined;
}

export interface ConsumerRow {
  readonly name: string;
  readonly filters: readonly string[];
  /** The sequence of the stream up to which all is acknowledged. */
  readonly ackFloor: number;
  readonly unacknowledged: number;
  readonly undelivered: number;
}

export interface AgentDocument {
  /** False for `relight web`. */
  readonly isAgent: boolean;
  /** Whether this person may ask for a backup. */
  readonly mayBackUp: boolean;
  /** null: this process makes no backups. */
  readonly backups: BackupState | null;
}

export interface BackupsDocument {
  /** Of the whole repository. */
  readonly count: number;
  /** Newest first. */
  readonly backups: readonly BackupRow[];
  /** Pass it as `before` for older ones; null: there are none. */
  readonly next: string | null;
  readonly released: ReleasedStreams;
}

export type BackedUpStream = Pick<StreamRow, "account" | "accountName" | "stream">;

/** Deleted or excluded streams whose last backup was released, and is not deleted yet. */
export interface ReleasedStreams {
  readonly count: number;
  /** The newest ones. `at`: the last backup that differs from the one before it. */
  readonly streams: readonly (BackedUpStream & { readonly at: string })[];
}

/** The streams that existed at a time. */
export interface StreamsAtDocument {
  readonly streams: readonly BackedUpStream[];
  /** How many more existed, whose backups have expired. */
  readonly expired: number;
}

export interface BackupRow {
  /** Of the snapshot. */
  readonly id: string;
  readonly at: string;
  readonly streams: number;
  readonly messages: number;
  readonly addedBytes: number;
  readonly isHeld: boolean;
  /** It only records an accepted loss, and backed up nothing. */
  readonly isRelease?: boolean | undefined;
  /** What the run did not expect. */
  readonly notes: readonly string[];
}

export interface BackupPoint {
  readonly at: string;
  readonly snapshot: string;
  readonly messages: number;
  readonly lastSequence: number;
}

export interface StreamEvent {
  readonly at: string;
  readonly kind:
    | "purge"
    | "deleted"
    | "created-anew"
    | "went-back"
    | "vanished"
    | "differed"
    | "failed"
    | "alarm"
    | "drill"
    | "failed-drill"
    | "restored";
  readonly text: string;
  /** Of a loss: the last moment at which a backup saw the stream without it. */
  readonly before?: string | undefined;
}

export interface ErrorDocument {
  readonly code: string;
  readonly message: string;
  readonly hint: string;
}
