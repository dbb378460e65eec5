import type { Compress } from "../../formats/s2/s2-encoder.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { defaultInFlight, type RestoreOptions, restoreOnReceiver } from "../../jetstream/restore.ts";
import type { Session } from "../../jetstream/session.ts";
import { versionRules } from "../../jetstream/version-rules.ts";
import type { BackupDescription } from "../../source/backup-source.ts";
import { type Context, clockOf, uncancelled } from "../../system/context.ts";
import { GarbageNudge } from "../../system/files/garbage-nudge.ts";
import { AdaptiveCompression } from "./adaptive-compression.ts";
import { chooseReceiver } from "./choose-receiver.ts";
import { type Connections, Turn } from "./connections.ts";
import { PaddedArchive } from "./padded-archive.ts";

/** What an archive is made for. */
export interface Link {
  readonly compress: Compress;
  /** A piece must stay valid until so many further ones were taken. */
  readonly inUse: number;
  /** An archive in chunks must wait for this before it yields its end. */
  readonly beforeEnd: () => Promise<void>;
}

export interface ToSend {
  readonly config: StreamConfig;
  readonly archive: (link: Link) => AsyncIterable<Uint8Array>;
  /** The archive waits and fails only between two S2 chunks. */
  readonly isInChunks: boolean;
  /** It sets the time that the server gets to build it. */
  readonly size: Pick<BackupDescription, "facts" | "storedBytes">;
  readonly onProgress?: (bytes: number) => void;
  /** Called when the server has everything, and builds the stream. */
  readonly onSent?: () => void;
}

/** A server that dies after the last chunk never answers, and publishers may wait meanwhile. This allows for a slow disk. */
function finishMs({ facts, storedBytes }: ToSend["size"]): number {
  const bytes = Math.max(facts.decodedBytes, facts.bytes ?? 0, storedBytes);
  // A deleted sequence costs the server time too.
  const sequences = Math.max(facts.messages, facts.streamLastSequence - facts.firstSequence);
  return Math.min(2 ** 30, 60_000 + bytes / 2_000 + sequences / 10 + facts.consumers.length * 1_000);
}

export interface SendOptions extends Context {
  readonly chunkSize?: number | undefined;
  readonly inFlight?: number | undefined;
  readonly connections?: Connections | undefined;
  /** Frees the name at the last moment, when the first piece is ready. */
  readonly beforeRequest?: (() => Promise<void>) | undefined;
}

/** A server that has taken more than the first S2 chunk has begun the restore. */
const begunBytes = 2 * 1024 * 1024;

/**
 * Sends an archive on a connection of its own, and waits until the server has made the stream. The server gets no
 * request before the first piece is ready. Throws what the archive throws, and what `restoreStream` throws.
 */
export async function sendArchive(session: Session, toSend: ToSend, options: SendOptions): Promise<void> {
  const { config, isInChunks } = toSend;
  const { connections, signal } = options;
  const compression = new AdaptiveCompression(clockOf(options));
  const connection = connections?.take() ?? (await session.dedicate());
  const turn = new Turn(session.api.topology === "cluster" ? undefined : connections);
  let isEnding = !isInChunks;
  const beforeEnd = (): Promise<void> => {
    isEnding = true;
    return turn.take();
  };
  let archive: PaddedArchive | undefined;
  let acknowledged = 0;
  let failure: { readonly error: unknown } | undefined;
  try {
    // Uncompressed, an archive that the server keeps on disk while unpacking could fill a disk that the stream fits on.
    const isStaged = versionRules(session.api.hostVersion).stagesArchive;
    const compress = isStaged || (() => !compression.isLinkIdle());
    // Enough to fill a link of 3 Gbit/s with a round trip of 50 ms.
    const { inFlight = 2 * defaultInFlight } = options;
    const pieces = toSend.archive({ compress, inUse: inFlight + 1, beforeEnd });
    archive = new PaddedArchive(options, pieces, { stream: config.name, isInChunks });
    await archive.ready();
    await turn.take();
    await options.beforeRequest?.();
    const garbage = connection.transient ? undefined : new GarbageNudge();
    const transfer: RestoreOptions = {
      ...session.apiOptions,
      config,
      archive,
      chunkSize: options.chunkSize,
      inFlight,
      signal,
      finishTimeoutMs: finishMs(toSend.size),
      onChunk: compression.onChunk,
      onProgress: ({ bytes }) => {
        compression.onAcknowledged(bytes);
        garbage?.used(bytes - acknowledged);
        acknowledged = bytes;
        if (bytes > begunBytes && !isEnding) turn.pass();
        toSend.onProgress?.(bytes);
      },
      onSent: () => archive?.failure ?? toSend.onSent?.(),
    };
    const hasConsumers = toSend.size.facts.consumers.length > 0;
    const request = { stream: config.name, replicas: config.num_replicas ?? 1, hasConsumers };
    await restoreOnReceiver(connection, transfer, (send) =>
      chooseReceiver(uncancelled(options), session.api, { ...request, send }),
    );
  } catch (error) {
    failure = { error };
  }
  archive?.close();
  turn.close();
  failure = archive?.failure ?? failure;
  if (failure || !connections?.keep(connection, acknowledged)) await connection.close();
  if (failure) throw failure.error;
}
