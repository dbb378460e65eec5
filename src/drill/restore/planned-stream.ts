import type { Repository } from "../../repository/repository.ts";
import type { Segment, StreamRecord } from "../../repository/snapshots/stream-record.ts";
import type { StreamState } from "../../source/choose-state.ts";

export interface PlannedStream {
  readonly state: StreamState;
  readonly record: StreamRecord;
  /** For a moment between two backups: the new segments of the later backup. */
  readonly added?: readonly Segment[] | undefined;
  /** Set if the stream does not fit. Only the messages from this sequence on are restored, and the others are read. */
  readonly firstSequence?: number | undefined;
}

/** Throws what reading the repository throws. */
export async function plannedStream(repository: Repository, state: StreamState): Promise<PlannedStream> {
  const { entry, next, until } = state;
  const record = await repository.readRecord(entry.record);
  if (!next || !until) return { state, record };
  const { segments } = await repository.readRecord(next.record);
  return { state, record, added: segments.filter(({ last }) => last > record.through) };
}

/** Between two backups, the later one has the messages up to the point in time. Pure. */
export const backupTimeOf = ({ state: { entry, next, until } }: PlannedStream): string =>
  next && until ? until.toISOString() : entry.takenAt;

export const isInMemory = ({ record }: PlannedStream): boolean => record.config.storage === "memory";
