import { createHash, type Hash } from "node:crypto";
import { matchesDigest, type ObjectMeta } from "../../../archive/read/bucket-content.ts";
import { nuidOf } from "./bucket-entry.ts";
import { failedWrite, type NotWritten } from "./bucket-writer.ts";
import { conditionalHeaders, replacesHeader } from "./entry-headers.ts";
import { byOrigin, type KeysRun } from "./keys-run.ts";
import type { KeyWrite, OldEntry } from "./keys-situation.ts";
import { isPlainNuid, newNuid, ObjectChunks, orphanNuids } from "./object-chunks.ts";
import { type MessageFeed, readLiveContents } from "./read-contents.ts";
import { WriteWindow } from "./write-window.ts";

/** Each object also needs requests to the API, whose queue all accounts share. */
const concurrency = 64;

/** An object whose chunks are being published. */
interface Upload {
  readonly write: KeyWrite;
  readonly object: ObjectMeta;
  readonly nuid: string;
  readonly hash: Hash;
  chunksSent: number;
  chunksSettled: number;
  bytes: number;
  failure: NotWritten;
}

/**
 * Writes objects as clients do: publish the chunks under a new id (the nuid), publish the metadata that points to them,
 * and then purge the replaced chunks. The metadata is the commit point, so a reader sees either version in full.
 *
 * Invariant: chunks are purged only if it is certain that no metadata refers to them. Returns notes for the result.
 */
export async function writeObjects(run: KeysRun): Promise<readonly string[]> {
  const objects = new ObjectWrites(run);
  await objects.writeAll();
  return objects.chunks.notes;
}

class ObjectWrites {
  readonly chunks: ObjectChunks;
  readonly #run: KeysRun;
  readonly #window: WriteWindow;
  /** How many live objects refer to each nuid. */
  readonly #referenceCounts: ReadonlyMap<string, number>;
  /** The nuids of uploads whose metadata has certainly not been sent. They are rolled back after a failure. */
  readonly #uncommitted = new Set<string>();
  /** The backed-up nuids of the objects that now have a new one. */
  readonly #formerNuids = new Set<string>();

  constructor(run: KeysRun) {
    this.chunks = new ObjectChunks(run.api, run.info.config.name);
    this.#run = run;
    this.#window = new WriteWindow(run, concurrency);
    this.#referenceCounts = run.prepared.live.usedNuids();
  }

  async writeAll(): Promise<void> {
    const { writes, live } = this.#run.prepared;
    const hasChunks = ({ old }: KeyWrite): boolean => Boolean(old?.entry.object?.chunks);
    // Steps that free space come first. Links come last, after the objects that they point to.
    await this.#purgeUnused(orphanNuids(live));
    await this.#writeWithoutChunks(writes.filter(({ old }) => !old));
    try {
      await this.#window.run(async () => {
        for (const [feed, group] of byOrigin(this.#run, writes.filter(hasChunks))) await this.#upload(feed, group);
      });
    } finally {
      await Promise.all([...this.#uncommitted].map((nuid) => this.chunks.purge(nuid)));
    }
    await this.#writeWithoutChunks(writes.filter((write) => write.old && !hasChunks(write)));
    // The merge of a lost store can restore the chunks of an object whose deletion is in a later backup.
    const isLeftOver = (nuid: string): boolean => live.chunks.has(nuid) && !this.#referenceCounts.has(nuid);
    await this.#purgeUnused([...this.#formerNuids].filter(isLeftOver));
  }

  /** Removes those of the chunks that still have no object. */
  async #purgeUnused(nuids: readonly string[]): Promise<void> {
    const { api, info, signal } = this.#run;
    if (nuids.length === 0) return;
    // Read the store again: a concurrent run may have committed these chunks since the plan.
    const before = await api.streamInfo(info.config.name);
    const used = (await readLiveContents(api, before, { kind: "objects", signal })).usedNuids();
    // The read is consistent only if nothing was written meanwhile.
    if ((await api.streamInfo(info.config.name)).state.last_seq !== before.state.last_seq) return;
    for (const nuid of nuids) if (!used.has(nuid)) await this.chunks.purge(nuid);
  }

  /** Writes what has no chunks: deletions, links and empty objects. */
  #writeWithoutChunks(writes: readonly KeyWrite[]): Promise<void> {
    return this.#window.run(async () => {
      for (const write of writes) {
        const object = write.old
          ? { ...write.old.entry.object, nuid: newNuid() }
          : { ...write.live?.object, deleted: true, size: 0, chunks: 0, digest: "" };
        await this.#window.start(0, async () => this.#run.settle(write, await this.#writeMetadata(write, object)));
      }
    });
  }

  /** Reads the backup once for all of its objects. Their chunks may be interleaved. */
  async #upload(feed: MessageFeed, writes: readonly KeyWrite[]): Promise<void> {
    const waiting = Map.groupBy(writes, ({ old }) => old?.entry.object?.nuid);
    const uploads = new Map<KeyWrite, Upload>();
    await feed(async (messages) => {
      for (const { subject, payload } of messages) {
        const nuid = nuidOf(subject);
        if (nuid === undefined) continue;
        for (const write of waiting.get(nuid) ?? []) {
          const upload = uploads.get(write) ?? this.#begin(write);
          uploads.set(write, upload);
          await this.#sendChunk(upload, payload);
          if (upload.chunksSent < (upload.object.chunks ?? 0)) continue;
          uploads.delete(write);
          waiting.delete(nuid);
        }
      }
    });
    for (const write of [...waiting.values()].flat()) this.#run.settle(write, failedWrite("object chunks are missing"));
  }

  #begin(write: KeyWrite): Upload {
    const object = write.old?.entry.object ?? {};
    const nuid = newNuid();
    this.#uncommitted.add(nuid);
    return {
      write,
      object,
      nuid,
      hash: createHash("sha256"),
      chunksSent: 0,
      chunksSettled: 0,
      bytes: 0,
      failure: undefined,
    };
  }

  #sendChunk(upload: Upload, payload: Uint8Array): Promise<void> {
    upload.chunksSent++;
    upload.bytes += payload.length;
    upload.hash.update(payload);
    return this.#window.start(payload.length, async () => {
      // After a failure, the remaining chunks are counted but not published, so that the upload still ends.
      const refused =
        upload.failure ?? (await this.#run.writer.writeChunk(this.chunks.subjectOf(upload.nuid), payload));
      upload.failure ??= refused;
      if (++upload.chunksSettled === upload.object.chunks) await this.#commit(upload);
    });
  }

  async #commit(upload: Upload): Promise<void> {
    const { write, object, nuid } = upload;
    let notWritten = upload.failure ?? (await this.#verify(upload));
    // If the metadata write times out, it may still be stored. Its chunks must not be rolled back then.
    this.#uncommitted.delete(nuid);
    notWritten ??= await this.#writeMetadata(write, { ...object, nuid });
    if (notWritten) await this.chunks.purge(nuid);
    else if (object.nuid) this.#formerNuids.add(object.nuid);
    this.#run.settle(write, notWritten);
  }

  async #verify({ object, nuid, hash, bytes }: Upload): Promise<NotWritten> {
    const isIntact =
      bytes === object.size && (!object.digest || matchesDigest(object.digest, hash.digest("base64url")));
    if (!isIntact) return failedWrite("checksum mismatch in the backed-up object");
    const isStored = (await this.chunks.count(nuid)) === object.chunks;
    return isStored ? undefined : failedWrite("object chunks were removed during the restore");
  }

  async #writeMetadata({ planned, live, old }: KeyWrite, object: ObjectMeta): Promise<NotWritten> {
    const { info, writer } = this.#run;
    const replaced = this.#exclusiveNuid(live);
    const headers = conditionalHeaders(planned.revision, [
      ...(info.config.allow_rollup_hdrs ? [{ name: "Nats-Rollup", value: "sub" }] : []),
      ...(replaced ? [{ name: replacesHeader, value: replaced }] : []),
    ]);
    const payload = Buffer.from(JSON.stringify({ ...object, bucket: info.config.name.slice("OBJ_".length) }));
    const { tail } = live ?? (old as OldEntry).entry;
    const notWritten = await writer.writeEntry(tail, headers, payload);
    if (replaced && !notWritten) await this.chunks.purge(replaced);
    return notWritten;
  }

  /** The nuid of a live object, if its chunks can be purged without affecting another object. */
  #exclusiveNuid(entry: KeyWrite["live"]): string | undefined {
    const nuid = entry?.object?.nuid;
    // After a rename, the old name's delete marker still has the nuid that the new name uses.
    const isDeleted = entry?.fingerprint === undefined;
    if (!nuid || isDeleted) return undefined;
    return this.#referenceCounts.get(nuid) === 1 && isPlainNuid(nuid) ? nuid : undefined;
  }
}
