import { rm } from "node:fs/promises";
import { join } from "node:path";
import { isRelightError, RelightError } from "../../errors.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { Session } from "../../jetstream/session.ts";
import { timings } from "../../jetstream/timings.ts";
import { versionRules } from "../../jetstream/version-rules.ts";
import type { Wire } from "../../jetstream/wire/wire.ts";
import { clockOf } from "../../system/context.ts";
import { pause, retry } from "../../system/until.ts";
import { whileConnecting } from "./backup-events.ts";
import { captureArchive, needsCapture } from "./capture-archive.ts";
import { type BackupVerdict, evaluateBackup } from "./evaluate-backup.ts";
import { type ListedConsumers, lacksConsumers, listedConsumers, mustInsertConsumers } from "./listed-consumers.ts";
import { type ReceivedArchive, type ReceiveOptions, receiveArchive } from "./receive-archive.ts";
import { streamMovements } from "./stream-movement.ts";
import { whyNoSnapshots } from "./why-no-snapshots.ts";

export interface TakeOptions extends Omit<ReceiveOptions, "expectedBytes"> {
  /** Maximum number of attempts. Default 4. */
  readonly attempts?: number;
  /**
   * Continue if consumers cannot be listed, as without a leader of the meta group. The archive then has the consumers
   * that the stream's leader knows, and a note says so. Default: fail with STREAM_OFFLINE.
   */
  readonly unlistedConsumers?: boolean;
  /** How long to wait for a server that restarts during the backup, in milliseconds. Default 30,000. */
  readonly comingBackMs?: number | undefined;
}

/** Errors after which another attempt can succeed. */
const retryableErrors = ["SNAPSHOT_STALLED", "SNAPSHOT_INCOMPLETE", "SOURCE_CHANGED", "CONNECTION_LOST"] as const;

/** nats-server 2.15 leaves unreadable messages out of a snapshot, and reports success. */
const unreadableHint =
  "The stream did not change during the backup. If the error persists, the stream data on the server is damaged. " +
  "Make another replica the leader and retry.";

/** Errors of a server that is just restarting. They end a backup only at the first attempt. */
const restartErrors = ["STREAM_OFFLINE", "TIMEOUT", "JETSTREAM_UNAVAILABLE"] as const;

/** Chunk and window sizes for attempts after a stall: less and less data in flight, for slow links and disks. */
const smaller: readonly { readonly chunkSize: number; readonly windowSize: number }[] = [
  { chunkSize: 30 * 1024, windowSize: 1 * 1024 * 1024 },
  { chunkSize: 16 * 1024, windowSize: 256 * 1024 },
  { chunkSize: 8 * 1024, windowSize: 64 * 1024 },
];

export interface Taken {
  readonly received: ReceivedArchive;
  readonly verdict: BackupVerdict;
  /** The stream right before the successful attempt. It may have been created again since the start. */
  readonly before: StreamInfo;
  readonly after: StreamInfo;
  readonly attempts: number;
  readonly consumers: ListedConsumers;
}

/**
 * Takes snapshots of a stream until one is verified as complete, or another attempt makes no sense. `firstInfo`: the
 * stream before the first attempt. Throws what {@link receiveArchive} throws, STREAM_NOT_FOUND, SOURCE_CHANGED,
 * SNAPSHOT_INCOMPLETE.
 */
export async function takeProvenArchive(session: Session, options: TakeOptions, firstInfo: StreamInfo): Promise<Taken> {
  const { stream } = options;
  const clock = clockOf(options);
  const limit = Math.max(1, options.attempts ?? 4);
  let before = firstInfo;
  let stalls = 0;
  let { connection: given } = options;
  let busyUntil: number | undefined;
  let noSnapshots: string | undefined;
  // Undefined: `receive` decides.
  let insertListed: boolean | undefined;
  for (let attempt = 1; ; attempt++) {
    try {
      const connection = given;
      given = undefined;
      const { consumers, received } =
        noSnapshots !== undefined || needsCapture(session, before)
          ? await capture(session, options, { connection, before, attempt, why: noSnapshots })
          : await receive(session, options, { connection, before, stalls, insertListed });
      const { state, checked } = received;
      if (insertListed === undefined && lacksConsumers(checked.report, consumers)) {
        await rm(join(options.path, received.fileName), { force: true });
        insertListed = true;
        attempt--;
        continue;
      }
      const after = await session.api.findStream(stream);
      const verdict = evaluateBackup({ before, after, state, report: checked.report });
      if (!verdict.complete || after === undefined) {
        // The next archive may have the other format and so another name, and a backup has one archive.
        await rm(join(options.path, received.fileName), { force: true });
        const code = after === undefined || after.created !== before.created ? "SOURCE_CHANGED" : "SNAPSHOT_INCOMPLETE";
        throw new RelightError(code, `the backup of "${stream}" is incomplete: ${verdict.problems.join("; ")}`, {
          context: { stream, problems: verdict.problems },
          hint: after && streamMovements(before, after).length === 0 ? unreadableHint : undefined,
        });
      }
      return { received, verdict, before, after, attempts: attempt, consumers };
    } catch (error) {
      const known = await explain(session, before, error);
      if (isInProgress(known)) {
        busyUntil ??= clock.monotonic() + timings.otherSnapshot.withinMs;
        if (clock.monotonic() >= busyUntil) throw known;
        attempt--;
        await pause(options, timings.otherSnapshot.everyMs);
        continue;
      }
      busyUntil = undefined;
      const why = noSnapshots === undefined ? whyNoSnapshots(session.api.serverVersion, before, known) : undefined;
      if (why !== undefined) {
        // Repeat this attempt, but read message by message.
        noSnapshots = why;
        attempt--;
        continue;
      }
      const insertNext = mustInsertConsumers(known);
      if (insertNext !== undefined && insertListed === undefined) {
        insertListed = insertNext;
        attempt--;
        continue;
      }
      const transient = attempt > 1 ? [...retryableErrors, ...restartErrors] : retryableErrors;
      if (attempt >= limit || !isRelightError(known, ...transient)) throw known;
      if (isRelightError(known, "SNAPSHOT_STALLED")) stalls++;
      options.onEvent?.({ kind: "retry", stream, attempt: attempt + 1, reason: (known as Error).message });
      await pause(options, 250 * attempt);
      before = await waitForStream(session, options, known);
    }
  }
}

interface Given {
  /** A new connection for this attempt, if there is one already. */
  readonly connection: Promise<Wire> | undefined;
  readonly before: StreamInfo;
}

interface Receiving {
  readonly stalls: number;
  /** Insert the listed consumers into the archive, instead of those from the server. */
  readonly insertListed: boolean | undefined;
}

/** Receives a snapshot from the server. */
async function receive(
  session: Session,
  options: TakeOptions,
  { connection = session.dedicate(), before, stalls, insertListed }: Given & Receiving,
): Promise<Pick<Taken, "consumers" | "received">> {
  const less = stalls > 0 ? smaller[Math.min(stalls, smaller.length) - 1] : undefined;
  const consumers = await whileConnecting(connection, () => listedConsumers(session, options));
  // Decide this now, because the server would only fail after some seconds.
  const insert =
    insertListed ?? (consumers.missing.length > 0 && versionRules(session.api.serverVersion).writes === "v2");
  const received = await receiveArchive(session, {
    ...options,
    connection,
    listedConsumers: insert && options.consumers !== false ? consumers.consumers : undefined,
    chunkSize: less ? Math.min(options.chunkSize ?? less.chunkSize, less.chunkSize) : options.chunkSize,
    windowSize: less ? Math.min(options.windowSize ?? less.windowSize, less.windowSize) : options.windowSize,
    expectedBytes: before.state.bytes,
  });
  return { consumers, received };
}

/** Reads message by message, on the session's own connection. Later attempts use no direct gets. */
async function capture(
  session: Session,
  options: TakeOptions,
  { connection, before, attempt, why }: Given & { readonly attempt: number; readonly why: string | undefined },
): Promise<Pick<Taken, "consumers" | "received">> {
  connection?.then(
    (made) => made.close(),
    () => {},
  );
  const consumers = await listedConsumers(session, options);
  const received = await captureArchive(session, {
    ...options,
    consumerInfos: consumers.consumers,
    exact: attempt > 1,
    why,
    expectedBytes: before.state.bytes,
  });
  return { consumers, received };
}

/**
 * Waits until a restarted server or a new leader answers, and returns the stream's information. Throws `lost`, the
 * original error, if none does.
 */
async function waitForStream({ api }: Session, options: TakeOptions, lost: unknown): Promise<StreamInfo> {
  const { stream, comingBackMs: withinMs = timings.comingBack.withinMs } = options;
  const isAway = (error: unknown): boolean => isRelightError(error, ...restartErrors, "CONNECTION_LOST");
  const mayComeBack = (error: unknown): boolean => isAway(error) && !api.connection.isClosed();
  try {
    return await retry(options, { ...timings.comingBack, withinMs }, () => api.streamInfo(stream), mayComeBack);
  } catch (error) {
    throw isAway(error) ? lost : error;
  }
}

function isInProgress(error: unknown): boolean {
  return isRelightError(error, "SNAPSHOT_FAILED") && /snapshot in progress/.test(error.message);
}

/** Finds the cause if a server stops sending or gives up: the stream may have been deleted or purged. */
async function explain(session: Session, before: StreamInfo, error: unknown): Promise<unknown> {
  if (!isRelightError(error, "SNAPSHOT_STALLED", "SNAPSHOT_FAILED")) return error;
  const stream = before.config.name;
  let now: StreamInfo | undefined;
  try {
    now = await session.api.findStream(stream);
  } catch {
    return error;
  }
  if (!now) {
    return new RelightError("STREAM_NOT_FOUND", `stream "${stream}" was deleted during the backup`, {
      cause: error,
    });
  }
  // A block that is deleted while it is read ends a v1 snapshot. Without deletions, another attempt would fail too.
  const gaveUp = error.code === "SNAPSHOT_FAILED" && error.context.status !== undefined;
  const moved = now.created !== before.created || now.state.first_seq > before.state.first_seq;
  if (!gaveUp || !moved) return error;
  return new RelightError("SNAPSHOT_INCOMPLETE", `messages were removed during the snapshot: ${error.message}`, {
    cause: error,
    context: error.context,
  });
}
