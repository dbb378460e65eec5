import { RelightError } from "../../../errors.ts";
import type { StreamConfig } from "../../../jetstream/api-types.ts";
import { interimNames } from "../../../jetstream/restore-leftovers.ts";
import type { Session } from "../../../jetstream/session.ts";
import type { BackupSource } from "../../../source/backup-source.ts";
import { type EncodeOptions, encodeArchive } from "../../../source/encode-archive.ts";
import { type Context, clockOf, uncancelled } from "../../../system/context.ts";
import { pause } from "../../../system/until.ts";
import { type Link, sendArchive } from "../send-archive.ts";
import { mirrorConfig } from "./interim-config.ts";

/** Without progress for this time, the mirror has met a message that the server refuses. */
const stuckMs = 30_000;

export interface MirrorCopy extends Pick<EncodeOptions, "cut" | "watch"> {
  readonly source: BackupSource;
  /** Configuration of the new stream. */
  readonly config: StreamConfig;
  /** Makes the names and subjects of the temporary streams unique. */
  readonly id: string;
  readonly messages: number;
  readonly lastSequence: number;
  readonly onProgress: (messages: number) => void;
}

/**
 * Creates a stream in memory with the sequences and times of the archive: restores the archive into a temporary file
 * stream, and mirrors that. From nats-server 2.12 on a mirror can become an ordinary stream; the caller does this, and
 * then deletes the file stream.
 *
 * Throws what a restore throws, RESTORE_FAILED if the copy gets stuck, and CANCELLED.
 */
export async function copyByMirror(context: Context, session: Session, request: MirrorCopy): Promise<void> {
  const { api } = session;
  const { config, id } = request;
  const { signal } = context;
  const clock = clockOf(context);
  const origin = interimNames.origin(config.name, id);
  const placed = config.placement ? { placement: config.placement } : {};
  const subjects = [interimNames.originSubject(id)];
  const fileStreamConfig: StreamConfig = {
    name: origin,
    subjects,
    storage: "file",
    retention: "limits",
    num_replicas: 1,
    ...placed,
  };
  try {
    await restoreFileStream(context, session, fileStreamConfig, request);
    await api.createStream(mirrorConfig(config, id, origin));
    let lastCopiedSequence = 0;
    for (let lastProgressAt = clock.monotonic(); ;) {
      if (signal?.aborted) {
        throw new RelightError("CANCELLED", `the restore of "${config.name}" was cancelled`, { cause: signal.reason });
      }
      const { state } = await api.streamInfo(config.name);
      request.onProgress(state.messages);
      // Consumers that a controller creates take messages from a work queue at once.
      const hasAll = state.messages === request.messages || config.retention === "workqueue";
      if (hasAll && state.last_seq >= request.lastSequence) return;
      if (state.last_seq > lastCopiedSequence) {
        lastCopiedSequence = state.last_seq;
        lastProgressAt = clock.monotonic();
      }
      if (clock.monotonic() - lastProgressAt > stuckMs) {
        const message = `failed to restore "${config.name}": the server stopped copying at sequence ${state.last_seq}`;
        throw new RelightError("RESTORE_FAILED", message, { context: { stream: config.name } });
      }
      await pause(uncancelled(context), 50);
    }
  } catch (error) {
    await api.deleteStream(origin).catch(() => {});
    throw error;
  }
}

async function restoreFileStream(
  { signal, clock }: Context,
  session: Session,
  config: StreamConfig,
  { source, cut, watch }: MirrorCopy,
): Promise<void> {
  // A push consumer would deliver from the temporary stream too.
  const leaveOutConsumers = (await source.consumers(signal)).map(({ name }) => ({
    name,
    reason: "created after the stream is restored",
  }));
  const created = new Date(clockOf({ clock }).now()).toISOString();
  const encoding = { format: "v1", config, created, cut, watch, signal, consumerEdit: { leaveOutConsumers } } as const;
  const archive = ({ compress, inUse }: Link) => encodeArchive(source, { ...encoding, inUse, compress });
  await sendArchive(
    session,
    { config, archive, size: await source.describe(signal), isInChunks: true },
    { signal, clock },
  );
}
