import { openArchive } from "../../archive/open-archive.ts";
import { namingFile, noConfiguration, wrongHash } from "../../archive/prove-archive.ts";
import { checkArchive, scanArchive } from "../../archive/read/scan-archive.ts";
import type { StoredStream } from "../../archive/read-backup.ts";
import { type ArchivedConsumer, type ArchiveReport, refuseIncomplete } from "../../formats/archive/archive-report.ts";
import { isoTime } from "../../formats/directory/archive-facts.ts";
import type { ConsumerInfo, StreamState } from "../../jetstream/api-types.ts";
import type { Repository } from "../../repository/repository.ts";
import type { Run } from "../../repository/runs/run.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import {
  encodeRecord,
  packsOfRecord,
  type Segment,
  type StreamRecord,
} from "../../repository/snapshots/stream-record.ts";
import type { Context } from "../../system/context.ts";
import { withExactStates } from "../repository/consumer-states.ts";
import { SegmentStore } from "../repository/segment-store.ts";
import type { TimedStream } from "./stored-sets.ts";

export interface ImportContext extends Context {
  readonly repository: Repository;
  readonly run: Run;
  readonly account: string;
  readonly onProgress?: ((progress: ImportProgress) => void) | undefined;
}

export interface ImportProgress {
  readonly stream: string;
  /** Every archive is read twice. */
  readonly phase: "checking" | "storing";
  /** Bytes of the archive. */
  readonly done: number;
  readonly total: number;
}

export interface ImportedStream {
  readonly entry: StreamEntry;
  readonly segments: readonly Segment[];
}

/**
 * Stores one backup, after decoding it completely and verifying every checksum. `known` lists segments that are already
 * stored. Throws ARCHIVE_DAMAGED, BACKUP_INVALID, CANCELLED and the store's errors.
 */
export async function importStream(
  { repository, run, account, signal, onProgress }: ImportContext,
  { stored: original, takenAt }: TimedStream,
  known: readonly Segment[],
): Promise<ImportedStream> {
  await using opened = await openArchive(original);
  const { stored } = opened;
  const { config, stream, manifest } = stored;
  if (config === undefined) throw noConfiguration(original);
  const onRead =
    (phase: ImportProgress["phase"]) =>
    (done: number): void =>
      onProgress?.({ stream, phase, done, total: stored.archiveBytes });
  const { report, sha256 } = await checkArchive(stored, signal, { onRead: onRead("checking") }).catch(
    (error: unknown) => {
      throw namingFile(stored, error);
    },
  );
  if (!stored.salvaged) refuseIncomplete(report.problems);
  if (manifest && manifest.archive.sha256 !== sha256) throw wrongHash(stored);
  const store = new SegmentStore(run.messages, repository.hash, { known });
  await scanArchive(stored, {
    report,
    signal,
    messages: (batch) => store.messages(batch),
    room: () => store.room(),
    onRead: onRead("storing"),
  });
  const segments = await store.finish();
  const consumers = withExactStates(consumersOf(stored, report), report.consumers);
  const record: StreamRecord = {
    account,
    stream,
    takenAt,
    config,
    consumers,
    segments,
    before: [],
    created: manifest?.created ?? report.stream?.created ?? stored.created ?? "",
    serverVersion: manifest?.server?.version ?? "",
    state: stateOf(stored, report, consumers.length),
    through: report.lastSequence,
    live: store.taken,
    marks: store.marks,
  };
  const entry: StreamEntry = {
    account,
    stream,
    takenAt,
    vanishedAt: null,
    packs: packsOfRecord(record),
    record: await run.records.add(encodeRecord(record)),
    messages: record.live.count,
    lastSequence: record.through,
  };
  return { entry, segments };
}

const never = "0001-01-01T00:00:00Z";

function stateOf({ state }: StoredStream, { live, lastSequence }: ArchiveReport, consumers: number): StreamState {
  return {
    messages: live.messages,
    bytes: live.bytes ?? Number(state?.bytes ?? 0),
    consumer_count: consumers,
    first_seq: live.firstSequence || lastSequence + 1,
    first_ts: isoTime(live.firstTime) ?? never,
    last_seq: lastSequence,
    last_ts: isoTime(live.lastTime) ?? never,
  };
}

/** Returns the consumers as their leaders reported them in the manifest, or else from the archive. */
function consumersOf({ stream, manifest }: StoredStream, { consumers }: ArchiveReport): readonly ConsumerInfo[] {
  const common = { stream_name: stream, created: never, num_pending: 0, num_waiting: 0 };
  if (manifest && manifest.consumers.length > 0) {
    return manifest.consumers.map(
      ({ archived: _archived, ...consumer }) => ({ ...common, ...consumer }) as ConsumerInfo,
    );
  }
  return consumers.map((consumer) => ({ ...common, ...archivedInfo(consumer) }) as ConsumerInfo);
}

function archivedInfo({ name, config, state }: ArchivedConsumer): object {
  const pair = (at: { readonly consumer: number; readonly stream: number } | undefined): object => ({
    consumer_seq: at?.consumer ?? 0,
    stream_seq: at?.stream ?? 0,
  });
  return {
    name,
    config,
    delivered: pair(state?.delivered),
    ack_floor: pair(state?.ackFloor),
    num_ack_pending: state?.pending.length ?? 0,
    num_redelivered: 0,
  };
}
