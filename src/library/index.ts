/**
 * Incremental, encrypted backups of NATS JetStream streams: the library form of `relight backup` and `relight restore`.
 *
 * @example
 * import { openRepository } from "relight/repository";
 *
 * const repository = await openRepository("/backups/nats", { password: process.env.RELIGHT_PASSWORD });
 * await repository.backup({ server: "nats://127.0.0.1:4222" });
 * for await (const { subject, payload } of repository.readMessages("ORDERS")) console.log(subject, payload.length);
 */

export type { ArchivedMessage } from "../archive/read/message-source.ts";
export { type ErrorCode, isRelightError, RelightError } from "../errors.ts";
export type { HeaderField } from "../formats/header-block.ts";
export type { ConnectionFlags } from "../jetstream/connection/resolve-connection-settings.ts";
export type { RequestedPolicy as ForgetPolicy } from "../maintenance/retention/resolve-policy.ts";
export type { KeepRules, StreamRules } from "../repository/retention/policy.ts";
export type { Unexpected } from "../repository/snapshots/snapshot.ts";
export type { Damage } from "../repository/verify/findings.ts";
export type { PlainLossReport as LossReport } from "../restore/plan/loss-report.ts";
export {
  type BackupOptions,
  type BackupRepository,
  type BackupRun,
  type DeletionOptions,
  type Moment,
  type OpenOptions,
  openRepository,
  type ReadOptions,
  type RestoreOptions,
  type StreamBackup,
} from "./backup-repository.ts";
