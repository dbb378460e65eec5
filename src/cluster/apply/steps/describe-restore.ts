// Turns the restore engine's result into a step's evidence (the lines of its report), manual checks and loss report.

import { RelightError } from "../../../errors.ts";
import { consumerResultLines } from "../../../restore/merge/report/merge-report.ts";
import { configuredOrigins } from "../../../restore/plan/copying-rules.ts";
import { notesWithFaults } from "../../../restore/plan/fault.ts";
import type { MergePlan, RestorePlan } from "../../../restore/plan/restore-plan.ts";
import { addressLines } from "../../../restore/plan/stream-address.ts";
import type { RestoreEvent } from "../../../restore/restore-sources.ts";
import type { StreamRestoreResult } from "../../../restore/restore-streams.ts";
import type { RestoreOutcome } from "../../../restore/send/verify-restored.ts";
import type { BackupSource } from "../../../source/backup-source.ts";
import { repositoryStates } from "../../../source/repository-source.ts";
import type { EventContext } from "../../../system/context.ts";
import { countText, formatBytes } from "../../../text/text.ts";
import type { ManualCheck } from "../../state/ledger.ts";
import type { RestoredLoss } from "../recovery-losses.ts";
import { warningMark } from "../recovery-request.ts";
import { type StepContext, stepStreamKey } from "./step-context.ts";

/** Reports the engine's progress as that of a step. `blocking`: the text for a stream that begins to reject publishes. */
export const stepEvents = ({ signal, say }: StepContext, blocking: string): EventContext<RestoreEvent> => ({
  signal,
  onEvent: (restoreEvent) => {
    if (restoreEvent.kind !== "stream") return;
    const { event } = restoreEvent;
    if (event.kind === "notice") say(event.text);
    if (event.kind === "blocking") say(blocking);
    if (event.kind === "sending") say(`uploaded ${formatBytes(event.bytes)} of ${formatBytes(event.totalBytes)}`);
    if (event.kind === "finishing") say("waiting for the server to create the stream");
    if (event.kind === "replicating") say("verified on the leader, waiting for the other replicas to catch up");
  },
});

/** Manual checks for problems that no later plan shows, such as a client that has not reconnected. Pure. */
export function faultChecks(key: string, result: StreamRestoreResult | undefined): readonly ManualCheck[] {
  const { faults = [] } = result?.status === "restored" ? result.done.outcome : {};
  return faults.map(({ text, hint }, index) => ({
    step: `ask:fault-${index + 1}:${key}`,
    text: `${key}: ${text}`,
    hint,
  }));
}

export function describeRestoredLoss(
  context: StepContext,
  result: StreamRestoreResult | undefined,
  sources: readonly BackupSource[],
): RestoredLoss | undefined {
  if (!result?.lossReport || !result.plan) return undefined;
  const { config, merge } = result.plan;
  // If the stream was rolled back, as by a power cut, its later backups have none of the lost messages.
  const { loss: rollback, owed } = context.view.memory.get(stepStreamKey(context)) ?? {};
  const wasRolledBack = rollback !== undefined;
  const usedLaterBackups = sources.length > 1 && !wasRolledBack;
  const isRefilled = configuredOrigins(config).length > 0 || Boolean(merge?.fromCopies.length) || usedLaterBackups;
  // If the live stream continued its sequence numbers, they show how many messages came after the backup.
  const isCounted = merge?.found === "continued" && merge.returning.messages > 0;
  const knowsGap = Boolean(config.mirror || config.sealed) || isCounted;
  // A recovery skips the backups of an empty stub. If a later backup had messages, the stream was really lost again.
  const backupTimes = repositoryStates(sources).map(({ entry }) => entry.takenAt);
  const gapOfRemoval = result.lossReport.inNoBackup.find(
    ({ from, until }) => owed && from && from <= owed.since && owed.since <= until && !backupTimes.includes(from),
  );
  return { report: result.lossReport, isRefilled, knowsGap, ...(gapOfRemoval && { gapOfRemoval }) };
}

/** Throws the error of a restore that has failed. */
export function restoreEvidenceOrThrow(result: StreamRestoreResult | undefined, backup: string): readonly string[] {
  const keys = result && "done" in result ? result.done?.keys : undefined;
  // Checked before the status: a bucket merge counts as a success if it skipped only keys that clients wrote meanwhile,
  // because those have newer values.
  if (keys?.left.every(({ outcome }) => outcome === "changed")) {
    const text = `restored ${countText(keys.broughtBack, "value")} and kept the bucket's existing values`;
    return [text, ...(result?.plan?.warnings ?? [])].map((line) => warningMark + line);
  }
  if (result?.status === "failed" || result?.status === "refused") throw result.error;
  if (result?.status === "skipped") return [`the stream already contains all messages from ${backup}`];
  if (result?.status !== "restored") throw new RelightError("RESTORE_FAILED", `failed to restore ${backup}`);
  const { merge } = result.plan;
  const { outcome, seconds, info } = result.done;
  const { messages, last_seq } = info.state;
  const matchingConsumers = outcome.consumers.filter((consumer) => consumer.outcome === "exact").length;
  return [
    `restored ${countText(messages, "message")} (last sequence ${last_seq}) from ${backup} in ${seconds.toFixed(1)} s`,
    ...addressLines([result.plan]),
    merge
      ? warningMark + mergedText(merge, messages)
      : `${matchingConsumers} of ${outcome.consumers.length} consumer positions match the backup`,
    ...(merge ? consumerResultLines(merge) : []).map((text) => warningMark + text),
    ...remarkEvidence(result.plan, outcome),
  ];
}

/** The progress shows a plan's warnings only in a terminal, so the JSON and the audit log need them here. Pure. */
export const remarkEvidence = (
  { warnings, changes }: Pick<RestorePlan, "warnings" | "changes">,
  { notes, faults }: Pick<RestoreOutcome, "notes" | "faults">,
): readonly string[] => [
  ...notesWithFaults({ faults }),
  ...[...notes, ...warnings, ...changes].map((text) => warningMark + text),
];

function mergedText({ renumbered, removedAgain, fromCopies, otherSettings }: MergePlan, messages: number): string {
  const removedByLimits = removedAgain.reduce((sum, removal) => sum + removal.messages, 0);
  return [
    `merged the backup with newer data (${countText(messages, "message")} in total)`,
    ...fromCopies.map((copy) => `Recovered ${countText(copy.messages, "message")} from ${copy.stream}`),
    ...(renumbered ? [`Renumbered ${countText(renumbered.messages, "newer message")}`] : []),
    ...(removedByLimits > 0 ? [`Stream limits removed ${countText(removedByLimits, "old message")}`] : []),
    ...(otherSettings.length > 0 ? [`Kept settings that differ from the backup: ${otherSettings.join(", ")}`] : []),
  ].join(". ");
}
