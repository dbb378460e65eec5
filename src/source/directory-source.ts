import { archiveHead } from "../archive/archive-head.ts";
import { formatOf } from "../archive/format-of.ts";
import { type OpenedArchive, openArchive } from "../archive/open-archive.ts";
import {
  noConfiguration,
  type ProvenArchive,
  type ProveOptions,
  proveArchive,
  smallArchiveBytes,
  unarchivedConsumers,
  withUnarchived,
} from "../archive/prove-archive.ts";
import type { ReadOptions } from "../archive/read/message-source.ts";
import { readBatches, wholeReport } from "../archive/read/read-messages.ts";
import type { StoredStream } from "../archive/stored-stream.ts";
import type { ArchivedConsumer, ArchiveReport } from "../formats/archive/archive-report.ts";
import type { EntryBatch } from "../formats/archive/archive-sink.ts";
import { type ArchiveFacts, consumerFacts, factsOfState } from "../formats/directory/archive-facts.ts";
import { withAddedConsumers } from "../formats/edit/edit-consumers.ts";
import type { StreamEnd } from "../formats/edit/stream-editor.ts";
import type { BackupDescription, BackupSource } from "./backup-source.ts";

export const directorySources = (stored: readonly StoredStream[]): BackupSource[] =>
  stored.map((stream) => new DirectorySource(stream));

/** A backup on disk. Throws ARCHIVE_DAMAGED, BACKUP_INVALID, FILE_SYSTEM, CANCELLED. */
export class DirectorySource implements BackupSource {
  readonly stream: string;
  readonly location: string;
  readonly #stored: StoredStream;
  #opened: Promise<OpenedArchive> | undefined;
  /** v1 only: its live messages and its consumers are known only at its end. */
  #report: ArchiveReport | undefined;

  constructor(stored: StoredStream) {
    this.stream = stored.stream;
    this.location = stored.path;
    this.#stored = stored;
  }

  async describe(signal?: AbortSignal): Promise<BackupDescription> {
    const stored = await this.#open();
    const { config, manifest } = stored;
    const verify = async (options: ProveOptions): Promise<ProvenArchive> => {
      const { facts, expired } = await serializeIfSmall(stored, () => proveArchive(stored, options));
      return { facts: withUnarchived(facts, manifest), expired };
    };
    // Use the counts that the backup declares, and decode the archive only if there are none. A backup without a
    // configuration is decoded too, so that any damage is reported ahead of the missing configuration.
    const declared = config && (manifest ? withUnarchived(manifest.content, manifest) : factsOfHead(stored));
    const facts = declared ?? (await verify({ signal })).facts;
    if (!config) throw noConfiguration(stored);
    const withTimers = new Set(facts.consumers.filter(({ state }) => state?.pending).map(({ name }) => name));
    return {
      config,
      facts,
      created: facts.inside?.created ?? manifest?.created ?? stored.created,
      cluster: manifest?.cluster,
      serverVersion: manifest?.server?.version,
      storedBytes: stored.archiveBytes,
      warnings: [],
      inexact: [],
      lastDelivered: new Map(manifest?.consumers.map(({ name, delivered }) => [name, delivered])),
      lostTimers: manifest?.consumers
        .filter(({ name, num_ack_pending }) => num_ack_pending > 0 && !withTimers.has(name))
        .map(({ name }) => name),
      archive: { path: stored.archive, unarchived: unarchivedConsumers(manifest).map(({ name }) => name), verify },
    };
  }

  async consumers(signal?: AbortSignal): Promise<readonly ArchivedConsumer[]> {
    const stored = await this.#open();
    const { consumers } = (await this.#scanIfV1(stored, signal)) ?? archiveHead(stored.archive, true);
    return withAddedConsumers(consumers, unarchivedConsumers(stored.manifest));
  }

  async *read(take: (batch: EntryBatch) => void, options: ReadOptions): AsyncGenerator<void, StreamEnd> {
    const stored = await this.#open();
    const report = await this.#scanIfV1(stored, options.signal);
    const end = yield* readBatches(stored, take, { ...options, live: report?.live.ranges });
    const declared = Math.max(report?.lastSequence ?? 0, stored.manifest?.content.streamLastSequence ?? 0);
    return { ...end, lastSequence: Math.max(end.lastSequence, declared) };
  }

  async close(): Promise<void> {
    const opened = await this.#opened?.catch(() => undefined);
    this.#opened = undefined;
    this.#report = undefined;
    await opened?.[Symbol.asyncDispose]();
  }

  async #open(): Promise<StoredStream> {
    this.#opened ??= openArchive(this.#stored);
    return (await this.#opened).stored;
  }

  async #scanIfV1(stored: StoredStream, signal: AbortSignal | undefined): Promise<ArchiveReport | undefined> {
    if (formatOf(stored.archive) === "v1")
      this.#report ??= await serializeIfSmall(stored, () => wholeReport(stored, signal));
    return this.#report;
  }
}

let lastTurn: Promise<unknown> = Promise.resolve();

/** Small archives are decoded one after another, because each that is decoded at the same time takes a thread. */
function serializeIfSmall<Result>({ archiveBytes }: StoredStream, work: () => Promise<Result>): Promise<Result> {
  if (archiveBytes > smallArchiveBytes) return work();
  const result = lastTurn.then(work);
  lastTurn = result.catch(() => {});
  return result;
}

/** Undefined if neither the head of the archive nor backup.json has the stream's state. */
function factsOfHead({ archive, state }: StoredStream): ArchiveFacts | undefined {
  const head = archiveHead(archive);
  const declared = head.state ?? (head.stream && state);
  if (!declared) return undefined;
  const facts = factsOfState(declared, head.consumers.map(consumerFacts));
  return head.stream ? { ...facts, format: "v1", inside: head.stream } : facts;
}
