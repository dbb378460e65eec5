import type { Described } from "../agent/configuration/describe-settings.ts";
import type { Tried } from "../agent/try-receivers.ts";
import type { DrillReport } from "../drill/cluster/drill-report.ts";
import { ExitCode, type RelightError } from "../errors.ts";
import type { ExtractReport } from "../extract/extract-archive.ts";
import type { Manifest } from "../formats/directory/manifest.ts";
import type { SeenServer } from "../jetstream/seen-server.ts";
import type { SetupCheck } from "../maintenance/check/setup-check.ts";
import type { StoreReport } from "../maintenance/check/try-store.ts";
import type { StreamDifference } from "../maintenance/inspect/diff-streams.ts";
import type { DrilledStream, RestoreDrillReport } from "../maintenance/overview/restore-drill-report.ts";
import type { Removal } from "../maintenance/sites/change-site.ts";
import type { KeptSite } from "../maintenance/sites/keep-site.ts";
import type { SiteRow } from "../maintenance/sites/list-sites.ts";
import type { MovedSite } from "../maintenance/sites/move-site.ts";
import type { ConsumerAccident } from "../repository/losses/consumer-accident.ts";
import type { SetAsideBackup } from "../repository/losses/set-aside-backups.ts";
import type { UnreleasedLoss } from "../repository/losses/unreleased-losses.ts";
import type { Unexpected } from "../repository/snapshots/snapshot.ts";
import type { ThawResult } from "../repository/verify/archived-objects.ts";
import type { VerifiedRepository } from "../repository/verify/verify-repository.ts";
import type { Accident } from "../restore/choose/accident.ts";
import type { UnprovenRemoval } from "../restore/choose/queue-purges.ts";
import type { Fault } from "../restore/plan/fault.ts";
import type { LostMessages } from "../source/parts-reader.ts";
import type { Change } from "../web/server/changes/change-log.ts";
import type { BackupResultJson } from "./backup-result-json.ts";
import type { ConvertedStreamJson, EditResultJson, ExtractedStreamJson } from "./edit-result-json.ts";
import { type ErrorJson, errorJson } from "./error-json.ts";
import type { ExcludedJson } from "./excluded-json.ts";
import type { ExpiredJson } from "./expired-json.ts";
import type { EntryJson } from "./history-json.ts";
import type { HoldsJson } from "./holds-json.ts";
import type { IntactBackupsJson } from "./intact-backups-json.ts";
import type { WithLossReport } from "./loss-report-json.ts";
import type { ReportJson } from "./report-json.ts";
import type {
  BacklogsJson,
  CopiedSnapshotJson,
  FindingsJson,
  ImportedSetJson,
  LateShardsJson,
  LiveStreamJson,
  ReleaseJson,
  RepackJson,
  RestoreRecordJson,
  RunResultJson,
  StatsJson,
  StreamEntryJson,
  UnreleasedLossJson,
} from "./repository-json.ts";
import type { AccountRestoreJson, RestoreResultJson } from "./restore-result-json.ts";
import type { ForgetJson, PruneJson } from "./retention-json.ts";
import type { SalvageJson } from "./salvage-json.ts";
import type { NamesJson, SiteJson } from "./site-json.ts";
import type { RestoredSiteJson } from "./site-restore-json.ts";
import type { ListedSnapshotJson } from "./snapshots-json.ts";
import type { StatusJson } from "./status-json.ts";

/** What the summary of each command says, beside the fields that all summaries have. */
interface Summaries {
  "stream backup": {
    readonly ok: true;
    readonly stream: string;
    readonly directory: string;
    readonly manifest: Manifest;
  };
  "stream restore": WithLossReport & { readonly streams: readonly RestoreResultJson[] };
  restore: WithLossReport &
    IntactBackupsJson &
    ExpiredJson &
    ExcludedJson &
    LateShardsJson &
    RouteJson & {
      readonly shard?: ShardJson;
      readonly streams: readonly RestoreResultJson[];
      readonly lost?: LostJson;
    };
  "restore --all-accounts": RestoredSiteJson &
    IntactBackupsJson &
    ExpiredJson &
    ExcludedJson &
    WithLossReport &
    LateShardsJson &
    RouteJson & { readonly lost: LostJson; readonly shard?: ShardJson };
  undo: RouteJson &
    IntactBackupsJson &
    WithLossReport & {
      /** Of all streams, or of the named one. Each stream's last one is first, and that is the one that is undone. */
      readonly accidents: readonly (Accident & { readonly account?: string | undefined })[];
      /** The consumers that have lost their positions. With `--consumer`: the one that is put back. */
      readonly consumers?: readonly ConsumerAccident[] | undefined;
      /** Set if the repository could not be read after the undo, so that `consumers` may be incomplete. */
      readonly consumers_unchecked?: true | undefined;
      readonly streams: readonly RestoreResultJson[];
      /** Set if the named queue was left unchanged because no purge is proven. The exit code is then 3. */
      readonly unproven?: UnprovenRemoval | undefined;
      /** Without a stream: how many queues lack messages that may have been finished or purged. */
      readonly unverified_queues?: number | undefined;
      /** Without a stream: the streams with open losses in accounts that were not checked, such as unreachable ones. */
      readonly other_accounts?: readonly Pick<UnreleasedLoss, "account" | "stream" | "unreachable">[] | undefined;
      /** Without a stream: the backups that `site move` has set aside, and that may have messages which the site lacks. */
      readonly set_aside?: readonly SetAsideBackup[] | undefined;
      readonly expired_backlogs?: BacklogsJson["expired_backlogs"];
      /** Only with `--cancel`. `was_begun` is false if no undo of the stream was unfinished. */
      readonly cancelled?:
        | { readonly was_begun: boolean; readonly faults: readonly Fault[]; readonly notes: readonly string[] }
        | undefined;
    };
  "account backup": {
    readonly directory: string;
    readonly streams: readonly BackupResultJson[];
    /** Streams that the account no longer has, of which the directory holds an older backup. */
    readonly vanished: readonly string[];
  };
  "account restore": WithLossReport & { readonly streams: readonly AccountRestoreJson[] };
  "archive edit": { readonly ok: true } & EditResultJson;
  "archive convert":
    | ({ readonly ok: true } & EditResultJson)
    | { readonly ok: boolean; readonly streams: readonly ConvertedStreamJson[]; readonly notes: readonly string[] };
  "archive extract":
    | ({ readonly ok: true; readonly salvage?: SalvageJson | undefined } & ExtractReport)
    | { readonly streams: readonly ExtractedStreamJson[] };
  "archive verify": { readonly backups: number; readonly damaged: number };
  /** `id` is null in a dry run. */
  init: DryRun & { readonly repository: string; readonly id: string | null };
  backup: NamesJson &
    QuestionsJson & {
      /** The site that the servers are. */
      readonly site?: string | undefined;
      /** True for the first backup of a further site. */
      readonly new_site?: boolean | undefined;
      readonly streams: readonly RunResultJson[];
      readonly unexpected: readonly Unexpected[];
    } & (
      | ({
          readonly snapshot: string;
          readonly added_bytes: number;
          /** Streams that a restore was changing, as "ACCOUNT/STREAM". They keep their last backups. */
          readonly postponed?: readonly string[];
          /** Streams that were deleted as expected, as "ACCOUNT/STREAM". */
          readonly expected_deletions?: readonly string[];
          /** Streams that take no messages, because a merge has not ended. */
          readonly blocked?: readonly string[];
          readonly repack?: RepackJson;
        } & Losses &
          BacklogsJson &
          FindingsJson)
      | { readonly dry_run: true }
    );
  snapshots: Losses &
    HoldsJson &
    LateShardsJson &
    Restores & {
      /** Oldest first. `differing` names the streams whose backup differs from what the server had. */
      readonly snapshots: readonly ListedSnapshotJson[];
      /** Ids of the snapshots that cannot be read. */
      readonly damaged: readonly string[];
      /** What followers have stored between the snapshots. */
      readonly log?: StatsJson["log"];
    };
  show: NamesJson &
    ExpiredJson &
    Losses &
    Restores & {
      readonly streams: readonly StreamEntryJson[];
      /** With --site, which lists no streams. */
      readonly site?: SiteJson | undefined;
    };
  ls: NamesJson & ExpiredJson & Losses & Restores & { readonly streams: readonly StreamEntryJson[] };
  verify: Omit<VerifiedRepository, "read"> &
    IntactBackupsJson &
    LateShardsJson & {
      readonly packs_read: number;
      /** With --against-live. */
      readonly live?: readonly LiveStreamJson[] | undefined;
    };
  forget: DryRun & ForgetJson;
  prune: DryRun & PruneJson;
  thaw: DryRun & ThawResult & { /** No object waits to be thawed. */ readonly ready: boolean };
  "export-dir": DryRun &
    ExpiredJson & {
      readonly directory: string;
      readonly streams: readonly string[];
      readonly lost: LostJson;
      readonly warnings: WarningsJson;
    };
  "site ls": QuestionsJson & {
    /** Oldest first. */
    readonly sites: readonly (Omit<SiteRow, "lastBackup" | "servers"> & {
      /** The time of its last snapshot; null: it has none. */
      readonly last_backup: string | null;
      /** Where it was found last. */
      readonly servers: readonly Pick<SeenServer, "name" | "cluster" | "addresses">[];
    })[];
  };
  "site move": DryRun &
    Omit<MovedSite, "setAside" | "stillAside" | "unrestorable" | "unmerged"> & {
      readonly site: string;
      /** The streams whose continuous backup has messages that cannot be restored after the move. */
      readonly unrestorable?: readonly string[] | undefined;
      /** How many snapshots of other servers it has taken out of the site's history. */
      readonly set_aside?: number | undefined;
      /** The id of the newest snapshot of these servers that an earlier move has set aside. It stays so. */
      readonly still_aside?: string | undefined;
    };
  "site keep": DryRun & KeptSite & { readonly site: string };
  "site rename": DryRun & { readonly site: string };
  "site remove": DryRun & Removal & { readonly site: string };
  "key add": DryRun & KeyChangesJson & { readonly id: string | null };
  "key remove": DryRun & KeyChangesJson & OldKeyVersions & { readonly id: string };
  "key rotate": DryRun &
    KeyChangesJson &
    OldKeyVersions & { readonly id: string | null; readonly removed: readonly string[] };
  "key trust": DryRun & { readonly repository: string };
  "key list": {
    readonly keys: readonly {
      readonly id: string;
      /** Whose key it is. Keys of releases up to 1.4.0 have no name. */
      readonly name?: string | undefined;
      readonly opens: string;
      readonly added: string;
      /** Set if the key was removed, but the store keeps its file. It still reads backups. */
      readonly withdrawn?: true | undefined;
    }[];
  };
  copy: DryRun & {
    readonly snapshots: readonly CopiedSnapshotJson[];
    /** How many snapshots the other repository had already. */
    readonly there: number;
    /** How many older snapshots were not copied, because they have damage that a person has accepted. */
    readonly left_out?: number | undefined;
    /** The configured copies, unless `--to` gave the destination. */
    readonly copies?:
      | readonly {
          readonly name: string;
          readonly repository: string;
          readonly there: number;
          /** Why this copy was not updated. */
          readonly error?: ErrorJson | undefined;
        }[]
      | undefined;
  };
  hold: DryRun & {
    readonly snapshot: string;
    /** All that are held, if "latest" or a time means the snapshots of several shards. */
    readonly snapshots?: readonly string[] | undefined;
  };
  release: DryRun & ({ readonly snapshot: string } | ReleaseJson | { readonly streams: readonly ReleaseJson[] });
  diff: ExpiredJson & {
    /** Those that differ. `added` and `removed` count the messages that only the second, or the first moment has. */
    readonly streams: readonly (Pick<StreamDifference, "stream" | "change" | "config" | "consumers"> & {
      readonly added: number;
      readonly removed: number;
    })[];
    readonly warnings: WarningsJson;
  };
  stats: StatsJson;
  status: StatusJson;
  log: {
    /** Oldest first. */
    readonly entries: readonly EntryJson[];
    /** The records that are damaged or withheld. Their entries are missing. */
    readonly unreadable: readonly string[];
  };
  report: ReportJson;
  import: DryRun & { readonly directories: readonly ImportedSetJson[] };
  check: {
    /** In the order in which they were made. What depends on a failed check is left out. */
    readonly checks: readonly (Omit<SetupCheck, "error"> & {
      readonly ok: boolean;
      readonly error?: ErrorJson | undefined;
    })[];
    /** With --thorough. It names no bucket, host, path or user. */
    readonly store_report?: (StoreReport & { readonly tool: string }) | undefined;
  };
  setup: DryRun & {
    readonly tried: TriedJson;
    /** False if the agent's file was there, and was only checked. */
    readonly changed: boolean;
    readonly file: string;
    readonly repository: string;
    readonly password_file?: string | undefined;
    /** The paths of a systemd unit, and of values for the Helm chart. */
    readonly unit?: string | undefined;
    readonly values?: string | undefined;
  };
  agent: {
    readonly tried: TriedJson;
    readonly understood?: readonly Described[];
    readonly warnings?: readonly string[];
  };
  web: { readonly address: string };
  /** `token` is null if the web UI has users. */
  "web url": { readonly url: string; readonly token: string | null };
  "web user": { readonly user: string; readonly line: string };
  "web changes": { readonly changes: readonly (Change & { readonly time: string })[] };
  "cluster watch": {
    readonly exit_code?: 0 | 130;
    readonly looks: number;
    readonly seconds: number;
    readonly recoveries: number;
  };
  "drill cluster": Drill & Omit<DrillReport, "passed" | "version">;
  "drill restore": Drill &
    LateShardsJson &
    Pick<RestoreDrillReport, "snapshot" | "site" | "seconds"> & {
      readonly streams: readonly (Omit<
        DrilledStream,
        "takenAt" | "backedUpAt" | "backupAgeSeconds" | "restoreSeconds" | "partial"
      > &
        Restored)[];
      /** Nothing was tested, because all selected streams belong to other shards. */
      readonly skipped?: true;
    };
  "drill list": {
    /** `proven` is the successful drill of the newest backup. `failed` lasts until a backup that is not older has passed. */
    readonly streams: readonly {
      readonly account: string;
      readonly stream: string;
      readonly proven: PastDrillJson | null;
      readonly failed: PastDrillJson | null;
    }[];
  };
}

export interface RouteJson {
  /** The site that the backups are from, and the one that the servers are. */
  readonly sites?: { readonly from: string; readonly to: string } | undefined;
  /** Set if no site was named, and these have newer backups than the chosen one. Newest first. */
  readonly newer_sites?: readonly { readonly site: string; readonly last_backup: string }[] | undefined;
}

type DryRun = { readonly dry_run: boolean };
type TriedJson = readonly (Omit<Tried, "error"> & { readonly error?: ErrorJson | undefined })[];
type Losses = { readonly unreleased_losses: readonly UnreleasedLossJson[] };
type Restores = {
  /** Oldest first. `snapshots` lists all of them, and `show latest` those since the last backups. */
  readonly restores?: readonly RestoreRecordJson[];
};
type Drill = { readonly exit_code?: 0 | 15; readonly server_version: string };
type Restored = {
  readonly taken_at: string;
  /** The time of the backup that was restored, or the point in time. Releases up to 1.4.0 did not record it. */
  readonly backed_up_at?: string | undefined;
  /** The age of that backup when the drill began. */
  readonly backup_age_seconds?: number | undefined;
  /** As measured. With `partial`, this and `messages` are of the restored part. */
  readonly restore_seconds: number;
  /** Set if the stream did not fit, so that only its newest part was restored. */
  readonly partial?: {
    /** Restored, and compared with the backup. */
    readonly restored: DrilledMessagesJson;
    /** Only read from the repository, and verified. */
    readonly read: DrilledMessagesJson;
    /** For the whole stream: the time of the part, scaled up. */
    readonly estimated_restore_seconds: number;
  };
};
export interface DrilledMessagesJson {
  readonly first_seq: number;
  readonly last_seq: number;
  readonly messages: number;
  /** As a server counts them. */
  readonly bytes: number;
}
export type PastDrillJson = Restored & {
  readonly at: string;
  readonly server_version: string;
  readonly messages: number;
};

/** With --shard. */
export interface ShardJson {
  readonly index: number;
  readonly count: number;
  /** When the backups were chosen, for all shards. */
  readonly planned_at: string;
  /** The indexes of the shards that had not ended well when this one ended. */
  readonly unfinished: readonly number[];
}

/** Messages that --salvage left out, because they are damaged in the repository. */
export type LostJson = readonly (Pick<LostMessages, "stream" | "first" | "last" | "messages"> & {
  readonly text: string;
})[];

/** How what was read may differ from the stream at that time. */
export type WarningsJson = readonly { readonly stream: string; readonly text: string }[];
export type StreamWarning = WarningsJson[number];

interface SummaryHead<Command> {
  readonly type: "summary";
  readonly command: Command;
  readonly ok: boolean;
  readonly exit_code: ExitCode;
}

export type SummaryCommand = keyof Summaries;

/** The last line of a command's JSON output. */
export type Summary<Command extends keyof Summaries> = {
  [Each in Command]: SummaryHead<Each> & Summaries[Each];
}[Command];

/** The last line of a command that failed as a whole. `command` is empty if the arguments name none. */
export interface FailureJson extends SummaryHead<string> {
  readonly ok: false;
  readonly error: ErrorJson;
}

/** `ok` means exit code 0, unless `content` says otherwise. */
export function summaryJson<Command extends keyof Summaries>(
  command: Command,
  exitCode: Summary<Command>["exit_code"],
  content: Summaries[Command],
): Summary<Command> {
  return { type: "summary", command, ok: exitCode === ExitCode.ok, exit_code: exitCode, ...content };
}

export function failureJson(command: string, error: RelightError): FailureJson {
  return { type: "summary", command, ok: false, exit_code: error.exitCode, error: errorJson(error) };
}

interface OldKeyVersions {
  /** The removed keys whose files the bucket keeps as old versions. Null if this user may not list those. */
  readonly old_versions?: readonly string[] | null | undefined;
}

export interface KeyChangesJson {
  /** Only if the configuration file has copies. The selected repository comes first, and the other fields describe it. */
  readonly repositories?:
    | readonly (OldKeyVersions & {
        readonly repository: string;
        /** Missing for the main repository. */
        readonly copy?: string | undefined;
        /** The new key. */
        readonly id?: string | undefined;
        readonly removed?: readonly string[] | undefined;
        /** Why the change does not apply to it. */
        readonly skipped?: string | undefined;
      })[]
    | undefined;
}

export interface QuestionsJson {
  /** What a person has to decide. Left out if there is nothing. */
  readonly site_questions?:
    | readonly {
        /** "claim": the servers of `site` may be `other_site`. "new", "name": see docs/sites.md. */
        readonly kind: "claim" | "new" | "name";
        readonly site: string;
        readonly other_site?: string | undefined;
        readonly text: string;
        /** The commands that answer it. */
        readonly hint: string;
      }[]
    | undefined;
}
