import { createHash } from "node:crypto";
import { once } from "node:events";
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { useS3Credentials } from "./s3-credentials.ts";

export interface S3Request {
  readonly method: string;
  /** Of the object; empty for a list. */
  readonly key: string;
  readonly headers: IncomingMessage["headers"];
}

interface Answer {
  readonly status: number;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array | string;
}

/**
 * A fault for one request: a custom answer, or one of these.
 * - "busy": the server answers 503 and does nothing.
 * - "cut": the connection ends after half of the answer.
 * - "lost": the request is executed, but the connection ends without an answer.
 * - "twice": the request is executed twice, and the second answer is sent.
 */
export type S3Fault = "busy" | "cut" | "lost" | "twice" | Answer;

interface Stored {
  readonly bytes: Buffer;
  readonly modified: Date;
}

const keysInPage = 20;

export const s3Error = (status: number, code: string, more = ""): Answer => ({
  status,
  headers: { "content-type": "application/xml" },
  body: `<?xml version="1.0" encoding="UTF-8"?><Error><Code>${code}</Code><Message>${code} it is</Message>${more}</Error>`,
});

/** An S3 server on loopback with one bucket in memory, that misbehaves as it is told to. */
export class UnrulyS3 implements AsyncDisposable {
  readonly bucket = "backups";
  readonly objects = new Map<string, Stored>();
  readonly requests: S3Request[] = [];
  /** Asked before each request; may take its time. */
  fault: (request: S3Request) => S3Fault | undefined | Promise<S3Fault | undefined> = () => undefined;
  /** So many of the last changes are not in lists yet. */
  listedLate = 0;
  /** Its clock, of which S3 tells whole seconds. */
  clock: () => Date = () => new Date();
  readonly #changes: string[] = [];
  readonly #listed = new Map<string, Stored>();
  readonly #server: Server;

  private constructor() {
    this.#server = createServer((request, response) => {
      // A client that has gone away needs no answer.
      this.#handle(request, response).catch(() => response.destroy());
    });
  }

  static async start(): Promise<UnrulyS3> {
    useS3Credentials();
    const unruly = new UnrulyS3();
    await once(unruly.#server.listen(0, "127.0.0.1"), "listening");
    return unruly;
  }

  get endpoint(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#server.closeAllConnections();
    await once(this.#server.close(), "close");
  }

  async #handle(message: IncomingMessage, response: ServerResponse): Promise<void> {
    const body = Buffer.concat(await message.toArray());
    const url = new URL(message.url ?? "", this.endpoint);
    const [, bucket, key = ""] = /^\/([^/]*)\/?(.*)$/.exec(decodeURIComponent(url.pathname)) ?? [];
    const request: S3Request = { method: message.method ?? "", key, headers: message.headers };
    this.requests.push(request);
    const fault = await this.fault(request);
    const answer = (): Answer =>
      bucket === this.bucket ? this.#answer(request, url.searchParams, body) : s3Error(404, "NoSuchBucket");
    if (fault === "busy") return send(response, s3Error(503, "SlowDown"));
    if (typeof fault === "object") return send(response, fault);
    if (fault === "twice") answer();
    const good = answer();
    if (fault === "lost") response.destroy();
    else send(response, good, fault === "cut");
  }

  #answer(request: S3Request, query: URLSearchParams, body: Buffer): Answer {
    const { method, key, headers } = request;
    if (key === "") return this.#list(query);
    const found = this.objects.get(key);
    if (method === "PUT") {
      if (found && headers["if-none-match"] === "*") return s3Error(412, "PreconditionFailed");
      this.objects.set(key, { bytes: body, modified: this.clock() });
      this.#changed(key);
      return { status: 200, headers: { etag: etagOf(body) } };
    }
    if (method === "DELETE") {
      this.objects.delete(key);
      this.#changed(key);
      return { status: 204 };
    }
    if (!found) return method === "HEAD" ? { status: 404 } : s3Error(404, "NoSuchKey");
    const about = { etag: etagOf(found.bytes), "last-modified": found.modified.toUTCString() };
    const [, from, to] = /^bytes=(\d+)-(\d+)$/.exec(headers.range ?? "") ?? [];
    if (from === undefined) return { status: 200, headers: about, body: found.bytes };
    if (Number(from) >= found.bytes.length) return s3Error(416, "InvalidRange");
    const part = found.bytes.subarray(Number(from), Number(to) + 1);
    const range = `bytes ${from}-${Number(from) + part.length - 1}/${found.bytes.length}`;
    return { status: 206, headers: { ...about, "content-range": range }, body: part };
  }

  #changed(key: string): void {
    this.#changes.push(key);
    for (const one of this.#changes.splice(0, this.#changes.length - this.listedLate)) {
      const object = this.objects.get(one);
      if (object) this.#listed.set(one, object);
      else this.#listed.delete(one);
    }
  }

  #list(query: URLSearchParams): Answer {
    const after = query.get("continuation-token") ?? "";
    const keys = [...this.#listed.keys()].filter((key) => key.startsWith(query.get("prefix") ?? "") && key > after);
    const page = keys.sort().slice(0, keysInPage);
    const contents = page.map((key) => {
      const { bytes, modified } = this.#listed.get(key) as Stored;
      const facts = `<Size>${bytes.length}</Size><LastModified>${modified.toISOString()}</LastModified>`;
      return `<Contents><Key>${key}</Key>${facts}</Contents>`;
    });
    const more = keys.length > page.length;
    const next = more ? `<NextContinuationToken>${page.at(-1)}</NextContinuationToken>` : "";
    const xml = `<ListBucketResult><IsTruncated>${more}</IsTruncated>${next}${contents.join("")}</ListBucketResult>`;
    return { status: 200, headers: { "content-type": "application/xml" }, body: xml };
  }
}

/** Hashing a whole pack for each request of a range would distort the benchmarks. */
const etags = new WeakMap<Uint8Array, string>();

function etagOf(bytes: Uint8Array): string {
  const etag = etags.get(bytes) ?? `"${createHash("md5").update(bytes).digest("hex")}"`;
  etags.set(bytes, etag);
  return etag;
}

function send(response: ServerResponse, { status, headers, body = "" }: Answer, cut = false): void {
  const bytes = Buffer.from(body);
  response.writeHead(status, { ...headers, ...(status === 204 ? {} : { "content-length": bytes.length }) });
  if (!cut) response.end(bytes);
  // The end comes after what was written has left.
  else response.write(bytes.subarray(0, bytes.length >> 1), () => response.destroy());
}
