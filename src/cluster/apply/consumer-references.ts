import { canLosePosition, isSameConsumer } from "../../backup/loss/consumer-state-loss.ts";
import { progressOf } from "../../backup/loss/former-consumers.ts";
import type { Repository } from "../../repository/repository.ts";
import { type RestoreRecord, restoresSince } from "../../repository/restores/restore-records.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { formerPositionsInBackup } from "../../restore/choose/former-positions.ts";
import type { ConsumerReference } from "../plan/plan-request.ts";

/**
 * By name: the last intact position of each consumer that can lose it, from a stream's last backup. Throws the
 * repository's read errors.
 */
export async function readConsumerReferences(
  repository: Repository,
  entry: StreamEntry,
  record: StreamRecord,
  loadRestores: () => Promise<readonly RestoreRecord[]>,
): Promise<ReadonlyMap<string, ConsumerReference>> {
  const references = new Map<string, ConsumerReference>();
  const atRisk = record.consumers.filter(({ config }) => canLosePosition(config, record.config));
  if (atRisk.length === 0) return references;
  const restores = await loadRestores();
  const former = await formerPositionsInBackup(repository, entry, restores);
  // A restore since the backup explains any position.
  const isCurrent = restoresSince(restores)(entry).length === 0;
  for (const consumer of atRisk) {
    const progress = progressOf(consumer, record.config);
    const own = former.filter(({ name }) => name === consumer.name);
    const skipped = own.find(({ isStateLost }) => isStateLost);
    const lost = skipped ?? own.findLast((old) => old.cause === "went-back" && isSameConsumer(old, consumer));
    if (lost) {
      const { created, position, backup: takenAt = lost.foundAt } = lost;
      // The consumer's later counters say nothing about that position.
      const counters = { position, delivered: position, deliveries: 0, ackedDeliveries: 0, receivesAll: false };
      references.set(consumer.name, { ...progress, ...counters, created, takenAt, hasSkipped: lost === skipped });
    } else if (isCurrent) references.set(consumer.name, { ...progress, takenAt: entry.takenAt, hasSkipped: false });
  }
  return references;
}
