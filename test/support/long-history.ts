// A repository as it is after days with a follower. Its first and last backups are real. The snapshots and the log
// between them are written directly, with the times that they would have had.
import assert from "node:assert/strict";
import { SequenceRanges } from "../../src/formats/sequence-ranges.ts";
import { restoreStream } from "../../src/jetstream/restore.ts";
import { dayOf } from "../../src/repository/daily/daily-record.ts";
import { addToDailyRecord } from "../../src/repository/daily/update-daily-records.ts";
import type { Change } from "../../src/repository/log/change.ts";
import { logName, stamp } from "../../src/repository/log/log-names.ts";
import { type LogSegment, sealLog } from "../../src/repository/log/log-object.ts";
import { Run } from "../../src/repository/runs/run.ts";
import { deleteSnapshots } from "../../src/repository/snapshots/receipts.ts";
import { randomPart } from "../../src/repository/snapshots/shard.ts";
import { type Snapshot, type StreamEntry, snapshotId } from "../../src/repository/snapshots/snapshot.ts";
import { encodeRecord, type StreamRecord } from "../../src/repository/snapshots/stream-record.ts";
import { RawBucket } from "./bucket-clients.ts";
import { editArchiveBytes } from "./edit-archive-bytes.ts";
import { archiveV2 } from "./natsarc-writer.ts";
import type { RepositoryStory } from "./repository-story.ts";
import { packS2 } from "./test-archive.ts";

/** ORDERS is followed and changes each second. SKIPPED is excluded after its first backup, and GONE is deleted then. */
const oldStreams = ["ORDERS", "QUIET", "SKIPPED", "GONE"];
export const messagesOfEach = 20;
/** So many of the bucket's keys begin with "lost.". */
export const lostKeys = 100;
const snapshotEveryS = 300;

export interface LongHistory {
  /** Moments near its start and near its end; RFC 3339. */
  readonly early: string;
  readonly late: string;
}

const timeText = (ms: number): string => new Date(ms).toISOString();

/** Fills a story's server and repository. The bucket is KV_B. */
export async function buildLongHistory(
  story: RepositoryStory,
  size: { readonly snapshots: number; readonly keys: number },
): Promise<LongHistory> {
  const { repository, server } = story;
  const start = Date.now() - (size.snapshots + 1) * snapshotEveryS * 1_000;
  const at = (snapshot: number, seconds = 0): number => start + (snapshot * snapshotEveryS + seconds) * 1_000;
  const first = await backUpAt(story, timeText(start));
  const orders = first.streams.find(({ stream }) => stream === "ORDERS") ?? assert.fail();
  const record = await repository.readRecord(orders.record);
  const writer = randomPart();
  for (let number = 0; number <= size.snapshots; number++) {
    const time = timeText(at(number));
    const streams = first.streams.map((entry): StreamEntry => {
      if (entry.stream === "GONE") return { ...entry, vanishedAt: number === 0 ? null : timeText(at(1)) };
      return entry.stream === "SKIPPED" ? entry : { ...entry, takenAt: time };
    });
    await repository.writeSnapshot({
      ...first,
      id: snapshotId(new Date(time)),
      started: time,
      finished: time,
      streams,
    });
    if (number === 0) continue;
    // A snapshot absorbs the changes that are a few seconds older than itself.
    const from = Math.max(0, (number - 1) * snapshotEveryS - 10);
    const last = number * snapshotEveryS - 11;
    const changes = Array.from({ length: last - from + 1 }, (_, index) => changeOf(record, from + index, start));
    const name = `${logName(at(0, from + 1), writer, from)}-${String(last).padStart(10, "0")}-${stamp(at(number))}-00000000`;
    await repository.store.put(name, await sealLog(repository.keyRing, name, changes));
  }

  // Real runs keep the daily records up to date.
  assert.ok(await addToDailyRecord(repository, { day: dayOf(new Date()), record: {} }, await repository.snapshots()));

  await server.session.api.deleteStream("GONE");
  const bucket = await RawBucket.create(server.nc, "B");
  for (let key = 1; key <= size.keys; key++) {
    const subject = `${bucket.prefix}${key <= lostKeys ? "lost" : "kept"}.${key}`;
    const value = `value ${key}`;
    if (key % 1_000 > 0 && key < size.keys) server.nc.publish(subject, value);
    else await server.nc.request(subject, value, { timeout: 120_000 });
  }
  // Each checkpoint closes a pack, so their number would depend on the machine's speed.
  await story.backUp(await story.open(), { exclude: ["SKIPPED"], noteEveryMs: Number.POSITIVE_INFINITY });
  return { early: timeText(at(3, 100)), late: timeText(at(size.snapshots - 1, 100)) };
}

/** Creates the old streams and stores their messages. Returns a snapshot of that time, which is not stored. */
async function backUpAt(story: RepositoryStory, takenAt: string): Promise<Snapshot> {
  const { repository, server } = story;
  for (const name of oldStreams) {
    const config = { name, subjects: [`${name}.>`], storage: "file" } as const;
    const messages = Array.from({ length: messagesOfEach }, (_, index) => ({
      sequence: index + 1,
      subject: `${name}.a`,
    }));
    const target = { format: "v1", config, created: "2026-01-01T00:00:00Z" } as const;
    const { archive } = editArchiveBytes(packS2(archiveV2({ messages })), { target });
    await restoreStream(server.nc, { config, archive: [archive] });
  }
  const { snapshot } = await story.backUp();
  await using run = await Run.begin(repository);
  const streams = await Array.fromAsync(run.known.values(), async (entry): Promise<StreamEntry> => {
    const record = { ...(await repository.readRecord(entry.record)), takenAt, serverTime: takenAt };
    return { ...entry, takenAt, record: await run.records.add(encodeRecord(record)) };
  });
  const stored = await run.commit({ tool: "", server: "", unexpected: [], streams });
  const ids = (await repository.snapshots()).map(({ id }) => id);
  await deleteSnapshots(repository, ids, { deleting: repository.deleting });
  return { ...snapshot, streams: stored.streams };
}

/** A state that the follower has seen, in which only a consumer would have moved. */
function changeOf(
  { account, stream, created, through, state }: StreamRecord,
  number: number,
  start: number,
): Change<LogSegment> {
  const from = start + number * 1_000;
  const to = start + (number + 1) * 1_000;
  const none = new SequenceRanges();
  const seen = { at: timeText(to), from, to, state, through, gone: none };
  return {
    account,
    stream,
    created,
    chain: "long",
    number,
    previous: timeText(from),
    after: through,
    came: none,
    segments: [],
    marks: [],
    seen,
  };
}
