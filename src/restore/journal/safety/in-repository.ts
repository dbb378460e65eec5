import type { Session } from "../../../jetstream/session.ts";
import type { Repository } from "../../../repository/repository.ts";
import { placeSafetyHold } from "../../../repository/retention/holds.ts";
import type { StreamRestoreEvent } from "../../plan/restore-plan.ts";
import type { SafetyStore } from "./safety-backups.ts";
import { readBackSnapshot, type SafetySnapshot, type SnapshotOptions, takeSafetySnapshot } from "./safety-snapshot.ts";
import type { SavedStream } from "./saved-stream.ts";

export interface SnapshotSafety extends Omit<SnapshotOptions, "signal"> {
  readonly repository: Repository;
  readonly onEvent?: ((event: StreamRestoreEvent) => void) | undefined;
}

/** Saves streams as a held snapshot. */
export function inRepository(session: Session, { repository, onEvent, ...options }: SnapshotSafety): SafetyStore {
  /** The snapshots that have no hold yet, by id. */
  const unheld = new Map<string, SafetySnapshot>();
  return {
    isIncremental: true,
    async save({ signal }, live, { earlier, because }) {
      for (const { config } of live) onEvent?.({ kind: "safety-snapshot", stream: config.name, because });
      const snapshot = await takeSafetySnapshot(repository, session, live, { ...options, signal });
      unheld.set(snapshot.id, snapshot);
      const verified = earlier?.entry ? earlier.streamLastSequence : 0;
      return await Array.fromAsync(live, async ({ config: { name }, created }): Promise<SavedStream> => {
        const history = await readBackSnapshot(repository, snapshot, name, verified);
        const { lastSequence, lastTime } = history.description.facts;
        const messages = history.sequences.count;
        return {
          place: { snapshot: snapshot.id },
          source: history.source,
          entry: snapshot.entries.get(name),
          created,
          messages,
          lastSequence,
          lastTime: messages === 0 ? null : lastTime,
          streamLastSequence: history.lastSequence,
          history: async () => history,
        };
      });
    },
    keep: async ({ place }) => {
      // Streams that were saved together share a snapshot.
      const snapshot = "snapshot" in place && unheld.get(place.snapshot);
      if (snapshot) unheld.delete(await placeSafetyHold(repository, snapshot.id, snapshot.entries.values()));
    },
    // Retention removes a snapshot that nobody holds.
    discard: async () => {},
  };
}
