// Where the generator of schemas/ starts.

import type { UpdateLoss } from "../../src/account/update-plan.ts";
import type { ReasonCounts } from "../../src/archive/read/gaps.ts";
import type { StreamBackupEvent } from "../../src/backup/stream/backup-events.ts";
import type { StepRecord } from "../../src/cluster/apply/recovery-request.ts";
import type * as state from "../../src/cluster/state/cluster-state.ts";
import type { ExitCode } from "../../src/errors.ts";
import type { Manifest, ManifestConsumer } from "../../src/formats/directory/manifest.ts";
import type { StreamConfig, StreamInfo, StreamState } from "../../src/jetstream/api-types.ts";
import type { RestorePlan } from "../../src/restore/plan/restore-plan.ts";
import type { BackupResultJson } from "../../src/results/backup-result-json.ts";
import type { ChangeOutcomeJson, PlanStepJson, RecoveryOutcomeJson } from "../../src/results/cluster-plan-json.ts";
import type { Documents, EventJson } from "../../src/results/documents.ts";
import type { ConvertedStreamJson, ExtractedStreamJson } from "../../src/results/edit-result-json.ts";
import type { ErrorJson } from "../../src/results/error-json.ts";
import type { LossReportJson } from "../../src/results/loss-report-json.ts";
import type { UnreleasedLossJson } from "../../src/results/repository-json.ts";
import type { RefusalJson, RestorePlanJson, ShownRestoreEvent } from "../../src/results/restore-plan-json.ts";
import type {
  AccountRestoreJson,
  ConfigurationResultJson,
  RestoreResultJson,
  UnreadableBackupJson,
} from "../../src/results/restore-result-json.ts";
import type { SalvageJson } from "../../src/results/salvage-json.ts";
import type { FailureJson, LostJson, PastDrillJson, Summary, WarningsJson } from "../../src/results/summary-json.ts";
import type { WatchEventJson } from "../../src/results/watch-event-json.ts";
import type { ConsumerOutcome } from "../../src/source/backup-source.ts";

export type SchemaDocuments = Documents;

/** The `$defs` of each file. Wherever one of these types is used, the schemas refer to it. Their names are released. */
export interface SchemaParts {
  common: {
    /** See docs/errors.md. */
    exitCode: ExitCode;
    error: ErrorJson;
    failure: FailureJson;
    /** A position, as the consumer and as the stream count it. */
    sequencePair: ManifestConsumer["delivered"];
    /** StreamConfig of the JetStream API, with every field that the server gave. */
    streamConfig: StreamConfig;
    /** StreamState of the JetStream API. */
    streamState: StreamState;
    /** StreamInfo of the JetStream API. */
    streamInfo: StreamInfo;
    /** v1: a tar of the store's files (nats-server up to 2.14). v2: NATSARC1 (2.15). */
    archiveFormat: RestorePlan["format"];
    refusal: RefusalJson;
    plan: RestorePlanJson;
    consumerOutcome: ConsumerOutcome;
    restoreResult: RestoreResultJson;
    restoreEvent: EventJson<ShownRestoreEvent>;
    backupEvent: EventJson<StreamBackupEvent>;
    salvage: SalvageJson;
    streamWarnings: WarningsJson;
    lostMessages: LostJson;
    lossReport: LossReportJson;
  };
  "account-backup": { result: BackupResultJson };
  "account-restore": {
    result: AccountRestoreJson;
    configurationResult: ConfigurationResultJson;
    unreadable: UnreadableBackupJson;
    loss: UpdateLoss;
  };
  "archive-edit": { result: ConvertedStreamJson };
  "archive-extract": { result: ExtractedStreamJson };
  "archive-info": { reasons: ReasonCounts };
  "cluster-change": { outcome: ChangeOutcomeJson };
  "cluster-picture": {
    unseen: state.Unknown;
    peer: state.ObservedPeer;
    counters: state.StreamCounters;
    origin: state.StreamOrigin;
    consumer: state.ObservedConsumer;
    stream: state.ObservedStream;
    server: state.ObservedServer;
    meta: state.ObservedMeta;
    sample: state.Probe;
  };
  "cluster-plan": { step: PlanStepJson };
  "cluster-recovery": { outcome: RecoveryOutcomeJson; record: StepRecord };
  "cluster-watch": {
    change: WatchEventJson<"change">;
    /** What could be done has changed. */
    proposal: WatchEventJson<"proposal">;
    /** No server answers any more. The watch tries again. */
    lost: WatchEventJson<"lost">;
    /** The servers answer again, after so many seconds. */
    back: WatchEventJson<"back">;
    /** With --auto: the watch begins the steps with these ids. */
    acting: WatchEventJson<"acting">;
    /** With --auto: a step began or ended. */
    step: WatchEventJson<"step">;
    /** With --auto: the result of a recovery. */
    acted: WatchEventJson<"acted">;
    /** With --auto: a step failed. The watch does nothing more until it is restarted. */
    stoodDown: WatchEventJson<"stood-down">;
    /** Something other than the cluster is wrong. The watch continues. */
    trouble: WatchEventJson<"trouble">;
    /** The last line, after Ctrl-C or SIGTERM. `ok` is false if a recovery was running then. */
    summary: Summary<"cluster watch">;
  };
  "drill-restore": { past: PastDrillJson };
  manifest: { manifest: Manifest };
  repository: { unreleasedLosses: readonly UnreleasedLossJson[] };
}
