import { bucketKind } from "../../../archive/read/bucket-content.ts";
import { type ArchivedMessage, copiedMessages } from "../../../archive/read/message-source.ts";
import { isDeletion, selectionForValue } from "../../../archive/read/stored-value.ts";
import { ignoring, RelightError } from "../../../errors.ts";
import { SequenceRanges } from "../../../formats/sequence-ranges.ts";
import type { Repository } from "../../../repository/repository.ts";
import type { Moment } from "../../../source/choose-state.ts";
import { toMessageSource } from "../../../source/repository-source.ts";
import { findStreams } from "../../../source/select-streams.ts";
import { StreamReader } from "../../../source/stream-reader.ts";
import type { BackupPoint, ValuesDocument } from "../api.ts";
import { messageDocument } from "./messages-document.ts";

export interface WantedValues {
  /** "APP/KV_conf". */
  readonly stream: string;
  /** Of a key or an object. */
  readonly name: string;
  readonly signal: AbortSignal;
}

/** So many backups in which the bucket differs are searched. */
const maxBackups = 50;

/**
 * The values that the backups have of one key or object, the newest first. Each message is read once. `points`: oldest
 * first. Throws USAGE if the stream is no bucket, and what reading throws.
 */
export async function valuesDocument(
  repository: Repository,
  { stream, name, signal }: WantedValues,
  points: readonly BackupPoint[],
): Promise<ValuesDocument> {
  // A recreated bucket can end at the same sequence as before, so both ends of a run of equal sequences are searched.
  const runs: BackupPoint[][] = [];
  for (const point of points) {
    const oldest = runs.at(-1)?.at(-1);
    if (oldest?.lastSequence === point.lastSequence) runs[runs.length - 1] = [point, oldest];
    else runs.push([point]);
  }
  const searched = runs.toReversed().slice(0, maxBackups).flat();
  const found = new Map<string, ValuesDocument["values"][number]>();
  let read = { created: "", sequences: new SequenceRanges() };
  for (const snapshot of ["latest", ...searched.map((one) => one.snapshot)]) {
    const reader = await openAt(repository, stream, { snapshot }).catch(
      ignoring("STREAM_NOT_FOUND", "SNAPSHOT_NOT_FOUND", "BACKUP_EXPIRED"),
    );
    if (!reader) continue;
    const { config, created } = reader.record;
    if (created !== read.created) read = { created, sequences: new SequenceRanges() };
    const unread = (await reader.sequences()).difference(read.sequences);
    read.sequences = read.sequences.union(unread);
    const source = toMessageSource(reader, unread);
    const add = (message: ArchivedMessage): void => {
      const value = { ...messageDocument(message, bucketKind(config)), isDeleted: isDeletion(message) };
      found.set(value.id, value);
    };
    for await (const some of copiedMessages(source.read, { select: selectionForValue(source, { name }), signal })) {
      for (const message of some) add(message);
    }
  }
  const values = [...found.values()].sort(
    (a, b) => Number(a.time < b.time) - Number(a.time > b.time) || b.sequence - a.sequence,
  );
  return { values, searchedSince: runs.length > maxBackups ? (searched.at(-1)?.at ?? null) : null };
}

async function openAt(repository: Repository, stream: string, moment: Moment): Promise<StreamReader> {
  const [state] = await findStreams(repository, { ...moment, streams: [stream] });
  if (!state) throw new RelightError("STREAM_NOT_FOUND", `stream ${stream} not found in the repository`);
  // Continuous backup also has the values that were overwritten since the last snapshot.
  return await StreamReader.openToRestore(repository, { ...state, withRemoved: true });
}
