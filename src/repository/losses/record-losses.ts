import type { AuditEvent } from "../snapshots/audit-event.ts";
import { keyOf } from "../snapshots/latest-entries.ts";
import { type LossKind, type LossRecord, summarizeEvents } from "../snapshots/loss-record.ts";
import { isLoss, observedAt, type Snapshot, type StreamEntry } from "../snapshots/snapshot.ts";
import { lossesIgnoringRestores } from "./loss-status.ts";

type RunResult = Pick<Snapshot, "streams" | "unexpected" | "finished">;

/** An event and a backup each read the store's clock, which may tell only whole seconds. */
export const clockMarginMs = 5_000;

const causeOfKind: Readonly<Record<LossKind, AuditEvent["kind"] | undefined>> = {
  vanished: "delete",
  "created-anew": "delete",
  "went-back": undefined,
  "messages-lost": "purge",
};

/** The losses that this run has detected, by "ACCOUNT/STREAM". It also reads snapshots without stored records. Pure. */
export function detectedLosses({ streams, unexpected, finished }: RunResult): ReadonlyMap<string, LossRecord[]> {
  const notesByStream = Map.groupBy(unexpected.filter(isLoss), keyOf);
  const entries = streams.filter((entry) => notesByStream.has(keyOf(entry)));
  return new Map(
    entries.map((entry) => {
      const [newestBackup] = lossesIgnoringRestores(entry);
      const seenAt = observedAt(entry);
      const records = (notesByStream.get(keyOf(entry)) ?? []).flatMap(
        ({ code, text, audit, backupAt = newestBackup }) =>
          backupAt === undefined
            ? []
            : { backupAt, seenAt, detectedAt: finished, kind: code, text, ...(audit && { audit }) },
      );
      return [keyOf(entry), records];
    }),
  );
}

/**
 * Gives each entry the records of its open losses: those of the previous entry, and those that this run has detected.
 * So a record outlives the snapshot that first had it. Pure.
 */
export function withLossRecords(
  run: RunResult,
  previous: ReadonlyMap<string, StreamEntry>,
  events: readonly AuditEvent[],
): readonly StreamEntry[] {
  const detected = detectedLosses(run);
  const eventsByStream = Map.groupBy(events, keyOf);
  return run.streams.map((entry) => {
    const { losses: ownRecords, ...plain } = entry;
    const key = keyOf(entry);
    const openLossTimes = lossesIgnoringRestores(entry);
    const newRecords = detected.get(key) ?? [];
    // A stream can be restored and lost again without a backup in between.
    const isReplaced = (old: LossRecord): boolean =>
      newRecords.some(({ backupAt, kind }) => backupAt === old.backupAt && kind === old.kind);
    // An entry has records of its own if it repeats a backup, or joins those of overlapping runs.
    const carried = (ownRecords ?? previous.get(key)?.losses)?.filter((old) => !isReplaced(old)) ?? [];
    const losses = [...carried, ...newRecords]
      .filter(({ backupAt }) => openLossTimes.includes(backupAt))
      .map((record) => withAuditEvents(record, eventsByStream.get(key) ?? []));
    return losses.length > 0 ? { ...plain, losses } : plain;
  });
}

/** Whether the event can be the cause of a loss that a comparison has found. */
export function mayHaveCaused(event: AuditEvent, loss: Pick<LossRecord, "kind" | "backupAt" | "seenAt">): boolean {
  const receivedMs = Date.parse(event.receivedAt);
  const isAfterBackup = receivedMs >= Date.parse(loss.backupAt) - clockMarginMs;
  const isBeforeDetection = receivedMs <= Date.parse(loss.seenAt) + clockMarginMs;
  return event.kind === causeOfKind[loss.kind] && isAfterBackup && isBeforeDetection;
}

/** Adds the request that caused a loss. Its audit event may be stored after the loss is detected, so each run tries again. */
function withAuditEvents(record: LossRecord, events: readonly AuditEvent[]): LossRecord {
  if (record.audit) return record;
  const candidates = events.filter((event) => mayHaveCaused(event, record));
  // The margin is for clocks only. An event just before the backup belongs to an earlier loss, if a later event exists.
  const afterBackup = candidates.filter(({ receivedAt }) => receivedAt >= record.backupAt);
  const [first, ...later] = afterBackup.length > 0 ? afterBackup : candidates;
  return first ? { ...record, audit: summarizeEvents([first, ...later]) } : record;
}
