import { canLosePosition, isSameConsumer } from "../../backup/loss/consumer-state-loss.ts";
import { progressOf } from "../../backup/loss/former-consumers.ts";
import type { Repository } from "../../repository/repository.ts";
import { type RestoreRecord, restoresSince } from "../../repository/restores/restore-records.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { formerPositionsInBackup } from "../../restore/choose/former-positions.ts";
import type { ConsumerReference } from "../plan/plan-request.ts";

/**
 * Reads the last intact position of each consumer that a server failure can reset, by consumer name. The planner
 * compares live consumers with these references. Throws the repository's read errors.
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
  const formerPositions = await formerPositionsInBackup(repository, entry, restores);
  const wasRestoredSinceBackup = restoresSince(restores)(entry).length > 0;
  for (const consumer of atRisk) {
    const progress = progressOf(consumer, record.config);
    const losses = formerPositions.filter(({ name }) => name === consumer.name);
    // A skip: a server lost the state and restarted the consumer further on. A rewind: the position moved back.
    const skip = losses.find(({ isStateLost }) => isStateLost);
    const rewind = losses.findLast((loss) => loss.cause === "went-back" && isSameConsumer(loss, consumer));
    const loss = skip ?? rewind;
    if (loss) {
      // The backup was taken after the loss. Use the position from before it, without the consumer's later counters.
      const { created, position, backup: takenAt = loss.foundAt } = loss;
      const counters = { position, delivered: position, deliveries: 0, ackedDeliveries: 0, receivesAll: false };
      references.set(consumer.name, { ...progress, ...counters, created, takenAt, hasSkipped: skip !== undefined });
    } else if (!wasRestoredSinceBackup) {
      // A restore can move a consumer anywhere, so the backup is a valid reference only without one.
      references.set(consumer.name, { ...progress, takenAt: entry.takenAt, hasSkipped: false });
    }
  }
  return references;
}
