import type { ConfigurationRestoreResult } from "../account/restore-configuration.ts";
import type { UpdateResult } from "../account/update-streams.ts";
import { ExitCode, type RelightError } from "../errors.ts";
import type { StreamInfo } from "../jetstream/api-types.ts";
import { hasFaults } from "../restore/job/restore-result.ts";
import type { Fault } from "../restore/plan/fault.ts";
import type { KeysOutcome } from "../restore/plan/keys-plan.ts";
import { lacksWantedData } from "../restore/plan/loss-report.ts";
import type { StreamRestoreResult } from "../restore/restore-streams.ts";
import type { ConsumerOutcome } from "../source/backup-source.ts";
import { type ErrorJson, errorJson, type FailedJson, type Result } from "./error-json.ts";
import { exitCodeOf } from "./exit-code-of.ts";
import type { RestorePlanJson } from "./restore-plan-json.ts";
import { restorePlanJson } from "./restore-plan-json.ts";

export type RestoreResultJson = Result<
  { readonly stream: string } & (
    | RestoredJson
    | { readonly status: "skipped" | "planned"; readonly plan: RestorePlanJson }
    | ({
        readonly status: "failed" | "refused";
        readonly plan?: RestorePlanJson | undefined;
        readonly error: ErrorJson;
      } & Pick<RestoredJson, "keys" | "safety_snapshot">)
  )
>;

interface RestoredJson {
  readonly status: "restored";
  readonly plan: RestorePlanJson;
  readonly seconds: number;
  readonly info: StreamInfo;
  readonly notes: readonly string[];
  /** What is known to be wrong with its consumers, its copies or its room. With any, the exit code is 3. */
  readonly faults?: readonly Fault[] | undefined;
  readonly consumers: readonly ConsumerOutcome[];
  /** The directory of the safety backup of the stream that was replaced. */
  readonly safety?: string | undefined;
  /** The held snapshot that has the stream as it was before. */
  readonly safety_snapshot?: string | undefined;
  /** A merge: how long publishers were blocked. */
  readonly refused_seconds?: number | undefined;
  /** A merge into a live bucket or object store: what was written, and which keys were left alone. */
  readonly keys?: KeysOutcome | undefined;
}

/** A stream that was restored, or why it was not. */
export function restoreResultJson(result: StreamRestoreResult): RestoreResultJson {
  const { stream } = result;
  if (result.status === "restored") {
    const {
      info,
      outcome,
      seconds,
      safety,
      safetySnapshot: safety_snapshot,
      refusedSeconds: refused_seconds,
    } = result.done;
    const { notes, consumers } = outcome;
    return {
      stream,
      status: "restored",
      plan: restorePlanJson(result.plan),
      seconds,
      info,
      notes,
      faults: outcome.faults?.length ? outcome.faults : undefined,
      consumers,
      safety,
      safety_snapshot,
      refused_seconds,
      keys: result.done.keys,
    };
  }
  if ("error" in result) {
    const { status, plan, done } = result;
    const written = done && { keys: done.keys, safety_snapshot: done.safetySnapshot };
    return { stream, status, plan: plan && restorePlanJson(plan), error: errorJson(result.error), ...written };
  }
  return { stream, status: result.status, plan: restorePlanJson(result.plan) };
}

export type ConfigurationResultJson = Result<
  | Omit<ConfigurationRestoreResult, "error">
  | Omit<UpdateResult, "error">
  | (Omit<UpdateResult, "status" | "error"> & FailedJson)
>;

/** A stream whose configuration was restored or updated. */
export function configurationResultJson(result: ConfigurationRestoreResult | UpdateResult): ConfigurationResultJson {
  const { error, ...rest } = result;
  return error ? { ...rest, status: "failed", error: errorJson(error) } : rest;
}

export type AccountRestoreJson = RestoreResultJson | ConfigurationResultJson | UnreadableBackupJson;

export type UnreadableBackupJson = Result<{ readonly path: string } & FailedJson>;

/** A backup in an account's directory that cannot be read. */
export function unreadableBackupJson(failure: {
  readonly path: string;
  readonly error: RelightError;
}): UnreadableBackupJson {
  return { path: failure.path, status: "failed", error: errorJson(failure.error) };
}

export function exitCodeOfRestore(results: readonly StreamRestoreResult[]): ExitCode {
  return (
    exitCodeOf(
      results.flatMap((result) => ("error" in result ? [result.error] : [])),
      results.length,
    ) ||
    (results.some((result) => hasFaults(result) || lacksWantedData(result.lossReport))
      ? ExitCode.incomplete
      : ExitCode.ok)
  );
}
