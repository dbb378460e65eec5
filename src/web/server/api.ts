/**
 * What the page and its server say to each other, as JSON. Times are RFC 3339, durations are in ms. `account` and
 * `stream` in addresses are encoded as URI components.
 *
 * GET  /api/overview                                 OverviewDocument
 * GET  /api/streams/:account/:stream                 StreamDocument
 * GET  /api/streams/:account/:stream/messages?...    MessagesDocument   (MessagesQuery)
 * GET  /api/streams/:account/:stream/retention       RetentionDocument  (documents/retention-document.ts)
 * GET  /api/activity?kind=<kind>&before=<next>       ActivityDocument   (activity/activity-log.ts)
 * GET  /api/settings                                 SettingsDocument   (documents/settings-document.ts)
 * GET  /api/backups?before=<time>                    BackupsDocument
 * POST /api/backups                                  AgentDocument     asks the agent for a backup
 * GET  /api/agent                                    AgentDocument
 * GET  /api/cluster?gone=n1&gone=n2                  ClusterDocument   gone: servers that will not come back
 * GET  /api/drills                                   DrillsDocument
 * GET  /api/drills/:id                               DrillDocument
 * POST /api/restore/plan    RestoreRequest              RestorePlanDocument
 * POST /api/undo/plan       UndoRequest              RestorePlanDocument
 * POST /api/undo/plan       { incident }             RestorePlanDocument
 * POST /api/release         ReleaseOrder             JobDocument
 * POST /api/restore         RestoreOrder             JobDocument       carries out either plan
 * POST /api/recover         RecoverOrder             JobDocument
 * GET  /api/jobs/:id                                 JobDocument
 * GET  /api/events                                   server-sent events: "overview", "job" (JobDocument)
 * GET  /api/session                                  SessionDocument
 * POST /api/session         { user, password }       SessionDocument; DELETE ends it
 * POST /api/session         { token }                TokenSessionDocument, if there are no users
 *
 * Errors have a status of 400 or more and an ErrorDocument. Status 401, on any of them: somebody has to sign in.
 * It has the header `WWW-Authenticate: Bearer` if that takes the token.
 */

import type { BackupState } from "../../agent/agent-host.ts";
import type { WithCure } from "../../hints/released-field.ts";
import type { Alarm, RaisedAlarm } from "../../maintenance/overview/alarm.ts";
import type { StreamNote } from "../../maintenance/overview/alarms.ts";
import type { OverviewTotal, StreamOverview } from "../../maintenance/overview/overview.ts";
import type { DrilledSite } from "../../maintenance/overview/restore-drill-report.ts";
import type { ReportPart } from "../../restore/losses/loss-report-text.ts";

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
}

export interface BackupRow {
  /** Of the snapshot. */
  readonly id: string;
  readonly at: string;
  readonly streams: number;
  readonly messages: number;
  readonly addedBytes: number;
  readonly isHeld: boolean;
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

export interface MessagesQuery {
  /** Default: now. */
  readonly at?: string | undefined;
  /** Messages before this sequence; default: the newest. */
  readonly before?: number | undefined;
  readonly subject?: string | undefined;
  /** At most 200. */
  readonly limit?: number | undefined;
}

export interface MessagesDocument {
  readonly at: string;
  /** Newest first. Of a bucket: the keys or objects that it had, each with its value. */
  readonly messages: readonly MessageDocument[];
  /** How they may differ from what the stream had at that time. */
  readonly warnings: readonly string[];
  /** Pass it as `before` for older ones; null: there are none. */
  readonly next: number | null;
}

/** Texts come from users. */
export interface MessageDocument {
  readonly sequence: number;
  readonly time: string;
  readonly subject: string;
  /** Of the key or the object that it is about; null: the stream is no bucket. */
  readonly name: string | null;
  readonly headers: readonly (readonly [name: string, value: string])[];
  /** The first bytes, as text; null: it is binary. */
  readonly text: string | null;
  readonly bytes: number;
}

/** What the backups have of one key or object. */
export interface ValuesDocument {
  /** Newest first. */
  readonly values: readonly (MessageDocument & { readonly isDeleted: boolean })[];
  /** The time of the oldest backup that was searched, if there are older ones. */
  readonly searchedSince: string | null;
}

export interface RestoreRequest {
  readonly account: string;
  readonly stream: string;
  /** More streams of the same account, for the same run. */
  readonly others?: readonly string[] | undefined;
  /** null: all of the newest backup, including the messages that arrived while it ran. */
  readonly at: string | null;
  /** Another name; null: its own. */
  readonly as: string | null;
  /** Replace the stream that is there. */
  readonly replace: boolean;
  /** Add what the stream that is there lacks. It keeps its own messages. */
  readonly merge?: boolean | undefined;
  /** A merge publishes the lost messages at the end, or swaps the stream. Default: the plan chooses. */
  readonly append?: boolean | undefined;
  /** `--keep-order`. Only with `merge`. */
  readonly keepOrder?: boolean | undefined;
  /** `--tail`. */
  readonly tail?: boolean | undefined;
}

/** Asks for the plan to undo a stream's last loss. */
export interface UndoRequest extends Pick<RestoreRequest, "account" | "stream" | "append" | "keepOrder" | "tail"> {
  /** A bucket goes back to this moment instead; RFC 3339. */
  readonly to?: string | undefined;
  /** Only this consumer is put back: to its position at `to`, or else to the one that it has lost. */
  readonly consumer?: string | undefined;
  /** Only this key or object. It is a name, and no pattern. */
  readonly key?: string | undefined;
}

export interface RestorePlanDocument {
  /** Of an undo: the losses that it has found, the last one first. */
  readonly found?: readonly string[] | undefined;
  /** Of a merge into a live stream that can go both ways: whether this plan appends. */
  readonly appends?: boolean | undefined;
  /** The lines "Target: ...", each after a "Source: ..." if that differs. */
  readonly target?: readonly string[] | undefined;
  /** What will happen, a line each. */
  readonly steps: readonly string[];
  readonly warnings: readonly string[];
  /** Why it cannot be done; empty: it can. */
  readonly refusals: readonly { readonly text: string; readonly hint: string; readonly code?: string }[];
  /** The same on the command line. */
  readonly command: string;
  /** The order has to repeat it. */
  readonly plan: string;
  /** What has to be typed. */
  readonly confirm: string;
}

/** Says that the loss of a stream, or an incident, was intended. */
export interface ReleaseOrder {
  readonly incident?: string | undefined;
  readonly account?: string | undefined;
  readonly stream?: string | undefined;
  /** The stream's name, or "12 streams". */
  readonly confirm: string;
}

export interface RestoreOrder {
  readonly plan: string;
  readonly confirm: string;
}

/** What one look at a cluster shows. */
export interface ClusterPicture {
  readonly servers: readonly ServerRow[];
  /** Worst first. */
  readonly streams?: readonly ReplicaRow[];
  /** How many are left out. */
  readonly moreStreams?: number;
}

export interface ReplicaRow {
  /** "ACCOUNT/STREAM". */
  readonly name: string;
  readonly state: PageState;
  readonly text: string;
  readonly replicas: readonly { readonly server: string; readonly role: "leader" | "replica" | "behind" | "down" }[];
}

export interface ClusterDocument extends ClusterPicture {
  /** Worst first. */
  readonly findings: readonly ClusterFinding[];
  /** What `relight cluster apply` would do. */
  readonly steps: readonly ClusterStep[];
  readonly summary: string;
  /** What a person should do next; absent: nothing. */
  readonly advice?: ClusterAdvice;
  /** The same on the command line. */
  readonly command: string;
  /** The order has to repeat it; null: there is nothing to do. */
  readonly plan: string | null;
  /** What has to be typed: the names of servers that are given up, or the cluster's. */
  readonly confirm: readonly string[];
}

export interface ClusterAdvice {
  readonly cause: string;
  readonly losses: readonly string[];
  /** What a person has to do outside the page, in order. */
  readonly steps: readonly string[];
  /** What the recovery that is offered does; null: none is offered. */
  readonly work: string | null;
  /** A way that only the command line has. */
  readonly otherwise: { readonly text: string; readonly command: string } | null;
}

export interface ClusterFinding {
  readonly severity: PageState;
  readonly text: string;
  /** What it was seen by. */
  readonly evidence: string;
  readonly cure: string;
}

export interface ServerRow {
  readonly name: string;
  readonly state: PageState;
  readonly version: string;
  readonly text: string;
}

export interface ClusterStep {
  readonly text: string;
  readonly state: "planned" | "running" | "done" | "failed" | "blocked";
  readonly note: string;
}

export interface RecoverOrder {
  readonly plan: string;
  readonly confirm: readonly string[];
}

export interface JobDocument {
  readonly id: string;
  readonly what: string;
  readonly state: "running" | "done" | "failed";
  readonly steps: readonly ClusterStep[];
  /** The result, or what went wrong. */
  readonly text: string;
  readonly hint: string;
  /** At the end of a restore or a recovery: what is back, what is only in a backup, and what is in no backup. */
  readonly summary?: readonly ReportPart[] | undefined;
  /** Of a restore: the `target` of its plan. */
  readonly target?: readonly string[] | undefined;
}

export interface DrillsDocument {
  readonly drills: readonly DrillRow[];
}

export interface DrillRow {
  readonly id: string;
  readonly at: string;
  readonly passed: boolean;
  readonly streams: number;
  readonly messages: number;
  readonly totalMs: number;
  /** Says what was only read, if a stream did not fit. `messages` counts the restored ones. */
  readonly partial?: string | undefined;
  /** The time and the age of the oldest backup that was restored, if the report has them. */
  readonly backup?: { readonly text: string; readonly isOld: boolean };
}

export interface DrillDocument extends DrillRow {
  readonly serverVersion: string;
  /** Only of a drill of the whole site. */
  readonly site?: DrilledSite | undefined;
  readonly phases: readonly { readonly name: string; readonly ms: number }[];
  readonly results: readonly {
    readonly stream: string;
    readonly messages: number;
    readonly text: string;
    readonly passed: boolean;
  }[];
  /** Anybody who has the repository's key can check it: relight drill verify-report <signature>. */
  readonly signature: string;
}

export interface ErrorDocument {
  readonly code: string;
  readonly message: string;
  readonly hint: string;
}
