import { join } from "node:path";
import { archiveName } from "../../formats/directory/backup-json.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { Session } from "../../jetstream/session.ts";
import { streamWithDeleted } from "../../jetstream/stream-with-deleted.ts";
import { versionRules } from "../../jetstream/version-rules.ts";
import type { Context } from "../../system/context.ts";
import { scratchDirectory } from "../../system/files/scratch-directory.ts";
import { type ArchiveFile, ArchiveReading, withinLimits } from "../reader/archive-reading.ts";
import { hasGaps, messagesThere } from "../reader/live-messages.ts";
import type { MessageSink } from "../reader/read-messages.ts";
import { takeProvenArchive } from "../stream/take-proven-archive.ts";

export interface SnapshotReading<Sink> extends Context {
  /** Opens a sink for each attempt: it gets the whole stream. */
  readonly openSink: () => Sink;
  /** Directory for the snapshot. */
  readonly scratch: string;
}

export interface ReadSnapshot<Sink> {
  /** The sink of the last attempt. */
  readonly sink: Sink;
  readonly live: SequenceRanges;
  readonly lastSequence: number;
}

/**
 * Reads a whole stream from a server snapshot while verifying it. The sink gets messages before the snapshot is known
 * to be complete. The data goes through an encrypted file, because a server gives up on a slow reader.
 */
export async function readBySnapshot<Sink extends MessageSink & { readonly taken: SequenceRanges }>(
  session: Session,
  info: StreamInfo,
  { openSink, signal, scratch }: SnapshotReading<Sink>,
): Promise<ReadSnapshot<Sink>> {
  await using directory = await scratchDirectory(scratch);
  const { path } = directory;
  const stream = info.config.name;
  const estimated = await estimateLive(session, info);
  // `startReading` runs once per attempt, and updates these two. A sink that already has messages cannot be reused.
  let sink = openSink();
  let cipher: ArchiveFile["cipher"];
  const startReading = (file: ArchiveFile, live: SequenceRanges): ArchiveReading => {
    ({ cipher } = file);
    if (sink.taken.count > 0) sink = openSink();
    return new ArchiveReading(file, live, sink);
  };
  const readMeanwhile = (file: ArchiveFile): ArchiveReading => startReading(file, estimated);
  const options = { stream, path, fileName: archiveName, consumers: false, signal, readMeanwhile };
  const { received } = await takeProvenArchive(session, options, info);
  const archive = { path: join(path, received.fileName), cipher };
  const { bytes, report } = received.checked;
  const { live, lastSequence } = withinLimits(archive, report, received.state);
  // If the estimate has filtered out live messages, read the file again with the exact sequences.
  if (live.ranges.difference(sink.taken).count > 0) {
    const secondPass = startReading(archive, live.ranges);
    secondPass.available(bytes);
    await secondPass.finish();
  }
  return { sink, live: live.ranges, lastSequence };
}

/**
 * Returns the current live sequences and all future ones. A v1 archive lists its deletions only at its end, so we ask
 * the server first. The result is empty if there are too many deletions to list.
 */
async function estimateLive(session: Session, info: StreamInfo): Promise<SequenceRanges> {
  const isKnown = versionRules(session.api.hostVersion).writes === "v2" || !hasGaps(info.state);
  const state = (isKnown ? info : await streamWithDeleted(session.api, info))?.state;
  if (state === undefined) return new SequenceRanges();
  return messagesThere(state).union(SequenceRanges.from([[state.last_seq + 1, Number.MAX_SAFE_INTEGER]]));
}
