import assert from "node:assert/strict";
import { createHash, randomUUID } from "node:crypto";
import { headers, type NatsConnection } from "@nats-io/nats-core";
import { JsApiError, jsRequest } from "./js-request.ts";
import { createStream, purgeStream } from "./stream-setup.ts";

type Fields = Readonly<Record<string, string>>;
type Settings = Readonly<Record<string, unknown>>;

export interface RawEntry {
  readonly sequence: number;
  readonly headers: string;
  readonly data: Buffer;
}

const noMessageFound = 10037;

/** What buckets and object stores share. It uses raw requests, and no code of Relight. */
class RawStream {
  readonly nc: NatsConnection;
  readonly stream: string;

  constructor(nc: NatsConnection, stream: string) {
    this.nc = nc;
    this.stream = stream;
  }

  /** The number of messages of each subject. */
  async subjects(filter = ">"): Promise<Readonly<Record<string, number>>> {
    type Info = { readonly state: { readonly subjects?: Record<string, number> } };
    return (
      (await jsRequest<Info>(this.nc, `STREAM.INFO.${this.stream}`, { subjects_filter: filter })).state.subjects ?? {}
    );
  }

  async lastSequence(): Promise<number> {
    return (await jsRequest<{ state: { last_seq: number } }>(this.nc, `STREAM.INFO.${this.stream}`)).state.last_seq;
  }

  async update(settings: Settings): Promise<void> {
    const { config } = await jsRequest<{ config: object }>(this.nc, `STREAM.INFO.${this.stream}`);
    await jsRequest(this.nc, `STREAM.UPDATE.${this.stream}`, { ...config, ...settings });
  }

  async publish(subject: string, payload: string | Uint8Array, fields: Fields = {}): Promise<number> {
    const block = headers();
    for (const [name, value] of Object.entries(fields)) block.set(name, value);
    const options = { timeout: 20_000, ...(Object.keys(fields).length > 0 ? { headers: block } : {}) };
    const ack = (await this.nc.request(subject, payload, options)).json<{ seq: number; error?: object }>();
    assert.equal(ack.error, undefined);
    return ack.seq;
  }

  protected async find(query: object): Promise<RawEntry | undefined> {
    type Answer = { readonly message: { readonly seq: number; readonly hdrs?: string; readonly data?: string } };
    try {
      const {
        seq,
        hdrs = "",
        data = "",
      } = (await jsRequest<Answer>(this.nc, `STREAM.MSG.GET.${this.stream}`, query)).message;
      return { sequence: seq, headers: Buffer.from(hdrs, "base64").toString(), data: Buffer.from(data, "base64") };
    } catch (error) {
      if (error instanceof JsApiError && error.errCode === noMessageFound) return undefined;
      throw error;
    }
  }
}

/** A KV bucket, as the clients of NATS use it. */
export class RawBucket extends RawStream {
  readonly prefix = `$KV.${this.stream.slice(3)}.`;

  static async create(nc: NatsConnection, bucket: string, settings: Settings = {}): Promise<RawBucket> {
    const usual = { max_msgs_per_subject: 1, discard: "new", allow_rollup_hdrs: true, deny_delete: true };
    await createStream(nc, { name: `KV_${bucket}`, subjects: [`$KV.${bucket}.>`], ...usual, ...settings });
    return new RawBucket(nc, `KV_${bucket}`);
  }

  put(key: string, value: string | Uint8Array, fields?: Fields): Promise<number> {
    return this.publish(this.prefix + key, value, fields);
  }

  async putAll(values: Fields): Promise<void> {
    await Promise.all(Object.entries(values).map(([key, value]) => this.put(key, value)));
  }

  delete(key: string): Promise<number> {
    return this.put(key, "", { "KV-Operation": "DEL" });
  }

  purge(key: string): Promise<number> {
    return this.put(key, "", { "KV-Operation": "PURGE", "Nats-Rollup": "sub" });
  }

  entry(key: string): Promise<RawEntry | undefined> {
    return this.find({ last_by_subj: this.prefix + key });
  }

  /** The keys that have a value. */
  async values(): Promise<Fields> {
    const values: Record<string, string> = {};
    const subjects = Object.keys(await this.subjects()).values();
    const read = async (): Promise<void> => {
      for (const subject of subjects) {
        const entry = await this.find({ last_by_subj: subject });
        if (!entry || /KV-Operation|Nats-Marker-Reason/.test(entry.headers)) continue;
        values[subject.slice(this.prefix.length)] = entry.data.toString();
      }
    };
    await Promise.all(Array.from({ length: 100 }, read));
    return values;
  }
}

export interface RawDescription {
  readonly name: string;
  readonly nuid: string;
  readonly chunks: number;
  readonly digest?: string;
  readonly deleted?: boolean;
  readonly options?: { readonly link?: { readonly name: string } };
  readonly [field: string]: unknown;
}

const padded = (bytes: Buffer): string => bytes.toString("base64").replaceAll("+", "-").replaceAll("/", "_");
const digestOf = (content: Uint8Array): string => `SHA-256=${padded(createHash("sha256").update(content).digest())}`;

/** An object store, as the clients of NATS use it. */
export class RawObjectStore extends RawStream {
  readonly bucket = this.stream.slice(4);

  static async create(nc: NatsConnection, bucket: string, settings: Settings = {}): Promise<RawObjectStore> {
    const subjects = [`$O.${bucket}.C.>`, `$O.${bucket}.M.>`];
    await createStream(nc, { name: `OBJ_${bucket}`, subjects, discard: "new", allow_rollup_hdrs: true, ...settings });
    return new RawObjectStore(nc, `OBJ_${bucket}`);
  }

  async put(name: string, text: string | Buffer, { chunkBytes = 4, ...more }: Settings = {}): Promise<void> {
    const content = Buffer.from(text);
    const nuid = randomUUID();
    const size = Number(chunkBytes);
    const chunks = Math.ceil(content.length / size);
    for (let at = 0; at < content.length; at += size)
      await this.publish(this.chunksOf(nuid), content.subarray(at, at + size));
    await this.describe({ name, nuid, size: content.length, chunks, digest: digestOf(content), ...more });
  }

  link(name: string, to: string): Promise<void> {
    const link = { bucket: this.bucket, name: to };
    return this.describe({ name, nuid: randomUUID(), size: 0, chunks: 0, options: { link } });
  }

  async delete(name: string): Promise<void> {
    const before = (await this.description(name)) ?? assert.fail(`no object ${name}`);
    await this.describe({ ...before, deleted: true, size: 0, chunks: 0, digest: "" });
  }

  /** The same name makes it an update. nats.go sends a rollup, and nats.js does not. */
  async rename(name: string, to: string, { rollsUp = true } = {}): Promise<void> {
    const before = (await this.description(name)) ?? assert.fail(`no object ${name}`);
    await this.publish(
      this.#subjectOf(to),
      JSON.stringify({ ...before, name: to }),
      rollsUp ? { "Nats-Rollup": "sub" } : {},
    );
    if (to !== name) await purgeStream(this.nc, this.stream, { filter: this.#subjectOf(name) });
  }

  chunksOf(nuid: string): string {
    return `$O.${this.bucket}.C.${nuid}`;
  }

  async description(name: string): Promise<RawDescription | undefined> {
    const entry = await this.find({ last_by_subj: this.#subjectOf(name) });
    return entry && JSON.parse(entry.data.toString());
  }

  /** Writes a description, and purges the chunks that it replaces. */
  async describe(description: RawDescription): Promise<void> {
    const before = await this.description(description.name);
    const payload = JSON.stringify({ bucket: this.bucket, mtime: "0001-01-01T00:00:00Z", ...description });
    await this.publish(this.#subjectOf(description.name), payload, { "Nats-Rollup": "sub" });
    const isKept = before?.nuid === description.nuid && !description.deleted;
    if (before && !isKept) await purgeStream(this.nc, this.stream, { filter: this.chunksOf(before.nuid) });
  }

  /** The content of each object, after a check of its digest, or "-> target" for a link. */
  async contents(): Promise<Fields> {
    const contents: Record<string, string> = {};
    for (const { name, nuid, digest, options } of await this.#present()) {
      const parts: Buffer[] = [];
      const next = (seq: number): Promise<RawEntry | undefined> =>
        this.find({ seq, next_by_subj: this.chunksOf(nuid) });
      for (let chunk = await next(1); chunk; chunk = await next(chunk.sequence + 1)) parts.push(chunk.data);
      if (!options?.link) assert.equal(digestOf(Buffer.concat(parts)), digest, `the digest of ${name}`);
      contents[name] = options?.link ? `-> ${options.link.name}` : Buffer.concat(parts).toString();
    }
    return contents;
  }

  /** The subjects of chunks that belong to no object. */
  async orphans(): Promise<readonly string[]> {
    const used = new Set((await this.#present()).map(({ nuid }) => this.chunksOf(nuid)));
    return Object.keys(await this.subjects(this.chunksOf(">"))).filter((subject) => !used.has(subject));
  }

  async #present(): Promise<readonly RawDescription[]> {
    const subjects = Object.keys(await this.subjects(`$O.${this.bucket}.M.>`));
    const entries = await Promise.all(subjects.map((subject) => this.find({ last_by_subj: subject })));
    return entries.map((entry) => JSON.parse(String(entry?.data)) as RawDescription).filter(({ deleted }) => !deleted);
  }

  #subjectOf(name: string): string {
    return `$O.${this.bucket}.M.${padded(Buffer.from(name))}`;
  }
}
