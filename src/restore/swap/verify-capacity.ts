import { nuid } from "@nats-io/nats-core";
import { asRelightError, isRelightError, RelightError } from "../../errors.ts";
import { S2Encoder } from "../../formats/s2/s2-encoder.ts";
import { tarEnd, tarFileHeader } from "../../formats/tar/tar-writer.ts";
import { Flag } from "../../hints/flag.ts";
import { hasErrCode, requestError } from "../../jetstream/api-error.ts";
import { ApiErrorCode } from "../../jetstream/api-error-codes.ts";
import type { StreamConfig, StreamInfo } from "../../jetstream/api-types.ts";
import { mayBeClustered } from "../../jetstream/clustering.ts";
import { connectedAs } from "../../jetstream/connected-as.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { maxPayloadOf } from "../../jetstream/link-limit.ts";
import { ackIn } from "../../jetstream/permission-denied.ts";
import { restoreStream } from "../../jetstream/restore.ts";
import { interimNames } from "../../jetstream/restore-leftovers.ts";
import { type Context, type EventContext, throwIfCancelled } from "../../system/context.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { pause } from "../../system/until.ts";
import { formatBytes } from "../../text/text.ts";
import { limitsFor } from "../plan/account-limits.ts";
import { replicaLag } from "../plan/replicas-behind.ts";
import { type Room, smallRoomBytes } from "../plan/required-space.ts";
import type { StreamRestoreEvent } from "../plan/restore-plan.ts";
import { pinToHomeCluster } from "../plan/stream-address.ts";
import { isDiskFull } from "../send/full-disk.ts";
import type { SwapJob } from "./swap-job.ts";

type Job = Pick<SwapJob, "session" | "lock">;

const mebibyte = 1024 * 1024;
/** Servers tell each other of a new reservation within a second. */
const usageToldMs = 2_000;

/**
 * Tests that the servers of a live stream have the room, before anything is changed. No request tells a user of an
 * account how full a server is, so it takes the room for a moment. What cannot be tested is said in an event.
 *
 * Throws RESTORE_REFUSED, and CANCELLED.
 */
export async function verifyCapacity(
  context: EventContext<StreamRestoreEvent>,
  job: Job,
  live: StreamInfo,
  room: Room,
): Promise<void> {
  const { api } = job.session;
  const isInOtherCluster = api.topology === "cluster" && live.cluster?.name !== api.info?.cluster;
  // The temporary streams must test the servers of the stream's own cluster.
  const config = pinToHomeCluster(live.config, isInOtherCluster ? live.cluster?.name : undefined);
  const stream = config.name;
  const onDisk = config.storage === "memory" ? 0 : room.grows + room.stages;
  const limit = config.storage === "memory" ? "max_memory_store" : "max_file_store";
  const require = async (bytes: number, where: string, fits: () => Promise<boolean>): Promise<void> => {
    // Reservations can leave no room at all on a server that is nearly empty.
    const isSmall = bytes < smallRoomBytes;
    if (isSmall && (where !== unreserved || bytes === 0 || !isWell(live))) return;
    const needs = `restoring "${stream}" requires ${formatBytes(bytes)} ${where}`;
    const isEnough = await fits().catch((error: unknown) => {
      throwIfCancelled(context);
      if (isDiskFull(error)) {
        const message = `not enough disk space: ${needs}; the stream was not changed`;
        throw new RelightError("RESTORE_REFUSED", message, {
          context: { stream, bytes, isDiskFull: true },
          hint: makeRoom,
        });
      }
      const text = `${needs}, but free storage could not be checked. Cause: ${asRelightError(error).message}`;
      if (!isSmall) context.onEvent?.({ kind: "notice", stream, text });
    });
    if (isEnough !== false) return;
    throw new RelightError("RESTORE_REFUSED", `not enough storage: ${needs}; nothing was changed`, {
      context: { stream, bytes },
      hint: where === unreserved ? `Raise ${limit}, or lower the max_bytes of another stream.` : makeRoom,
    });
  };
  const within = `of free space within the server's ${limit}`;
  const unreserved = `of unreserved ${limit} on the server`;
  if (mayBeClustered(api)) {
    // With `max_bytes`, the servers have reserved its room already.
    if ((config.max_bytes ?? -1) > 0) return;
    const whole = room.unreserved ?? 0;
    await require(whole, unreserved, async () => {
      if (await isUnreserved(api, config, whole)) return true;
      // The meta leader has refused for its own store, and other servers may have room.
      await pause(context, usageToldMs);
      return await mayPlace(api, config, whole);
    });
    await require(room.grows, within, async () => {
      if (await mayPlace(api, config, room.grows)) return true;
      if (room.unreserved !== undefined || (await isUnreserved(api, config, room.grows))) return false;
      throw new RelightError("RESTORE_FAILED", "actual usage is hidden by the max_bytes reservations of other streams");
    });
    return;
  }
  await require(room.grows, within, () => mayReserve(api, config, room.grows));
  // The disk comes first: a stream that meets a full disk stops JetStream, and a restore only fails.
  const where =
    room.stages > 0 ? `of free disk space on the server, within ${limit}` : "of free disk space on the server";
  await require(onDisk, where, () => mayUnpack(context, job, stream, room));
  await require(room.grows, within, () => mayStore(context, api, config, room.grows));
}

/** A temporary stream could land on a server that is away. */
const isWell = (live: StreamInfo): boolean => replicaLag(live, []).text === undefined;

const makeRoom = `Free up storage on the server or raise its limit. To restore only part of the stream, run the restore command with ${Flag.subject} or ${Flag.lastSeq}.`;

/** Asks to restore the live stream with so large a reservation that it stands for all that the account stores. */
async function mayReserve(api: JetStreamApi, live: StreamConfig, bytes: number): Promise<boolean> {
  const account = await api.accountInfo();
  const kind = live.storage === "memory" ? "memory" : "storage";
  const reserved = account[`reserved_${kind}`];
  // A refusal might then be that of the account, whose limits the plan has checked.
  if (limitsFor(account, live)[`max_${kind}`] >= 0 || reserved === undefined) return true;
  const max_bytes = account[kind] + bytes - reserved;
  if (max_bytes <= 0) return true;
  const isFull = hasErrCode(ApiErrorCode.storageExceeded, ApiErrorCode.memoryExceeded);
  return !(await api
    .request(`STREAM.RESTORE.${live.name}`, { config: { ...live, max_bytes } })
    .then(() => false, isFull));
}

/** A cluster places a stream only on servers that have room for its `max_bytes`, whichever accounts have filled them. */
function mayPlace(api: JetStreamApi, live: StreamConfig, bytes: number): Promise<boolean> {
  return withTemporary(api, live, { max_bytes: bytes, num_replicas: live.num_replicas ?? 1 }, async () => true).catch(
    (error: unknown) => {
      // One code stands for all reasons against a placement.
      if (!hasErrCode(ApiErrorCode.noPeers)(error) || !/insufficient storage/.test(String(error))) throw error;
      return false;
    },
  );
}

/** A placement fails for room that is used or reserved. An update of `max_bytes` counts only what is reserved. */
function isUnreserved(api: JetStreamApi, live: StreamConfig, bytes: number): Promise<boolean> {
  const isFull = hasErrCode(ApiErrorCode.storageExceeded, ApiErrorCode.memoryExceeded);
  return withTemporary(api, live, { num_replicas: live.num_replicas ?? 1 }, (_subject, config) =>
    api.updateStream({ ...config, max_bytes: bytes }).then(
      () => true,
      (error: unknown) => (isFull(error) ? false : Promise.reject(error)),
    ),
  );
}

/** Fills a temporary stream, because other accounts may have used the room. */
async function mayStore(context: Context, api: JetStreamApi, live: StreamConfig, bytes: number): Promise<boolean> {
  if ((await connectedAs(api)).account === "$G") return true;
  const { connection, timeoutMs: timeout } = api;
  const piece = new Uint8Array(Math.min(maxPayloadOf(api), mebibyte / 4));
  const isRequired = limitsFor(await api.accountInfo(), live).max_bytes_required;
  return await withTemporary(api, live, isRequired ? { max_bytes: 2 * bytes } : {}, async (subject) => {
    let fits = true;
    const store = async (size: number): Promise<void> => {
      throwIfCancelled(context);
      if (!fits) return;
      const answer = await connection.request(subject, piece.subarray(0, size), { timeout }).catch((error: unknown) => {
        throw requestError(subject, error, connection.isClosed());
      });
      fits &&= ackIn(answer.data).error?.err_code !== ApiErrorCode.insufficientResources;
    };
    const sizes = Array.from({ length: Math.ceil(bytes / piece.length) }, (_, at) => bytes - at * piece.length);
    await inParallel(sizes, 4, store);
    // A server takes the message that passes its limit, and refuses the next one.
    await store(0);
    return fits;
  });
}

async function withTemporary(
  api: JetStreamApi,
  { name, storage = "file", placement }: StreamConfig,
  settings: Partial<StreamConfig>,
  use: (subject: string, config: StreamConfig) => Promise<boolean>,
): Promise<boolean> {
  const id = nuid.next();
  const subject = interimNames.originSubject(id);
  const config = { name: interimNames.origin(name, id), subjects: [subject], storage, ...(placement && { placement }) };
  const remove = (): Promise<void> => api.deleteStream(config.name);
  // A user who may not delete it must not create it.
  await remove();
  await api.request(`STREAM.CREATE.${config.name}`, { ...config, ...settings }).catch(async (error: unknown) => {
    if (isRelightError(error, "TIMEOUT")) await remove();
    throw error;
  });
  return await use(subject, { ...config, ...settings }).finally(remove);
}

/** Restores an archive that has one large file of zeros, and no stream. The server unpacks it, refuses it and deletes it. */
async function mayUnpack({ signal }: Context, { session, lock }: Job, stream: string, room: Room): Promise<boolean> {
  const config = { name: interimNames.origin(stream, nuid.next()), storage: "file" } as const;
  const archive = room.stages > 0 ? zeros(room.stages, room.grows) : zeros(room.grows, 0);
  const connection = await session.dedicate();
  const passTurn = await lock?.turn();
  try {
    // A server that unpacks as it receives says why it stops only to the chunk that it was reading.
    const inFlight = room.stages > 0 ? undefined : 1;
    await restoreStream(connection, { ...session.apiOptions, config, archive, inFlight, signal });
    return true;
  } catch (error) {
    if (!isRelightError(error, "RESTORE_FAILED")) throw error;
    if (isDiskFull(error)) throw error;
    // One that stages the archive stops early, or answers in plain text, only if it has no room.
    const hasStopped = room.stages > 0 && (error.context.noReceiver === true || error.cause instanceof SyntaxError);
    if (hasStopped) throw new RelightError(error.code, error.message, { context: { isDiskFull: true } });
    // A publish needs no unreserved room, and the other tests show whether there is any at all.
    if (hasErrCode(ApiErrorCode.insufficientResources)(error)) return room.unreserved === undefined;
    if (!hasErrCode(ApiErrorCode.streamRestoreFailed)(error)) throw error;
    return true;
  } finally {
    passTurn?.();
    await connection.close();
  }
}

/** `unpacked`: the size of the file. `after`: so many bytes follow the archive, and are only staged. */
function* zeros(unpacked: number, after: number): Generator<Uint8Array> {
  const encoder = new S2Encoder();
  const blocks = Math.ceil(unpacked / (mebibyte / 4));
  const block = new Uint8Array(mebibyte / 4);
  yield* [...encoder.push(tarFileHeader({ name: "room", size: blocks * block.length })), ...encoder.flush()];
  const packed = Buffer.concat([...encoder.push(block), ...encoder.flush()]);
  for (let left = blocks; left > 0; left -= 256) yield Buffer.concat(Array(Math.min(left, 256)).fill(packed));
  yield* [...encoder.push(tarEnd()), ...encoder.flush()];
  for (let left = after; left > 0; left -= block.length) yield block.subarray(0, left);
}
