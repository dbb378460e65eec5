import { rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { capturedConsumers } from "../../archive/captured-state.ts";
import { ArchiveCheck, type CheckedArchive, type RunningCheck } from "../../archive/check/archive-check.ts";
import { RelightError } from "../../errors.ts";
import { ConsumerInserter } from "../../formats/archive/consumer-inserter.ts";
import type { ConsumerInfo, StreamConfig, StreamInfo, StreamState } from "../../jetstream/api-types.ts";
import { requestSnapshot } from "../../jetstream/request-snapshot.ts";
import type { Session } from "../../jetstream/session.ts";
import type { SnapshotOptions } from "../../jetstream/snapshot.ts";
import type { Wire } from "../../jetstream/wire/wire.ts";
import { clockOf, type EventContext } from "../../system/context.ts";
import { fileSystemFailure } from "../../system/files/file-system-error.ts";
import { GarbageNudge } from "../../system/files/garbage-nudge.ts";
import { SpoolFile } from "../../system/files/spool-file.ts";
import type { StreamBackupEvent } from "./backup-events.ts";

export interface ReceiveOptions
  extends Pick<SnapshotOptions, "check" | "chunkSize" | "windowSize">,
    EventContext<StreamBackupEvent> {
  /** The connection to use. It is closed at the end. Default: a new one. */
  readonly connection?: Promise<Wire> | undefined;
  readonly stream: string;
  /** The directory to write into. */
  readonly path: string;
  readonly fileName: (format: "v1" | "v2") => string;
  readonly expectedBytes: number;
  /** Default true. */
  readonly consumers?: boolean;
  /** Insert these consumers into the archive, because the server fails if one of them does not answer. */
  readonly listedConsumers?: readonly ConsumerInfo[] | undefined;
  readonly idleTimeoutMs?: number | undefined;
  /**
   * Replaces {@link ArchiveCheck} for a caller that reads the messages while it verifies the file. The file is
   * temporary and encrypted in that case.
   */
  readonly readMeanwhile?: ((file: SpoolFile) => RunningCheck) | undefined;
}

export interface ReceivedArchive {
  readonly fileName: string;
  readonly config: StreamConfig;
  readonly state: StreamState;
  readonly checked: CheckedArchive;
  /** Set if the messages were read one by one, and not from a server snapshot. */
  readonly isCaptured?: true;
  /** Notes about how the archive was made. */
  readonly notes?: readonly string[];
  /** Checks that passed while it was made. */
  readonly checks?: readonly string[];
}

const progressEveryMs = 100;

/**
 * Receives one snapshot into a file, and verifies the file at the same time. Leaves no file on failure.
 * Throws what the snapshot and the check throw.
 */
export async function receiveArchive(
  session: Session,
  info: StreamInfo,
  options: ReceiveOptions,
): Promise<ReceivedArchive> {
  const { stream } = options;
  const partial = join(options.path, "archive.partial");
  const connection = await (options.connection ?? session.dedicate());
  let check: RunningCheck | undefined;
  let done = false;
  try {
    await using file = await SpoolFile.create(partial, { isTemporary: options.readMeanwhile !== undefined });
    // Start the check now: it takes a moment, and so does the server's answer.
    check = options.readMeanwhile?.(file) ?? ArchiveCheck.start(partial, { streamName: stream });
    const snapshot = await requestSnapshot(session, connection, info, {
      reuseMemory: true,
      consumers: (options.consumers ?? true) && options.listedConsumers === undefined,
      check: options.check,
      chunkSize: options.chunkSize,
      windowSize: options.windowSize,
      idleTimeoutMs: options.idleTimeoutMs,
      signal: options.signal,
      clock: options.clock,
    });
    options.onEvent?.({
      kind: "started",
      stream,
      messages: snapshot.state.messages,
      bytes: snapshot.state.bytes,
    });
    const clock = clockOf(options);
    let reported = Number.NEGATIVE_INFINITY;
    const report = (): void => {
      reported = clock.monotonic();
      options.onEvent?.({
        kind: "progress",
        stream,
        receivedBytes: file.bytes,
        decodedBytes: check?.decodedBytes ?? 0,
        expectedBytes: options.expectedBytes,
        messages: check?.messages ?? 0,
      });
    };
    // Buffers of the NATS client and TLS become garbage once they are copied. TLS uses smaller ones.
    const every = { everyBytes: (connection.encrypted ? 8 : 4) * 1024 * 1024 };
    const { listedConsumers: listed } = options;
    const inserter = listed && new ConsumerInserter(capturedConsumers(listed, snapshot.state.last_seq));
    let arrived = 0;
    const garbage = connection.transient && !connection.encrypted ? undefined : new GarbageNudge(every);
    for await (const block of snapshot.chunks) {
      arrived += block.length;
      for (const piece of inserter?.push(block) ?? [block]) await file.write(piece);
      garbage?.used(block.length);
      check.available(file.bytes);
      if (check.failed) {
        snapshot.cancel();
        break;
      }
      if (clock.monotonic() - reported > progressEveryMs) report();
    }
    const [checked] = await Promise.all([check.finish(), file.finish()]);
    const end = await snapshot.ended;
    report();
    if (arrived !== end.bytes || checked.bytes !== file.bytes) {
      throw new RelightError("FILE_SYSTEM", `received ${end.bytes} bytes but read back ${checked.bytes}`);
    }
    const fileName = options.fileName(checked.report.format);
    await rename(partial, join(options.path, fileName)).catch(fileSystemFailure(`cannot rename ${partial}`));
    done = true;
    return { fileName, config: snapshot.config, state: snapshot.state, checked };
  } catch (error) {
    throw damagedOnArrival(stream, error);
  } finally {
    await connection.close();
    if (!done) {
      await check?.cancel();
      await rm(partial, { force: true });
    }
  }
}

/**
 * If a snapshot arrives damaged, another attempt can help, so the error is SNAPSHOT_INCOMPLETE. Damage on the disk of
 * the server remains, and is reported after the last attempt.
 */
function damagedOnArrival(stream: string, error: unknown): unknown {
  if (!(error instanceof RelightError) || error.code !== "ARCHIVE_DAMAGED") return error;
  return new RelightError("SNAPSHOT_INCOMPLETE", `the snapshot of "${stream}" is incomplete: ${error.message}`, {
    cause: error,
    context: { ...error.context, stream },
    hint: "If the error persists, the stream data on the server is damaged. Make another replica the leader and retry.",
  });
}
