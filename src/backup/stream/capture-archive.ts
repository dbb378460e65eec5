import { rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { ArchiveFileWriter } from "../../archive/archive-file-writer.ts";
import {
  capturedConsumers,
  capturedState,
  longestState,
  rolledBackNotes,
  withoutServersMetadata,
} from "../../archive/captured-state.ts";
import { ArchiveCheck, type RunningCheck } from "../../archive/check/archive-check.ts";
import { ignoring, RelightError } from "../../errors.ts";
import { EntryBatcher } from "../../formats/archive/entry-batcher.ts";
import type { Description } from "../../formats/natsarc/encode-natsarc.ts";
import { unreadStream, withStartFloors } from "../../jetstream/ack-floor.ts";
import type { ConsumerInfo, StreamInfo } from "../../jetstream/api-types.ts";
import type { CaptureSink } from "../../jetstream/capture/capture-sink.ts";
import { type Captured, captureStream } from "../../jetstream/capture/capture-stream.ts";
import type { CaptureMethod } from "../../jetstream/capture/choose-method.ts";
import { findMessage } from "../../jetstream/capture/find-message.ts";
import type { Session } from "../../jetstream/session.ts";
import { hasSnapshots } from "../../jetstream/version-rules.ts";
import { clockOf, currentDate } from "../../system/context.ts";
import { fileSystemFailure } from "../../system/files/file-system-error.ts";
import { SpoolFile } from "../../system/files/spool-file.ts";
import { countText, timeText } from "../../text/text.ts";
import type { ReceivedArchive, ReceiveOptions } from "./receive-archive.ts";

export interface CaptureArchiveOptions extends ReceiveOptions {
  /** The consumers, as their leaders reported them before the stream was read. */
  readonly consumerInfos: readonly ConsumerInfo[];
  /** Use no direct gets, even if that is slower. */
  readonly exact: boolean;
  /** Methods of reading to try. Default: those for a stream with a leader. */
  readonly methods?: readonly CaptureMethod[] | undefined;
  /** Why the stream is read message by message. Default: the server cannot make a snapshot of it. */
  readonly why?: string | undefined;
}

/** True if the server cannot make a snapshot of the stream, so that its messages must be read one by one. */
export function needsCapture(session: Session, { config }: Pick<StreamInfo, "config">): boolean {
  return !hasSnapshots(session.api.hostVersion, config);
}

const progressEveryMs = 100;

/**
 * Reads a stream message by message, writes a v2 archive, and verifies that file. Leaves no file on failure.
 * Throws SNAPSHOT_UNSUPPORTED, SNAPSHOT_STALLED, SOURCE_CHANGED, STREAM_NOT_FOUND, CONNECTION_LOST, CANCELLED,
 * FILE_SYSTEM, and what the check throws.
 */
export async function captureArchive(session: Session, options: CaptureArchiveOptions): Promise<ReceivedArchive> {
  const { api, apiOptions } = session;
  const { stream, signal } = options;
  const partial = join(options.path, "archive.partial");
  let check: RunningCheck | undefined;
  let stopReporting: (() => void) | undefined;
  let done = false;
  try {
    const info = await api.streamInfo(stream);
    const began = currentDate(options);
    const { state } = info;
    const readTimeMs = async (seq: number) => (await findMessage(api, info, { seq }).catch(ignoring()))?.timeMs;
    const consumerInfos = await withStartFloors(options.consumerInfos, unreadStream(state, readTimeMs));
    const consumers = capturedConsumers(consumerInfos, state.last_seq);
    await using file = await SpoolFile.create(partial, { isTemporary: options.readMeanwhile !== undefined });
    const writer = new CaptureWriter(file, [longestState(state, consumers.length), ...consumers]);
    options.onEvent?.({ kind: "started", stream, messages: state.messages, bytes: state.bytes });
    const report = (): void => {
      options.onEvent?.({
        kind: "progress",
        stream,
        receivedBytes: writer.contentBytes,
        decodedBytes: writer.storedBytes,
        expectedBytes: options.expectedBytes,
        messages: writer.messages,
      });
    };
    stopReporting = clockOf(options).every(progressEveryMs, report);
    const captured = await captureStream(api, info, {
      sink: writer,
      exact: options.exact,
      methods: options.methods,
      inboxPrefix: apiOptions.inboxPrefix,
      comingBackMs: options.idleTimeoutMs,
      signal,
      clock: options.clock,
    });
    if (captured.methods.includes("direct-get") && writer.messages > state.messages) {
      const message = `a replica or a mirror returned messages that no longer exist on the leader of "${stream}"`;
      throw new RelightError("SNAPSHOT_INCOMPLETE", message, { context: { stream } });
    }
    await writer.finish([capturedState(state, writer, consumers.length), ...consumers]);
    report();
    await file.finish();
    check = options.readMeanwhile?.(file) ?? ArchiveCheck.start(partial, { streamName: stream });
    check.available(file.bytes);
    const checked = await check.finish();
    if (checked.bytes !== file.bytes) {
      throw new RelightError("FILE_SYSTEM", `wrote ${file.bytes} bytes but read back ${checked.bytes}`);
    }
    const fileName = options.fileName("v2");
    await rename(partial, join(options.path, fileName)).catch(fileSystemFailure(`cannot rename ${partial}`));
    done = true;
    const { why = `because nats-server ${api.hostVersion.text} cannot snapshot in-memory streams` } = options;
    return {
      fileName,
      config: withoutServersMetadata(info.config),
      state,
      checked,
      isCaptured: true,
      notes: captureNotes(captured, { began, ended: currentDate(options) }, consumerInfos, why),
      checks: captured.methods.includes("consumer") ? ["no gaps in delivery sequence numbers"] : [],
    };
  } finally {
    stopReporting?.();
    if (!done) {
      await check?.cancel();
      await rm(partial, { force: true });
    }
  }
}

function captureNotes(
  captured: Captured,
  { began, ended }: Readonly<Record<"began" | "ended", Date>>,
  consumerInfos: readonly ConsumerInfo[],
  why: string,
): string[] {
  const seconds = ((ended.getTime() - began.getTime()) / 1000).toFixed(1);
  const notes = [
    `messages were read individually ${why} (method: ${captured.methods.join(", ") || "none"}). Messages ` +
      `published after ${timeText(began.toISOString())}, and deletes and acks during the ${seconds} s of the backup, ` +
      "may be missing",
    ...rolledBackNotes(consumerInfos),
  ];
  if (captured.interruptions.length > 0) {
    notes.push(
      `resumed reading after ${countText(captured.interruptions.length, "interruption")}: ${captured.interruptions.join("; ")}`,
    );
  }
  return notes;
}

/** Writes captured messages as a v2 archive into a file. */
export class CaptureWriter implements CaptureSink {
  readonly #archive: ArchiveFileWriter;
  readonly #batcher: EntryBatcher;

  /** Number of messages, and their first and last sequence. */
  messages = 0;
  first = 0;
  last = 0;
  firstTime: bigint | undefined;
  lastTime: bigint | undefined;
  /** Size of the messages as a memory store counts it. Source: nats-server server/memstore.go (`memStoreMsgSize`). */
  storedBytes = 0;
  /** Bytes of subjects, headers and payloads. */
  contentBytes = 0;

  /** `descriptions`: placeholders with the maximum length, which {@link finish} replaces. */
  constructor(file: SpoolFile, descriptions: readonly Description[]) {
    this.#archive = new ArchiveFileWriter(file, descriptions);
    this.#batcher = new EntryBatcher(this.#archive.kernels, (batch) => this.#archive.messages(batch));
  }

  take(sequence: number, time: bigint, subject: Uint8Array, headers: Uint8Array, payload: Uint8Array): void {
    this.#batcher.take(sequence, time, subject, headers, payload);
    if (this.messages === 0) {
      this.first = sequence;
      this.firstTime = time;
    }
    const size = subject.length + headers.length + payload.length;
    this.messages++;
    this.last = sequence;
    this.lastTime = time;
    this.storedBytes += size + 16;
    this.contentBytes += size;
  }

  room(): Promise<void> {
    return this.#archive.room();
  }

  /** Writes the end of the archive, and replaces the placeholders at its beginning. */
  async finish(descriptions: readonly Description[]): Promise<void> {
    this.#batcher.flush();
    await this.#archive.finish(descriptions);
  }
}
