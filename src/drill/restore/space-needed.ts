import { maxFill } from "../../formats/archive/v1-writer.ts";
import type { ServerVersion } from "../../jetstream/server-version.ts";
import { versionRules } from "../../jetstream/version-rules.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { originNames } from "../../restore/plan/schedule.ts";
import { drillRoute } from "./drill-route.ts";
import { isInMemory, type PlannedStream } from "./planned-stream.ts";
import { restoredSize } from "./stream-size.ts";

/** The disk space of one stream, in bytes. */
interface StreamSpace {
  /** Until the server is removed. */
  readonly kept: number;
  /** In addition, while the stream is restored. */
  readonly temporary: number;
}

/** So that a drill never fills the disk. */
const margin = 1.05;
/** The server's configuration and log. */
const serverBytes = 256 * 1024;
/** The directories and small files of a stream or a consumer. */
const filesBytes = 32 * 1024;
/** A record without a message, and how much larger a message is in a file than in memory. */
const emptyRecordBytes = 30;
const fileOverMemoryBytes = 18;
/** The index of a file store has an entry for each subject. No backup says how long the subjects are. */
const maxSubjectBytes = 128;
const blockBytes = 8 * 1024 * 1024;

/**
 * The most disk space that a drill of these streams takes, if `concurrency` of them are restored at a time. The measurements
 * are in docs/design/drills.md. Pure.
 */
export function spaceNeeded(streams: readonly PlannedStream[], version: ServerVersion, concurrency = 1): number {
  const spaces = streams.map((stream) => spaceOf(stream, version));
  const temporary = spaces.map((one) => one.temporary).sort((a, b) => b - a);
  const all = [...spaces.map(({ kept }) => kept), ...temporary.slice(0, concurrency), copiedBytes(streams)];
  return Math.ceil(serverBytes + margin * all.reduce((sum, bytes) => sum + bytes, 0));
}

function spaceOf(stream: PlannedStream, version: ServerVersion): StreamSpace {
  const files = fileStoreBytes(stream, version);
  const archive = versionRules(version).stagesArchive ? files : 0;
  if (!isInMemory(stream)) return { kept: files, temporary: archive };
  return { kept: 0, temporary: drillRoute(stream.record, version) === "through-mirror" ? files + archive : 0 };
}

/** An upper bound: the compression ratio is unknown, and older servers store a restored stream uncompressed. */
function fileStoreBytes(stream: PlannedStream, version: ServerVersion): number {
  const { state, consumers } = stream.record;
  const { messages, bytes } = restoredSize(stream);
  const records = bytes + (isInMemory(stream) ? messages * fileOverMemoryBytes : 0);
  // 2.9 has an index for each block, and later versions one for the stream.
  const indexes = versionRules(version).readsDeletes ? 1 : Math.ceil(records / blockBytes);
  const subjects = Math.min(messages, (state.num_subjects ?? 1) * indexes);
  const index = subjects * Math.min(maxSubjectBytes, records / Math.max(1, messages));
  return records + filledGaps(stream) * emptyRecordBytes + index + (1 + consumers.length) * filesBytes;
}

/** How many deleted sequences get an empty record in a v1 archive. In a bucket, these can outweigh the messages. */
function filledGaps({ record: { live }, firstSequence = 0 }: PlannedStream): number {
  let filled = 0;
  let before = 0;
  for (const [first, last] of live) {
    const gap = first - before - 1;
    if (before > 0 && before >= firstSequence && gap <= maxFill) filled += gap;
    before = last;
  }
  return filled;
}

/** After its restore, a mirror copies what its origin has beyond it. An empty stream may copy all of its sources. */
function copiedBytes(streams: readonly PlannedStream[]): number {
  const byKey = new Map(streams.map((stream) => [keyOf(stream.record), stream]));
  let bytes = 0;
  for (const { record } of streams.filter((stream) => !isInMemory(stream))) {
    const { account, config, live, through } = record;
    if (!config.mirror && live.count > 0) continue;
    for (const origin of originNames(config).flatMap((stream) => byKey.get(keyOf({ account, stream })) ?? [])) {
      bytes += restoredSize({ ...origin, firstSequence: config.mirror ? through + 1 : undefined }).bytes;
    }
  }
  return bytes;
}
