import { rm } from "node:fs/promises";
import { join } from "node:path";
import { isRelightError, RelightError } from "../../errors.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { refuseCorruptMirror } from "../../jetstream/copies/corrupt-mirror.ts";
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
  /** Read message by message instead of asking for a snapshot. The reason, as the end of a sentence. */
  readonly captureReason?: string | undefined;
  /** How long to wait for a server that restarts during the backup, in milliseconds. Default 30,000. */
  readonly comingBackMs?: number | undefined;
}

/** Errors after which another attempt can succeed. */
const retryableErrors = ["SNAPSHOT_STALLED", "SNAPSHOT_INCOMPLETE", "SOURCE_CHANGED", "CONNECTION_LOST"] as const;

/** nats-server 2.15 leaves unreadable messages out of a snapshot, and reports success. */
const unreadableHint = ({ config }: StreamInfo): string =>
  "The stream did not change during the backup. If the error persists, the stream data on the server is damaged." +
  ((config.num_replicas ?? 1) > 1 ? " Make another replica the leader and retry." : "");

/** Errors of a server that is just restarting. They end a backup only at the first attempt. */
const restartErrors = ["STREAM_OFFLINE", "TIMEOUT", "JETSTREAM_UNAVAILABLE"] as const;

/** Chunk and window sizes for attempts after a stall: less and less data in flight, for slow links and disks. */
const reducedWindows: readonly { readonly chunkSize: number; readonly windowSize: number }[] = [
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

interface AttemptPlan {
  /** Counts from 1. */
  readonly attempt: number;
  /** The stream right before this attempt. */
  readonly before: StreamInfo;
  /** How many earlier attempts have stalled. */
  readonly stalls: number;
  /** Why the server makes no snapshot. If set, the stream is read message by message. */
  readonly captureReason?: string | undefined;
  /** Archive the consumers from the API's list instead of the snapshot's. Default: `receive` decides. */
  readonly insertListed?: boolean;
}

type Download = Pick<Taken, "consumers" | "received">;

/**
 * Takes snapshots of a stream until one is verified as complete, or another attempt makes no sense. `firstInfo`: the
 * stream before the first attempt. Throws what {@link receiveArchive} throws, STREAM_NOT_FOUND, SOURCE_CHANGED,
 * SNAPSHOT_INCOMPLETE.
 */
export async function takeProvenArchive(session: Session, options: TakeOptions, firstInfo: StreamInfo): Promise<Taken> {
  const clock = clockOf(options);
  const maxAttempts = Math.max(1, options.attempts ?? 4);
  let plan: AttemptPlan = { attempt: 1, before: firstInfo, stalls: 0, captureReason: options.captureReason };
  let unusedConnection = options.connection;
  let busyDeadline: number | undefined;
  for (;;) {
    try {
      const connection = unusedConnection;
      unusedConnection = undefined;
      const mustCapture = plan.captureReason !== undefined || needsCapture(session, plan.before);
      const download = mustCapture
        ? await capture(session, options, plan, connection)
        : await receive(session, options, plan, connection);
      const shouldInsertConsumers =
        plan.insertListed === undefined && lacksConsumers(download.received.checked.report, download.consumers);
      if (!shouldInsertConsumers) return await verifyComplete(session, options, plan, download);
      await discard(options, download);
      plan = { ...plan, insertListed: true };
    } catch (thrown) {
      const error = await diagnoseFailure(session, plan.before, thrown);
      // Waiting for another client's snapshot does not count as an attempt.
      if (isInProgress(error)) {
        busyDeadline ??= clock.monotonic() + timings.otherSnapshot.withinMs;
        if (clock.monotonic() >= busyDeadline) throw error;
        await pause(options, timings.otherSnapshot.everyMs);
        continue;
      }
      busyDeadline = undefined;
      const fallback = planFallback(session, plan, error);
      if (!fallback && plan.attempt >= maxAttempts) throw error;
      plan = fallback ?? (await prepareRetry(session, options, plan, error));
    }
  }
}

/** Compares the archive with the stream before and after. Deletes it and throws if it lacks messages. */
async function verifyComplete(
  session: Session,
  options: TakeOptions,
  { before, attempt }: AttemptPlan,
  download: Download,
): Promise<Taken> {
  const { stream } = options;
  const { received, consumers } = download;
  const after = await session.api.findStream(stream);
  const verdict = evaluateBackup({ before, after, state: received.state, report: received.checked.report });
  if (verdict.complete && after !== undefined)
    return { received, verdict, before, after, attempts: attempt, consumers };

  await discard(options, download);
  if (after) refuseCorruptMirror(after);
  const isSameStream = after !== undefined && after.created === before.created;
  const code = isSameStream ? "SNAPSHOT_INCOMPLETE" : "SOURCE_CHANGED";
  throw new RelightError(code, `the backup of "${stream}" is incomplete: ${verdict.problems.join("; ")}`, {
    context: { stream, problems: verdict.problems },
    hint: after && streamMovements(before, after).length === 0 ? unreadableHint(after) : undefined,
  });
}

/** The next attempt may write the other format under another file name, and a backup must have only one archive. */
function discard({ path }: TakeOptions, { received }: Download): Promise<void> {
  return rm(join(path, received.fileName), { force: true });
}

/** Switches to a method that avoids the error. Each fallback is tried once, and does not count as an attempt. */
function planFallback({ api }: Session, plan: AttemptPlan, error: unknown): AttemptPlan | undefined {
  if (plan.captureReason === undefined) {
    const captureReason = whyNoSnapshots(api.hostVersion, plan.before, error);
    if (captureReason !== undefined) return { ...plan, captureReason };
  }
  if (plan.insertListed === undefined) {
    const insertListed = mustInsertConsumers(error);
    if (insertListed !== undefined) return { ...plan, insertListed };
  }
  return undefined;
}

/** Backs off, and waits until the stream responds. Rethrows an error that is not transient. */
async function prepareRetry(
  session: Session,
  options: TakeOptions,
  plan: AttemptPlan,
  error: unknown,
): Promise<AttemptPlan> {
  const transientErrors = plan.attempt > 1 ? [...retryableErrors, ...restartErrors] : retryableErrors;
  if (!isRelightError(error, ...transientErrors)) throw error;
  const attempt = plan.attempt + 1;
  const stalls = error.code === "SNAPSHOT_STALLED" ? plan.stalls + 1 : plan.stalls;
  options.onEvent?.({ kind: "retry", stream: options.stream, attempt, reason: error.message });
  await pause(options, 250 * plan.attempt);
  return { ...plan, attempt, stalls, before: await waitForStream(session, options, error) };
}

/** Receives a snapshot from the server. */
async function receive(
  session: Session,
  options: TakeOptions,
  { before, stalls, insertListed }: AttemptPlan,
  connection = session.dedicate(),
): Promise<Download> {
  const reduced = stalls > 0 ? reducedWindows[Math.min(stalls, reducedWindows.length) - 1] : undefined;
  const consumers = await whileConnecting(connection, () => listedConsumers(session, options));
  // A v2 snapshot fails if a consumer does not respond, but only after some seconds, so do not try it.
  const insert =
    insertListed ?? (consumers.missing.length > 0 && versionRules(session.api.hostVersion).writes === "v2");
  const received = await receiveArchive(session, before, {
    ...options,
    connection,
    listedConsumers: insert && options.consumers !== false ? consumers.consumers : undefined,
    chunkSize: reduced ? Math.min(options.chunkSize ?? reduced.chunkSize, reduced.chunkSize) : options.chunkSize,
    windowSize: reduced ? Math.min(options.windowSize ?? reduced.windowSize, reduced.windowSize) : options.windowSize,
    expectedBytes: before.state.bytes,
  });
  return { consumers, received };
}

/** Reads message by message, on the session's own connection. Later attempts use no direct gets. */
async function capture(
  session: Session,
  options: TakeOptions,
  { before, attempt, captureReason }: AttemptPlan,
  unusedConnection: Promise<Wire> | undefined,
): Promise<Download> {
  unusedConnection?.then(
    (connection) => connection.close(),
    () => {},
  );
  const consumers = await listedConsumers(session, options);
  const received = await captureArchive(session, {
    ...options,
    consumerInfos: consumers.consumers,
    exact: attempt > 1,
    why: captureReason,
    expectedBytes: before.state.bytes,
  });
  return { consumers, received };
}

/** Waits until a restarted server or a new leader responds. Throws `originalError` if none does. */
async function waitForStream({ api }: Session, options: TakeOptions, originalError: unknown): Promise<StreamInfo> {
  const { stream, comingBackMs: withinMs = timings.comingBack.withinMs } = options;
  const isAway = (error: unknown): boolean => isRelightError(error, ...restartErrors, "CONNECTION_LOST");
  const mayComeBack = (error: unknown): boolean => isAway(error) && !api.connection.isClosed();
  try {
    return await retry(options, { ...timings.comingBack, withinMs }, () => api.streamInfo(stream), mayComeBack);
  } catch (error) {
    throw isAway(error) ? originalError : error;
  }
}

function isInProgress(error: unknown): boolean {
  return isRelightError(error, "SNAPSHOT_FAILED") && /snapshot in progress/.test(error.message);
}

/** Finds the cause if a server stops sending or gives up: the stream may have been deleted or purged. */
async function diagnoseFailure(session: Session, before: StreamInfo, error: unknown): Promise<unknown> {
  if (!isRelightError(error, "SNAPSHOT_STALLED", "SNAPSHOT_FAILED")) return error;
  const stream = before.config.name;
  let current: StreamInfo | undefined;
  try {
    current = await session.api.findStream(stream);
  } catch {
    return error;
  }
  if (!current) {
    return new RelightError("STREAM_NOT_FOUND", `stream "${stream}" was deleted during the backup`, {
      cause: error,
    });
  }
  // A block that is deleted while it is read ends a v1 snapshot. Without deletions, another attempt would fail too.
  const gaveUp = error.code === "SNAPSHOT_FAILED" && error.context.status !== undefined;
  const moved = current.created !== before.created || current.state.first_seq > before.state.first_seq;
  if (!gaveUp || !moved) return error;
  return new RelightError("SNAPSHOT_INCOMPLETE", `messages were removed during the snapshot: ${error.message}`, {
    cause: error,
    context: error.context,
  });
}
