import { type BucketKind, objectDescription } from "../../../archive/read/bucket-content.ts";
import type { ReadOptions } from "../../../archive/read/message-source.ts";
import {
  type CopiedBatch,
  copyOfBatch,
  type Message,
  messagesOf,
  type PassingMessage,
  takeRows,
} from "../../../formats/message-batches.ts";
import { parseRfc3339 } from "../../../formats/rfc3339.ts";
import { subjectBytes, subjectText } from "../../../formats/subjects/subject-text.ts";
import type { StreamInfo } from "../../../jetstream/api-types.ts";
import type { CaptureSink } from "../../../jetstream/capture/capture-sink.ts";
import { type CaptureOptions, captureHeaders, captureStream } from "../../../jetstream/capture/capture-stream.ts";
import { chooseMethods, isImported } from "../../../jetstream/capture/choose-method.ts";
import { passingTo } from "../../../jetstream/capture/passing-to.ts";
import { getMessage, take as takeStored } from "../../../jetstream/capture/read-by-message-get.ts";
import type { JetStreamApi } from "../../../jetstream/jetstream-api.ts";
import type { BackupSource } from "../../../source/backup-source.ts";
import { borrowKernels, drain } from "../../../source/read-edited.ts";
import { isWithinIncident, relationOf } from "../../../source/repository-source.ts";
import { GarbageNudge } from "../../../system/files/garbage-nudge.ts";
import { readAhead } from "../../../system/in-parallel.ts";
import { BucketContents, type BucketOrigin, type Cutoff, type KeptKeys } from "./bucket-contents.ts";
import { nuidOf } from "./bucket-entry.ts";
import { isPlainNuid, ObjectChunks } from "./object-chunks.ts";
import { readSelectedObjects } from "./read-object-backup.ts";

/** Passes copies of messages to `use` in ascending order, and waits for each call before it reads more. */
export type MessageFeed = (use: (messages: readonly Message[]) => Promise<void> | void) => Promise<void>;

export const backupFeed =
  (source: BackupSource, options: ReadOptions): MessageFeed =>
  async (use) => {
    const waiting: CopiedBatch[] = [];
    const garbage = new GarbageNudge();
    const useWaiting = async (): Promise<void> => {
      for (const batch of waiting.splice(0)) {
        // As objects, all small messages of a segment would take tens of megabytes.
        const messages = messagesOf(batch);
        const next = (): Message[] => Array.from({ length: 500 }, () => messages.next().value).filter(Boolean);
        for (let group = next(); group.length > 0; group = next()) await use(group);
        garbage.used(batch.kernels.bytes.length);
      }
    };
    // The callback cannot wait, so it queues copies. They are passed on each time the source yields.
    for await (const _ of source.read((batch) => waiting.push(copyOfBatch(batch)), options)) await useWaiting();
    await useWaiting();
  };

/** How far to read past the initial end. A key that is overwritten during the read moves to the end of the stream. */
const maxSequencesPastEnd = 100_000;
const concurrency = 64;

type LiveReading = Pick<CaptureOptions, "signal" | "further">;

export const liveFeed = (api: JetStreamApi, info: StreamInfo, reading: LiveReading): MessageFeed =>
  capturedFeed((sink) => captureStream(api, info, { ...reading, sink, inboxPrefix: api.inboxPrefix }));

const capturedFeed =
  (capture: (sink: CaptureSink) => Promise<unknown>): MessageFeed =>
  async (use) => {
    const waiting: Message[] = [];
    let lastUse = Promise.resolve();
    // The capture awaits `room` for backpressure. Chaining keeps the calls of `use` in order.
    const room = (): Promise<void> => {
      lastUse = lastUse.then(() => use(waiting.splice(0)));
      return lastUse;
    };
    const take: CaptureSink["take"] = (sequence, time, subject, headers, payload) => {
      const copies = { headers: new Uint8Array(headers), payload: new Uint8Array(payload) };
      waiting.push({ sequence, time, subject: subjectText(subject), ...copies });
    };
    await capture({ take, room });
    await room();
  };

/**
 * Reads an object store without downloading its chunks: it scans the headers, and fetches the payload of only the
 * metadata messages. Returns the nuids (chunk ids) of objects that were replaced during the scan, whose chunks it may
 * have missed.
 */
async function readObjectMetadata(
  api: JetStreamApi,
  info: StreamInfo,
  { signal, further = 0 }: LiveReading,
  add: (message: PassingMessage) => void,
): Promise<readonly string[]> {
  const { name } = info.config;
  const options = { signal, through: info.state.last_seq + further, inboxPrefix: api.inboxPrefix };
  const overwritten = new Set<string>();
  const withPayload = async (message: Message): Promise<readonly Message[]> => {
    if (nuidOf(message.subject) !== undefined) return [message];
    const stored = await getMessage(api, name, { seq: message.sequence });
    if (!stored) overwritten.add(message.subject);
    return stored ? [{ ...message, payload: Buffer.from(stored.data ?? "", "base64") }] : [];
  };
  let lastScannedSequence = 0;
  const scanHeaders = capturedFeed((sink) => captureHeaders(api, info, { ...options, sink }));
  await scanHeaders(async (messages) => {
    const completed = await Array.fromAsync(readAhead(messages, concurrency, withPayload));
    for (const message of completed.flat()) add({ ...message, subject: subjectBytes(message.subject) });
    lastScannedSequence = messages.at(-1)?.sequence ?? lastScannedSequence;
  });
  return await addReplacedMetadata(api, name, [...overwritten], lastScannedSequence, add);
}

/**
 * An object whose metadata was replaced between the scan and the fetch would look absent. This adds the new metadata,
 * unless the scan has reached it, and returns its nuids.
 */
async function addReplacedMetadata(
  api: JetStreamApi,
  stream: string,
  subjects: readonly string[],
  lastScannedSequence: number,
  add: (message: PassingMessage) => void,
): Promise<readonly string[]> {
  const lastOf = (subject: string) => getMessage(api, stream, { last_by_subj: subject });
  const newest = await Array.fromAsync(readAhead(subjects, concurrency, lastOf));
  const unscanned = newest
    .flatMap((message) => (message && message.seq > lastScannedSequence ? message : []))
    .sort((a, b) => a.seq - b.seq);
  const nuids: string[] = [];
  const sink: Pick<CaptureSink, "take"> = {
    take: (sequence, time, subject, headers, payload) => {
      add({ sequence, time, subject, headers, payload });
      nuids.push(objectDescription({ payload })?.nuid ?? "");
    },
  };
  for (const message of unscanned) takeStored({ sink }, message);
  return nuids.filter(isPlainNuid);
}

export interface ContentsOptions extends Pick<ReadOptions, "select" | "signal" | "onRead"> {
  readonly kind: BucketKind;
  readonly moment?: Cutoff | undefined;
  /** Default: all keys. */
  readonly kept?: KeptKeys | undefined;
  /** Only these objects of a backup need their chunks counted. Default: all. */
  readonly isSelected?: ((name: string) => boolean) | undefined;
  /** The plan will not be executed, so a backup's chunks need not be readable. */
  readonly isCountOnly?: boolean | undefined;
  /** With `isCountOnly`: read the chunks that the outlines of earlier releases do not list. */
  readonly countsAll?: boolean | undefined;
}

export interface LiveOptions extends ContentsOptions, Pick<CaptureOptions, "dedicate"> {
  /** Only the writes after this time, in nanoseconds since 1970. */
  readonly writtenAfterNs?: bigint;
  readonly since?: BucketOrigin["since"];
  readonly backupEnd?: BucketOrigin["backupEnd"];
}

/** Reads a bucket from its leader. Throws what `captureStream` throws. */
export async function readLiveContents(
  api: JetStreamApi,
  info: StreamInfo,
  { kind, moment, kept, signal, dedicate, since, backupEnd, writtenAfterNs = -1n }: LiveOptions,
): Promise<BucketContents> {
  const { config, created, state, ts: takenAt } = info;
  const contents = new BucketContents(
    kind,
    { config, created, lastSequence: state.last_seq, takenAt, since, backupEnd },
    moment,
    kept,
  );
  const add = (message: PassingMessage): void => {
    if (message.time > writtenAfterNs) contents.add(message);
  };
  const reading = { signal, further: maxSequencesPastEnd };
  const methods = chooseMethods(info, api.hostVersion, { imported: isImported(api.prefix), exact: true });
  if (kind === "objects" && methods.includes("consumer")) {
    // Only a consumer can read headers without payloads. The server counts the chunks that such a scan may have missed.
    const chunks = new ObjectChunks(api, config.name);
    for (const nuid of await readObjectMetadata(api, info, reading, add)) {
      const count = await chunks.count(nuid);
      if (count > 0) contents.chunks.set(nuid, count);
    }
  } else {
    await captureStream(api, info, { ...reading, ...passingTo(add, info, dedicate), inboxPrefix: api.inboxPrefix });
  }
  return contents;
}

/** A backup of a bucket. */
export interface BucketBackup {
  readonly source: BackupSource;
  /** RFC 3339. */
  readonly takenAt?: string | undefined;
  readonly subjects?: BucketOrigin["subjects"];
  readonly restoredThrough?: BucketOrigin["restoredThrough"];
  readonly isAfterMoment?: BucketOrigin["isAfterMoment"];
  readonly backupEnd?: BucketOrigin["backupEnd"];
  /** It is the bucket exactly as it was at the wanted moment. */
  readonly isOfMoment?: true | undefined;
  /** Of a backup that only supplies evidence: its earlier messages are known from other backups. */
  readonly firstSequence?: number | undefined;
}

/**
 * Reads the whole backup, or at least the selected objects, so that damage shows before anything is written. Throws what
 * the source throws.
 */
export async function readBackupContents(
  { source, ...backupFacts }: BucketBackup,
  { kind, moment, kept, isSelected, isCountOnly, countsAll, ...reading }: ContentsOptions,
): Promise<BucketContents> {
  const { signal } = reading;
  const described = await source.describe(signal);
  const { facts } = (await described.archive?.verify({ signal })) ?? described;
  const { config, created } = described;
  const origin = {
    config,
    created,
    lastSequence: facts.streamLastSequence,
    isAfterLoss: relationOf(source) === "after",
    isWithinIncident: isWithinIncident(source),
  };
  // A point in time that names this backup includes all of it, even if the server's clock is ahead of the store's.
  const cutoff = backupFacts.takenAt !== undefined && parseRfc3339(backupFacts.takenAt) === moment ? undefined : moment;
  const contents = new BucketContents(kind, { ...origin, takenAt: undefined, ...backupFacts }, cutoff, kept);
  using borrowed = borrowKernels();
  const { live, lastBefore } = described;
  // A backup that may have missed keys is judged by its number of subjects, which takes all chunks to count.
  const skipsChunks = kind === "objects" && isSelected && !reading.select && backupFacts.subjects === undefined;
  const index = skipsChunks && (await source.index?.());
  if (index && live) {
    const wanted = { isSelected, isCountOnly, countsAll, cutoffNs: typeof cutoff === "bigint" ? cutoff : undefined };
    const options = { ...reading, kernels: borrowed.kernels };
    await readSelectedObjects({ source, index, live, lastBefore }, contents, wanted, options);
    return contents;
  }
  await drain(
    source.read((batch) => takeRows(batch, (message) => contents.add(message)), {
      ...reading,
      kernels: borrowed.kernels,
    }),
  );
  return contents;
}
