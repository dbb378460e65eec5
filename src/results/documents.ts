import type { LogLineJson } from "../agent/log-line.ts";
import type { StreamBackupEvent } from "../backup/stream/backup-events.ts";
import type { ClusterState } from "../cluster/state/cluster-state.ts";
import type { Manifest } from "../formats/directory/manifest.ts";
import type { StreamInfo } from "../jetstream/api-types.ts";
import type { StreamList } from "../jetstream/jetstream-api.ts";
import type { UnfinishedRestore } from "../jetstream/unfinished-restore.ts";
import type { ArchiveOverviewJson, ArchiveVerdictJson } from "./archive-json.ts";
import type { BackupResultJson } from "./backup-result-json.ts";
import type { ChangeOutcomeJson, ClusterPlanJson, RecoveryOutcomeJson } from "./cluster-plan-json.ts";
import type { ClusterStatusJson, ExaminationJson } from "./cluster-status-json.ts";
import type { ConvertedStreamJson, ExtractedStreamJson } from "./edit-result-json.ts";
import type { FollowEventJson } from "./follow-event-json.ts";
import type { KeyVersionsJson } from "./key-versions-json.ts";
import type { BucketEntryJson, MessageJson } from "./message-json.ts";
import type { CopiedSnapshotJson, ImportedSetJson, RunResultJson } from "./repository-json.ts";
import type { ShownRestoreEvent } from "./restore-plan-json.ts";
import type { AccountRestoreJson, RestoreResultJson } from "./restore-result-json.ts";
import type { SitePlanJson, SiteResultJson } from "./site-restore-json.ts";
import type { FailureJson, Summary, SummaryCommand } from "./summary-json.ts";
import type { VerifiedClusterJson } from "./verified-cluster-json.ts";
import type { WatchEventJson } from "./watch-event-json.ts";
/**
 * What each file in schemas/ describes. `npm run docs` generates the files from these types and their comments, so a
 * key of every type that is reached from here is released JSON.
 */
export interface Documents {
  /** Events, a result for each stream, and a summary last. @title relight account backup --json */
  "account-backup": EventJson<StreamBackupEvent> | BackupResultJson | Ended<"account backup">;
  /** Events, a result for each stream, and a summary last. @title relight account restore --json */
  "account-restore": EventJson<ShownRestoreEvent> | AccountRestoreJson | Ended<"account restore">;
  /** A line for each event. With --check and test-alarm it is one summary. @title relight agent --json */
  "agent-events": LogLineJson | Ended<"agent">;
  /** A summary, after a result for each stream of an account's backup. @title relight archive edit|convert --json */
  "archive-edit": ConvertedStreamJson | Ended<"archive edit" | "archive convert">;
  /** A summary, after a result for each stream of an account's backup. @title relight archive extract --json */
  "archive-extract": ExtractedStreamJson | Ended<"archive extract">;
  /** @title relight archive info --json */
  "archive-info": ArchiveOverviewJson | FailureJson;
  /** @title relight archive lookup --json */
  "archive-lookup": readonly { readonly value: string; readonly original: string }[] | FailureJson;
  /** A line for each message, key or object. @title relight [archive] ls|find|cat|export --json */
  "archive-messages": MessageJson | BucketEntryJson | FailureJson;
  /** A line for each backup, and a summary last. @title relight archive verify --json */
  "archive-verify": ArchiveVerdictJson | Ended<"archive verify">;
  /** @title relight stream cluster peer-remove|step-down|move --json, relight server raft peer-remove --json */
  "cluster-change": ChangeOutcomeJson | FailureJson;
  /** @title relight cluster doctor --json */
  "cluster-doctor": ExaminationJson | FailureJson;
  /** @title The state of a cluster */
  "cluster-picture": ClusterState;
  /** @title relight cluster plan --json */
  "cluster-plan": ClusterPlanJson;
  /** @title relight cluster apply --json */
  "cluster-recovery": RecoveryOutcomeJson | FailureJson;
  /** @title relight cluster status --json */
  "cluster-status": ClusterStatusJson | FailureJson;
  /** @title relight cluster verify --json */
  "cluster-verify": VerifiedClusterJson | FailureJson;
  /** A line for each change, and a summary last. @title relight cluster watch --json */
  "cluster-watch": WatchEventJson | Ended<"cluster watch">;
  /** @title relight drill cluster --json */
  "drill-cluster": Ended<"drill cluster">;
  /** @title relight drill restore|list|verify-report --json */
  "drill-restore": Ended<"drill restore" | "drill list">;
  /** The manifest of a backup directory. @title relight.json @required ["checksum"] */
  manifest: Manifest;
  /** A summary. `backup`, `copy` and `import` print results before it. @title relight <command> -r <repository> --json */
  repository:
    | ({ readonly type: "result" } & (RunResultJson | CopiedSnapshotJson | ImportedSetJson))
    | FollowEventJson
    | Summary<"init" | "backup" | "snapshots" | "show" | "ls" | "verify" | "forget" | "prune" | "export-dir" | "copy">
    | Summary<"key add" | "key remove" | "key list" | "key rotate" | "hold" | "release" | "diff" | "stats" | "import">
    | Summary<"key trust" | "thaw" | "site ls" | "site keep" | "site move" | "site rename" | "site remove">
    | Ended<"check" | "setup">;
  /** The plan, a result for each stream, and a summary last. @title relight restore --all-accounts --json */
  "site-restore": SitePlanJson | SiteResultJson | Ended<"restore --all-accounts">;
  /** @title relight status --json */
  status: Ended<"status">;
  /** @title relight log --json */
  log: Ended<"log">;
  /** @title relight report --json */
  report: Ended<"report">;
  /** Events, and a summary last. @title relight stream backup --json */
  "stream-backup": EventJson<StreamBackupEvent> | Ended<"stream backup">;
  /** What the server says, and `unfinished` as in `stream ls` if a restore has not ended. @title relight stream info --json */
  "stream-info": StreamInfo | FailureJson;
  /** @title relight stream ls --json */
  "stream-list": (StreamList & { readonly unfinished?: readonly UnfinishedRestore[] }) | FailureJson;
  /** Events, a result for each stream, and a summary last. @title relight [stream] restore --json */
  "stream-restore": EventJson<ShownRestoreEvent> | RestoreResultJson | Ended<"stream restore" | "restore">;
  /** Events, the result of the stream, and a summary last. @title relight undo --json */
  undo: EventJson<ShownRestoreEvent> | RestoreResultJson | KeyVersionsJson | Ended<"undo">;
  /** @title relight web --json, relight web url --json, relight web user --json */
  web: { readonly type: "page"; readonly address: string } | Ended<"web" | "web url" | "web user">;
  /** What people began on the page, and how it ended, oldest first. @title relight web changes --json */
  "web-changes": Ended<"web changes">;
}

/** All that a command may print with `--json`. */
export type JsonDocument = Documents[keyof Documents];

type Ended<Command extends SummaryCommand> = Summary<Command> | FailureJson;

/** An event's `kind` is the `type` of its line. */
export type EventJson<Event> = Event extends { readonly kind: string }
  ? { readonly type: Event["kind"] } & Omit<Event, "kind">
  : never;
