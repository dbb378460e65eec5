import { randomBytes } from "node:crypto";
import { Readable } from "node:stream";
import type { BucketMetadata, FileMetadata } from "@google-cloud/storage";
import type { BucketRules } from "../bucket-rules.ts";
import { brokenConnection, foreignAnswer } from "../remote/network-failure.ts";
import {
  type Download,
  type ListedObject,
  type Lock,
  type LockRule,
  type ObjectKey,
  type Page,
  type PageQuery,
  RemoteFailure,
  type RemoteLocks,
  type RemoteService,
  type Upload,
  type Versioning,
} from "../remote/remote-service.ts";
import type { ByteRange } from "../store.ts";
import type { GcsClient } from "./gcs-client.ts";
import { gcsFailure } from "./gcs-errors.ts";
import { parseBucketRules } from "./gcs-rules.ts";

interface Listing {
  readonly kind?: string;
  readonly items?: readonly FileMetadata[];
  readonly nextPageToken?: string;
}

/** Without this, a listing has many more fields. */
const listedFields =
  "kind,nextPageToken,items(name,generation,size,md5Hash,timeCreated,timeDeleted,retention,retentionExpirationTime)";

const lockHint =
  "Grant storage.buckets.get, storage.objects.update and storage.objects.setRetention on the bucket to this account.";

/** A bucket of Google Cloud Storage. Objects of every storage class can be read at once, so nothing is archived. */
export class GcsService implements RemoteService {
  readonly locks: RemoteLocks = {
    rule: (_spareKey, signal) => this.#lockRule(signal),
    ruleHint: lockHint,
    set: (object, lock, signal) => this.#lock(object, lock, signal),
    setHint: lockHint,
  };
  readonly #client: GcsClient;
  readonly #path: string;

  constructor(client: GcsClient, bucket: string) {
    this.#client = client;
    this.#path = `/storage/v1/b/${bucket}`;
  }

  async list({ prefix, from, token, size, withVersions }: PageQuery, signal: AbortSignal): Promise<Page> {
    const queryParameters = {
      prefix,
      startOffset: from,
      pageToken: token,
      maxResults: size,
      versions: withVersions,
      fields: listedFields,
    };
    const { data, headers } = await this.#client
      .request<Listing | undefined>(`${this.#path}/o`, { queryParameters, signal })
      .catch(this.#noBucket);
    if (data?.kind !== "storage#objects") throw foreignAnswer(this.#client.server);
    return {
      objects: (data.items ?? []).map(listed),
      next: data.nextPageToken,
      date: new Date(headers.get("date") ?? ""),
      inOrder: (versions) => versions.toSorted((a, b) => Number(a.version) - Number(b.version)),
    };
  }

  async read({ key, version }: ObjectKey, range: ByteRange | undefined, signal: AbortSignal): Promise<Download> {
    const headers = range ? { Range: `bytes=${range.offset}-${range.offset + range.length - 1}` } : {};
    const queryParameters = { alt: "media", generation: version } as const;
    const answer = await this.#client
      .request<Readable>(this.#objectPath(key), { queryParameters, headers, responseType: "stream", signal })
      .catch(async (error: unknown) => {
        if (!this.#isNotFound(error)) throw error;
        // A missing object counts as damage. A 404 may as well mean the bucket, or come from another server.
        await this.list({ prefix: key, size: 1 }, signal);
        throw error;
      });
    const generation = answer.headers.get("x-goog-generation");
    if (generation === null) {
      // The attempt is aborted, and the unread body then reports that.
      answer.data.on("error", () => {});
      throw foreignAnswer(this.#client.server);
    }
    return { body: this.#whole(answer.data, answer.headers), isRange: answer.status === 206, version: generation };
  }

  async create(key: string, { content, body, md5 }: Upload, signal: AbortSignal): Promise<void> {
    // Only an upload in two parts has a place for the hash.
    const boundary = randomBytes(16).toString("hex");
    const part = (type: string): string => `--${boundary}\r\nContent-Type: ${type}\r\n\r\n`;
    const metadata = JSON.stringify({ name: key, md5Hash: md5.toString("base64") });
    const head = Buffer.from(`${part("application/json")}${metadata}\r\n${part("application/octet-stream")}`);
    const tail = Buffer.from(`\r\n--${boundary}--\r\n`);
    async function* parts(): AsyncGenerator<Uint8Array> {
      yield head;
      yield* body();
      yield tail;
    }
    const { data } = await this.#client
      .request<FileMetadata | undefined>(`/upload${this.#path}/o`, {
        method: "POST",
        queryParameters: { uploadType: "multipart", name: key, ifGenerationMatch: 0 },
        headers: {
          "Content-Type": `multipart/related; boundary=${boundary}`,
          "Content-Length": String(head.length + content.length + tail.length),
        },
        data: Readable.from(parts(), { objectMode: false }),
        signal,
      })
      .catch(this.#noBucket);
    if (data?.generation === undefined) throw foreignAnswer(this.#client.server);
  }

  async delete(key: string, signal: AbortSignal): Promise<void> {
    await this.#client.request(this.#objectPath(key), { method: "DELETE", signal });
  }

  async versioning(_prefix: string, signal: AbortSignal): Promise<Versioning> {
    try {
      return (await this.#settings(signal)).versioning?.enabled === true ? "on" : "off";
    } catch (error) {
      // The usual roles do not show a bucket's settings.
      if (this.failureOf(error).reason === "permission") return "on";
      throw error;
    }
  }

  async rules(prefix: string, signal: AbortSignal): Promise<BucketRules> {
    const known = { maker: "Google Cloud Storage", prefix };
    try {
      const settings = await this.#settings(signal);
      return { ...known, keepsVersions: settings.versioning?.enabled === true, rules: parseBucketRules(settings) };
    } catch (error) {
      if (this.failureOf(error).reason !== "permission") throw error;
      const { objects } = await this.list(
        { prefix: `${prefix}snapshots/pending-`, size: 100, withVersions: true },
        signal,
      );
      const keepsVersions = objects.some(({ ended }) => ended !== undefined);
      return { ...known, keepsVersions, rules: [], hiddenBecause: "the storage.buckets.get permission is required" };
    }
  }

  /** The bucket's retention policy counts from an object's creation. Only an object's own retention can be extended. */
  async #lockRule(signal: AbortSignal): Promise<LockRule | undefined> {
    const data = await this.#settings(signal);
    const seconds = Number(data.retentionPolicy?.retentionPeriod ?? 0);
    if (seconds === 0) return undefined;
    if (data.objectRetention?.mode !== "Enabled") {
      return { instead: "Enable object retention on the bucket so that locks can be extended per object." };
    }
    return { ms: 1000 * seconds, isFinal: data.retentionPolicy?.isLocked === true };
  }

  async #lock({ key, version }: ObjectKey, { until, isFinal }: Lock, signal: AbortSignal): Promise<void> {
    const retention = { mode: isFinal ? "Locked" : "Unlocked", retainUntilTime: until.toISOString() };
    const body = JSON.stringify({ retention });
    await this.#client.request(this.#objectPath(key), {
      method: "PATCH",
      queryParameters: { generation: version },
      body,
      signal,
    });
  }

  failureOf(error: unknown): RemoteFailure {
    return error instanceof RemoteFailure ? error : gcsFailure(error, this.#client.server);
  }

  async #settings(signal: AbortSignal): Promise<BucketMetadata> {
    return (await this.#client.request<BucketMetadata>(this.#path, { signal }).catch(this.#noBucket)).data;
  }

  #objectPath(key: string): string {
    return `${this.#path}/o/${encodeURIComponent(key)}`;
  }

  #isNotFound(error: unknown): boolean {
    return this.failureOf(error).reason === "missing";
  }

  readonly #noBucket = (error: unknown): never => {
    if (!this.#isNotFound(error)) throw error;
    const { origin, setting } = this.#client.server;
    const hint = `Check the bucket name, or create the bucket. If the bucket is on another endpoint, update ${setting}.`;
    throw new RemoteFailure("no bucket", `bucket not found at ${origin}`, hint);
  };

  /** The client does not report every body that ends early. */
  async *#whole(body: Readable, headers: Headers): AsyncGenerator<Uint8Array> {
    let bytes = 0;
    for await (const part of body as AsyncIterable<Uint8Array>) {
      bytes += part.length;
      yield part;
    }
    if (bytes < Number(headers.get("content-length"))) throw brokenConnection(this.#client.server);
  }
}

function listed(item: FileMetadata): ListedObject {
  const until = item.retention?.retainUntilTime ?? item.retentionExpirationTime;
  return {
    key: item.name ?? "",
    version: String(item.generation),
    bytes: Number(item.size ?? 0),
    tag: item.md5Hash,
    modified: new Date(item.timeCreated ?? 0),
    lock: until
      ? { until: new Date(until), isFinal: item.retention ? item.retention.mode === "Locked" : undefined }
      : undefined,
    ended: item.timeDeleted ? new Date(item.timeDeleted) : undefined,
  };
}
