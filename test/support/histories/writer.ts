import { createHash, randomBytes } from "node:crypto";
import type { NatsConnection } from "@nats-io/nats-core";
import { jsRequest } from "../js-request.ts";
import { type HeaderFields, headerBlock } from "../publish.ts";
import { requestMs } from "./patiently.ts";

/** A message that was sent. It has no sequence if the server has not acknowledged it. */
export interface Written {
  readonly subject: string;
  /** Base64. */
  readonly data: string;
  seq?: number;
  /** When the acknowledgement came, in ms. */
  at?: number;
}

/** What an object store says of an object. */
export interface ObjectInfo {
  readonly name: string;
  readonly nuid: string;
  readonly chunks: number;
  readonly digest?: string;
  readonly deleted?: boolean;
}

export const objectInfoPrefix = "$O.b.M.";
export const chunkSubject = (nuid: string): string => `$O.b.C.${nuid}`;
export const digestOf = (chunks: readonly Uint8Array[]): string =>
  `SHA-256=${createHash("sha256").update(Buffer.concat(chunks)).digest("base64url")}=`;

/** Writes as the clients of NATS do, and keeps a log. No two payloads are the same. */
export class Writer {
  readonly log: Written[] = [];
  /** The messages of each atomic batch. */
  readonly batches: (readonly Written[])[] = [];
  readonly #nc: NatsConnection;
  readonly #stream: string;

  constructor(nc: NatsConnection, stream: string) {
    this.#nc = nc;
    this.#stream = stream;
  }

  async publish(subject: string, payload: Buffer, fields?: HeaderFields): Promise<void> {
    const written = this.#note(subject, payload);
    written.seq = await this.#request(subject, payload, fields);
    written.at = Date.now();
  }

  async publishBatch(messages: readonly (readonly [subject: string, size: number])[]): Promise<void> {
    const id = randomBytes(8).toString("hex");
    const batch: Written[] = [];
    this.batches.push(batch);
    for (const [index, [subject, size]] of messages.entries()) {
      const payload = randomBytes(size);
      batch.push(this.#note(subject, payload));
      const fields: HeaderFields = [
        ["Nats-Batch-Id", id],
        ["Nats-Batch-Sequence", String(index + 1)],
      ];
      if (index < messages.length - 1) {
        this.#nc.publish(subject, payload, { headers: headerBlock(fields) });
        continue;
      }
      const last = await this.#request(subject, payload, [...fields, ["Nats-Batch-Commit", "1"]]);
      for (const [at, written] of batch.entries()) [written.seq, written.at] = [last - index + at, Date.now()];
    }
  }

  /** Writes the chunks, then the description, and then purges the old chunks. Without sizes it deletes the object. */
  async putObject(name: string, sizes: readonly number[]): Promise<void> {
    const subject = objectInfoPrefix + Buffer.from(name).toString("base64url");
    const old = await this.#api<{ message: { data: string } }>("MSG.GET", { last_by_subj: subject }).then(
      ({ message }) => JSON.parse(Buffer.from(message.data, "base64").toString()) as ObjectInfo,
      () => undefined,
    );
    const nuid = randomBytes(11).toString("hex");
    const chunks = sizes.map((size) => randomBytes(size));
    await Promise.all(chunks.map((chunk) => this.publish(chunkSubject(nuid), chunk)));
    const content = chunks.length === 0 ? { deleted: true } : { digest: digestOf(chunks) };
    const size = sizes.reduce((sum, one) => sum + one, 0);
    const info = { name, bucket: "b", nuid, size, chunks: chunks.length, ...content };
    await this.publish(subject, Buffer.from(JSON.stringify(info)), [["Nats-Rollup", "sub"]]);
    if (old) await this.#api("PURGE", { filter: chunkSubject(old.nuid) });
  }

  #api<Answer>(verb: string, body: object): Promise<Answer> {
    return jsRequest<Answer>(this.#nc, `STREAM.${verb}.${this.#stream}`, body, { timeout: requestMs });
  }

  #note(subject: string, payload: Buffer): Written {
    const written = { subject, data: payload.toString("base64") };
    this.log.push(written);
    return written;
  }

  async #request(subject: string, payload: Buffer, fields?: HeaderFields): Promise<number> {
    const options = { timeout: requestMs, ...(fields && { headers: headerBlock(fields) }) };
    const ack = (await this.#nc.request(subject, payload, options)).json<{ seq: number; error?: object }>();
    if (ack.error) throw new Error(`publish to ${subject}: ${JSON.stringify(ack.error)}`);
    return ack.seq;
  }
}
