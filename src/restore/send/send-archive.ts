import { invalidChunk, paddingChunk } from "../../formats/s2/s2-frames.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { isWireNear } from "../../jetstream/is-near.ts";
import { defaultInFlight, restoreStream } from "../../jetstream/restore.ts";
import { restoreCancelled } from "../../jetstream/restore-sender.ts";
import type { Session } from "../../jetstream/session.ts";
import { GarbageNudge } from "../../system/files/garbage-nudge.ts";
import type { Connections } from "./connections.ts";

/** What an archive is made for. */
export interface Link {
  /** Sending is faster than compressing. */
  readonly isNear: boolean;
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
  readonly onProgress?: (bytes: number) => void;
  /** Called when the server has everything, and builds the stream. */
  readonly onSent?: () => void;
}

export interface SendOptions {
  readonly chunkSize?: number | undefined;
  readonly inFlight?: number | undefined;
  readonly signal?: AbortSignal | undefined;
  readonly connections?: Connections | undefined;
}

/** A server gives up a restore after 5 s without data. */
const paddingMs = 1_000;
/** A server that has taken more than the first S2 chunk has begun the restore. */
const begunBytes = 2 * 1024 * 1024;

/**
 * Sends an archive on a connection of its own, and waits until the server has made the stream. The server gets no
 * request before the first piece is ready. Throws what the archive throws, and what `restoreStream` throws.
 */
export async function sendArchive(session: Session, toSend: ToSend, options: SendOptions): Promise<void> {
  const { config, isInChunks } = toSend;
  const { connections, signal } = options;
  const connection = connections?.take() ?? (await session.dedicate());
  let failure: { readonly error: unknown } | undefined;
  const { info } = session.api.connection;
  const isCluster = info?.jetstream === true && Boolean(info.cluster) && session.api.prefix === "$JS.API";
  let turn: Promise<() => void> | undefined;
  let isEnding = !isInChunks;
  let isOver = false;
  const takeTurn = async (): Promise<void> => {
    if (!isCluster && !isOver) turn ??= connections?.turn();
    await turn;
  };
  const passTurn = (): void => {
    void turn?.then((pass) => pass());
    turn = undefined;
  };
  const beforeEnd = (): Promise<void> => {
    isEnding = true;
    return takeTurn();
  };
  try {
    const isNear = await isWireNear(connection);
    // Enough to fill a link of 3 Gbit/s with a round trip of 50 ms.
    const { inFlight = isNear ? defaultInFlight : 2 * defaultInFlight } = options;
    const pieces = toSend.archive({ isNear, inUse: inFlight + 1, beforeEnd })[Symbol.asyncIterator]();
    const waitFor = (coming: Promise<IteratorResult<Uint8Array>>) => {
      if (signal?.aborted) throw restoreCancelled(config.name, signal);
      return within(coming, paddingMs);
    };
    let coming = pieces.next();
    async function* keptAlive(): AsyncGenerator<Uint8Array> {
      try {
        for (let next = await waitFor(coming); !next?.done; next = await waitFor(coming)) {
          if (next) yield next.value;
          else if (isInChunks) yield paddingChunk();
          if (next) coming = pieces.next();
        }
      } catch (error) {
        if (!isInChunks || signal?.aborted) throw error;
        // The server then gives up at once, and a cluster frees the name.
        failure = { error };
        yield invalidChunk();
      }
    }
    try {
      while (!(await waitFor(coming)));
      await takeTurn();
      let acknowledged = 0;
      const garbage = connection.transient ? undefined : new GarbageNudge();
      await restoreStream(connection, {
        ...session.apiOptions,
        ...{ config, archive: keptAlive(), chunkSize: options.chunkSize, inFlight, signal },
        onProgress: ({ bytes }) => {
          garbage?.used(bytes - acknowledged);
          acknowledged = bytes;
          if (bytes > begunBytes && !isEnding) passTurn();
          toSend.onProgress?.(bytes);
        },
        onSent: () => failure ?? toSend.onSent?.(),
      });
    } finally {
      // Not awaited: the store may never answer.
      coming.catch(() => {});
      pieces.return?.().catch(() => {});
    }
  } catch (error) {
    failure ??= { error };
  }
  isOver = true;
  passTurn();
  if (failure || !connections?.keep(connection)) await connection.close();
  if (failure) throw failure.error;
}

/** Undefined if it takes longer. */
function within<Value>(coming: Promise<Value>, ms: number): Promise<Value | undefined> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => resolve(undefined), ms);
    coming.then(resolve, reject).finally(() => clearTimeout(timer));
  });
}
