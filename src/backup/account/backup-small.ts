import { join, resolve } from "node:path";
import { backupJsonName } from "../../formats/directory/backup-json.ts";
import { formatManifest, manifestName } from "../../formats/directory/manifest.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { Session } from "../../jetstream/session.ts";
import { GarbageNudge } from "../../system/files/garbage-nudge.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { WorkerPool } from "../../system/workers/worker-pool.ts";
import type { StreamBackupResult } from "../stream/backup-stream.ts";
import { type BackupDescription, describeBackup, restoreOrigins } from "../stream/describe-backup.ts";
import type { PlaceAnswer, PlaceOrder } from "./place-worker.ts";
import { type TakenSmall, type TakeSmallOptions, takeSmall } from "./take-small.ts";

const pool = new WorkerPool<PlaceOrder, PlaceAnswer>(import.meta.url, "./place-worker", {
  resourceLimits: { maxYoungGenerationSizeMb: 4 },
});

export interface BackupSmallOptions extends TakeSmallOptions {
  /** The directory of the account. It must exist. */
  readonly directory: string;
  /** The name of a stream's directory in it. */
  readonly nameOf: (stream: string) => string;
  readonly force?: boolean | undefined;
  /** Streams to back up in parallel. Default 16. */
  readonly parallel?: number | undefined;
  readonly tool: string;
  readonly onBackup: (stream: string, result: StreamBackupResult) => void;
}

/** How many streams are synced to disk together. */
const batchSize = 128;
const batchBytes = 8 * 1024 * 1024;

/**
 * Backs up small streams: many share a connection, and their files are synced to disk together. Every reported backup
 * is verified and durable, as with `backupStream`. Returns the streams that need `backupStream`, because something
 * unusual happened.
 */
export async function backupSmall(
  session: Session,
  streams: readonly StreamInfo[],
  options: BackupSmallOptions,
): Promise<StreamInfo[]> {
  const { parallel = 16 } = options;
  const batchConcurrency = Math.min(2, parallel);
  const inEach = { ...options, parallel: Math.floor(parallel / batchConcurrency) };
  const left: StreamInfo[] = [];
  const garbage = new GarbageNudge({ everyBytes: 1 });
  // One batch is received while the previous one is written.
  await inParallel(inBatches(streams), batchConcurrency, async (batch) => {
    if (options.signal?.aborted) return;
    const done = await backupBatch(session, batch, inEach);
    garbage.used(1);
    left.push(...batch.filter(({ config }) => !done.has(config.name)));
  });
  return left;
}

function inBatches(streams: readonly StreamInfo[]): StreamInfo[][] {
  const batches: StreamInfo[][] = [];
  let bytes = 0;
  for (const info of streams) {
    const last = batches.at(-1);
    bytes += info.state.bytes;
    if (last && last.length < batchSize && bytes <= batchBytes) last.push(info);
    else {
      batches.push([info]);
      bytes = info.state.bytes;
    }
  }
  return batches;
}

/** Returns the names of the streams that were backed up. */
async function backupBatch(
  session: Session,
  batch: readonly StreamInfo[],
  options: BackupSmallOptions & { readonly parallel: number },
): Promise<ReadonlySet<string>> {
  const taken: TakenSmall[] = [];
  const connection = await session.dedicate();
  try {
    await inParallel(batch, options.parallel, async (info) => {
      if (options.signal?.aborted || connection.isClosed()) return;
      // Ignore the error: `backupStream` will try this stream again and report it.
      const one = await takeSmall(session, connection, info, options).catch(() => undefined);
      if (one) taken.push(one);
    });
  } finally {
    await connection.close();
  }
  const origins = await restoreOrigins(session.api);
  const described = new Map<string, BackupDescription>();
  const directories = taken.map((one) => {
    const { first, taken, started, archive } = one;
    const name = options.nameOf(first.config.name);
    const consumersRequested = options.consumers ?? true;
    const description = describeBackup(session, {
      first,
      taken,
      started,
      origins,
      consumersRequested,
      tool: options.tool,
    });
    described.set(name, description);
    const files = [
      { name: taken.received.fileName, content: archive },
      { name: backupJsonName, content: Buffer.from(description.backupJson) },
      { name: manifestName, content: Buffer.from(formatManifest(description.manifest)) },
    ];
    return { name, files };
  });
  if (options.signal?.aborted) return new Set();
  const parent = resolve(options.directory);
  const replaceWith = options.force ? [backupJsonName, manifestName] : [];
  const placed = await place({ parent, directories, options: { replaceWith } });
  const streams = new Set<string>();
  for (const name of placed) {
    const { backupJson: _, ...description } = described.get(name) as BackupDescription;
    options.onBackup(description.manifest.stream, { directory: join(parent, name), ...description });
    streams.add(description.manifest.stream);
  }
  return streams;
}

let placing: Promise<unknown> = Promise.resolve();

/** Writes one batch after the other: a second worker would only wait for the same disk. */
function place(order: PlaceOrder): Promise<PlaceAnswer> {
  const placed = placing.then(() => pool.run(order)).then((answer) => ("kind" in answer ? [] : answer));
  placing = placed;
  return placed;
}
