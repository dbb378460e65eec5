import { rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { ArchiveCheck, type CheckedArchive } from "../../archive/check/archive-check.ts";
import { isRelightError, RelightError } from "../../errors.ts";
import { stateFromCounts } from "../../formats/edit/stream-editor.ts";
import { parseRfc3339 } from "../../formats/rfc3339.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { StreamInfo, StreamState } from "../../jetstream/api-types.ts";
import { checkSameStream } from "../../jetstream/capture/capture-stream.ts";
import { overwritesMessages } from "../../jetstream/limit-of.ts";
import { wouldDesyncQueue } from "../../jetstream/request-snapshot.ts";
import type { Session } from "../../jetstream/session.ts";
import { hasSnapshots, versionRules } from "../../jetstream/version-rules.ts";
import { type EncodableSource, encodeArchive } from "../../source/encode-archive.ts";
import { clockOf, currentDate } from "../../system/context.ts";
import { fileSystemFailure } from "../../system/files/file-system-error.ts";
import { scratchDirectory } from "../../system/files/scratch-directory.ts";
import { SpoolFile } from "../../system/files/spool-file.ts";
import { type ArchiveFile, ArchiveReading, readPieces, withinLimits } from "../reader/archive-reading.ts";
import { refuseUndelivered } from "../reader/live-messages.ts";
import { type ArchivedStream, readArchived, withTrailingWrites } from "./archived-stream.ts";
import { coveredSequence, evaluateBackup, findPartialWrites } from "./evaluate-backup.ts";
import { type Taken, type TakeOptions, takeProvenArchive } from "./take-proven-archive.ts";

type Options = Omit<TakeOptions, "captureReason" | "readMeanwhile">;

/** A bucket with a write this recent will probably change during its snapshot. */
const busyWithinMs = 1_000;

/**
 * Writes a verified archive in which no key, object or atomic batch is half captured, and which the stream's server can
 * restore. That is the server's own snapshot, unless one of these applies:
 *
 * - Messages were overwritten before the server copied them. The new values are read, and the archive is rewritten.
 * - A snapshot could make the replicas of a queue diverge. The messages are read one by one, and converted to the
 *   server's format.
 *
 * Throws what {@link takeProvenArchive} throws. The caller removes `options.path` then.
 */
export async function takeConsistentArchive(session: Session, options: Options, info: StreamInfo): Promise<Taken> {
  const { api } = session;
  const expectsRewrite = isBusyBucket(info, clockOf(options).now()) || (await wouldDesyncQueue(api, info));
  const { taken, file } = await takeFirstArchive(session, options, info, expectsRewrite);
  const { received, after } = taken;
  const { state } = received;
  const { report } = received.checked;
  const partialWrites = findPartialWrites({ after, state, report });
  // No server restores a memory stream from a v1 archive.
  const wantsV1 = versionRules(api.hostVersion).writes === "v1" && hasSnapshots(api.hostVersion, received.config);
  const format = received.isCaptured && wantsV1 ? "v1" : report.format;
  if (!partialWrites && format === report.format && !file.cipher) return taken;

  await using scratch = await scratchDirectory(options.path);
  const now = (): string => currentDate(options).toISOString();
  const context = { session, now, signal: options.signal, clock: options.clock, scratch: scratch.path };
  const through = coveredSequence({ state, report });
  const first = { parts: [{ file, through }], live: withinLimits(file, report, state).live.ranges, through };
  const archived = partialWrites ? await withTrailingWrites(context, after, first, partialWrites) : first;
  // The counts of a busy stream give only a lower bound, so compare with the leader's list of sequences.
  const lacksSome = first.live.countUpTo(state.last_seq) < state.messages;
  if (lacksSome) await refuseUndelivered(context, after, { arrived: first.live, through: state.last_seq });

  const needsRewrite = archived !== first || format !== report.format;
  if (!needsRewrite && !file.cipher) return taken;
  const partial = join(scratch.path, "archive");
  const result = needsRewrite
    ? await rewrite(session, options, taken, { archived, format, path: partial })
    : { ...taken, received: { ...received, checked: await writeChecked(partial, options.stream, readPieces(file)) } };
  const fileName = options.fileName(format);
  await rm(file.path);
  await rename(partial, join(options.path, fileName)).catch(fileSystemFailure(`cannot rename ${partial}`));
  return { ...result, received: { ...result.received, fileName } };
}

/** Pure. `localTime` stands in for the clock of a server that does not report its own. */
function isBusyBucket({ config, state, ts }: StreamInfo, localTime: number): boolean {
  const idleMs = (ts ? Date.parse(ts) : localTime) - Date.parse(state.last_ts);
  return overwritesMessages(config) && idleMs < busyWithinMs;
}

/** `isTemporary`: the archive will probably not be the result, so it is encrypted. */
async function takeFirstArchive(
  session: Session,
  options: Options,
  info: StreamInfo,
  isTemporary: boolean,
): Promise<{ readonly taken: Taken; readonly file: ArchiveFile }> {
  let cipher: ArchiveFile["cipher"];
  const readMeanwhile = (file: ArchiveFile): ArchiveReading => {
    ({ cipher } = file);
    return new ArchiveReading(file, new SequenceRanges(), { messages: () => {}, room: () => Promise.resolve() });
  };
  const takeOptions = isTemporary ? { ...options, readMeanwhile } : options;
  const taken = await takeProvenArchive(session, takeOptions, info).catch(async (error: unknown) => {
    // Overwrites can delete a block while the server copies it, and so break every snapshot of a busy bucket.
    if (!isRelightError(error, "SNAPSHOT_INCOMPLETE") || !overwritesMessages(info.config)) throw error;
    const current = await session.api.streamInfo(options.stream);
    if (current.state.last_seq === info.state.last_seq) throw error;
    const captureReason = "because the stream changed too quickly for a snapshot";
    return await takeProvenArchive(session, { ...takeOptions, connection: undefined, captureReason }, current);
  });
  return { taken, file: { path: join(options.path, taken.received.fileName), cipher } };
}

interface Rewrite {
  readonly archived: ArchivedStream;
  readonly format: "v1" | "v2";
  /** The file to write. */
  readonly path: string;
}

/** Writes the messages and the consumers of the first archive into a new one, and compares that with the stream. */
async function rewrite({ api }: Session, options: Options, taken: Taken, target: Rewrite): Promise<Taken> {
  const { stream, signal } = options;
  const { archived, format, path } = target;
  const { before, received } = taken;
  const { config, state: startState } = received;
  const source: EncodableSource = {
    location: options.path,
    consumers: async () => received.checked.report.consumers,
    async *read(take, readOptions) {
      yield* readArchived(archived, take, readOptions);
      return { lastSequence: archived.through, lastTime: parseRfc3339(startState.last_ts) ?? 0n };
    },
  };
  let state: StreamState = startState;
  const pieces = encodeArchive(source, {
    format,
    config,
    created: before.created,
    compress: true,
    emptyAsIn29: !versionRules(api.hostVersion).readsDeletes,
    signal,
    beforeEnd: async ({ content, consumers }) => {
      state = { ...stateFromCounts(content), consumer_count: consumers.length };
    },
  });
  const checked = await writeChecked(path, stream, pieces);
  const after = await api.streamInfo(stream);
  checkSameStream(before, after);
  const verdict = evaluateBackup({ before, after, state: startState, report: checked.report });
  const isAsPlanned = checked.report.live.ranges.equals(archived.live);
  if (!verdict.complete || !isAsPlanned) {
    const problems = isAsPlanned ? verdict.problems : ["the archive differs from the messages that were read"];
    throw new RelightError("SNAPSHOT_INCOMPLETE", `the backup of "${stream}" is incomplete: ${problems.join("; ")}`, {
      context: { stream, problems },
    });
  }
  return { ...taken, after, verdict, received: { ...received, state, checked } };
}

/** Writes an archive, while a worker reads it back and verifies it. */
async function writeChecked(path: string, stream: string, pieces: AsyncIterable<Uint8Array>): Promise<CheckedArchive> {
  await using file = await SpoolFile.create(path);
  const check = ArchiveCheck.start(path, { streamName: stream });
  try {
    for await (const piece of pieces) {
      await file.write(piece);
      check.available(file.bytes);
    }
    const [checked] = await Promise.all([check.finish(), file.finish()]);
    if (checked.bytes === file.bytes) return checked;
    throw new RelightError("FILE_SYSTEM", `wrote ${file.bytes} bytes but read back ${checked.bytes}`);
  } catch (error) {
    await check.cancel();
    throw error;
  }
}
