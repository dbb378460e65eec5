import type { ConversionSpec } from "../../archive/convert/convert-protocol.ts";
import { ConvertedArchive } from "../../archive/convert/converted-archive.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { defaultInFlight, restoreStream } from "../../jetstream/restore.ts";
import type { Session } from "../../jetstream/session.ts";
import { GarbageNudge } from "../../system/files/garbage-nudge.ts";
import { readInTurns } from "../../system/files/read-in-turns.ts";
import type { EndGate } from "./end-gate.ts";
import type { StreamRestoreEvent } from "./restore-events.ts";

export interface ToSend {
  readonly stream: string;
  readonly archive: string;
  readonly archiveBytes: number;
  /** How to convert the archive while it is sent. Undefined: send it unchanged. */
  readonly conversion: ConversionSpec | undefined;
  /** The server is on this machine. */
  readonly local: boolean;
  /** The configuration to restore. The server gets no request before it is known. */
  readonly config: StreamConfig | Promise<StreamConfig>;
}

export interface SendOptions {
  readonly chunkSize?: number | undefined;
  readonly inFlight?: number | undefined;
  readonly signal?: AbortSignal | undefined;
  readonly onEvent?: ((event: StreamRestoreEvent) => void) | undefined;
  /** Holds back the end of the archive until it is verified. */
  readonly gate?: EndGate;
}

const pieceBytes = 512 * 1024;

/**
 * Sends an archive on a connection of its own, and waits until the server has made the stream. Throws what
 * `restoreStream` throws.
 */
export async function sendArchive(session: Session, toSend: ToSend, options: SendOptions): Promise<void> {
  const { stream, archive, archiveBytes, conversion, local } = toSend;
  // Enough to fill a link of 3 Gbit/s with a round trip of 50 ms.
  const { inFlight = local ? defaultInFlight : 2 * defaultInFlight, gate, onEvent } = options;
  // One more, which the gate holds.
  const converted = conversion && ConvertedArchive.start(conversion, { inUse: inFlight + 2 });
  const connecting = session.dedicate();
  try {
    const [connection] = await Promise.all([connecting, converted?.ready]);
    let reported = 0;
    let acknowledged = 0;
    const garbage = connection.transient ? undefined : new GarbageNudge();
    // A piece may be sent as several chunks, but a chunk is never larger than a piece.
    const turns = {
      pieceBytes: Math.min(Math.max(pieceBytes, options.chunkSize ?? 0), Math.max(archiveBytes, 1)),
      pieces: inFlight + 3,
    };
    const whole = converted ?? readInTurns(archive, turns);
    await restoreStream(connection, {
      ...session.apiOptions,
      config: await toSend.config,
      archive: gate?.through(whole, converted) ?? whole,
      chunkSize: options.chunkSize,
      inFlight,
      signal: options.signal,
      onProgress: ({ bytes }) => {
        converted?.free(bytes);
        garbage?.used(bytes - acknowledged);
        acknowledged = bytes;
        if (gate?.isOpen === false || (Date.now() - reported < 100 && bytes < archiveBytes)) return;
        reported = Date.now();
        const sent = converted ? converted.sourceBytes : bytes;
        onEvent?.({ kind: "sending", stream, bytes: sent, totalBytes: archiveBytes });
      },
      onSent: () => onEvent?.({ kind: "finishing", stream }),
    });
  } finally {
    // Close the connection first: it may still send from the memory of the conversion.
    await connecting.then(
      (connection) => connection.close(),
      () => {},
    );
    await converted?.close();
  }
}
