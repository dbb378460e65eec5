import { RelightError } from "../../errors.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import type { History } from "../../source/merge/history.ts";

/** A stream that took the name while the archive was sent. It is blocked and saved. */
interface MergedLatecomer {
  /** What was sent, and then its messages. */
  readonly merged: History;
  /** Deletes it, so that the server accepts the end of the archive. */
  readonly remove: () => Promise<void>;
}

/**
 * The source of a merged stream that adds a latecomer's messages at its end. To begin again would give a controller the
 * time to create the stream once more. Reading throws STREAM_EXISTS if the latecomer changes what was sent.
 */
export function withLatecomers(sent: History, find: () => Promise<MergedLatecomer | undefined>): BackupSource {
  const { source: first } = sent;
  return {
    stream: first.stream,
    location: first.location,
    describe: (signal) => first.describe(signal),
    consumers: (signal) => first.consumers(signal),
    close: () => first.close(),
    async *read(take, options) {
      const end = yield* first.read(take, options);
      const latecomer = await find();
      if (!latecomer) return end;
      const { source, sequences, consumers } = latecomer.merged;
      const names = new Set(sent.consumers.map(({ name }) => name));
      if (!sequences.upTo(sent.lastSequence).equals(sent.sequences) || consumers.some(({ name }) => !names.has(name))) {
        throw new RelightError(
          "STREAM_EXISTS",
          `stream "${source.stream}" was recreated by another client during the restore`,
        );
      }
      const only = sequences.above(sent.lastSequence);
      const later = yield* source.read(take, { ...options, only, onRead: undefined });
      await latecomer.remove();
      return later;
    },
  };
}
