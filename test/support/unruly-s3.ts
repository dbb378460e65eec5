import { once } from "node:events";
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import { createServer as createSecureServer } from "node:https";
import type { AddressInfo } from "node:net";
import { AmazonBucket, type Answer, listedFacts, type S3Request, type Stored, s3Error } from "./amazon-bucket.ts";
import { useS3Credentials } from "./s3-credentials.ts";

export { type S3Request, s3Error };

/**
 * A fault for one request: a custom answer, or one of these.
 * - "busy": the server answers 503 and does nothing.
 * - "cut": the connection ends after half of the answer.
 * - "lost": the request is executed, but the connection ends without an answer.
 * - "twice": the request is executed twice, and the second answer is sent.
 */
export type S3Fault = "busy" | "cut" | "lost" | "twice" | Answer;

interface Certificate {
  readonly key: Buffer;
  readonly cert: Buffer;
}

/** An S3 server on loopback with one bucket in memory, that misbehaves as it is told to. */
export class UnrulyS3 implements AsyncDisposable {
  readonly bucket = "backups";
  /** Its versions, locks, storage classes and permissions. */
  readonly amazon = new AmazonBucket(() => this.clock());
  /** The newest version of each object that is not deleted. */
  readonly objects = this.amazon.objects;
  readonly requests: S3Request[] = [];
  /** Asked before each request; may take its time. */
  fault: (request: S3Request) => S3Fault | undefined | Promise<S3Fault | undefined> = () => undefined;
  /** So many of the last changes are not in lists yet. */
  listedLate = 0;
  /** A truncated list does not say where it goes on. */
  omitsTokens = false;
  /** It takes the bucket only from the host name. Tests reach such names through `startHttpProxy`. */
  isVirtualHosted = false;
  /** Its clock, of which S3 tells whole seconds. */
  clock: () => Date = () => new Date();
  /** Its answers carry the time of `clock`, and like Amazon it rejects a signature that is 15 minutes off. */
  checksTime = false;
  readonly #changes: string[] = [];
  readonly #listed = new Map<string, Stored>();
  readonly #server: Server;

  readonly #scheme: string;

  private constructor(tls: Certificate | undefined) {
    this.#scheme = tls ? "https" : "http";
    this.#server = tls ? createSecureServer(tls) : createServer();
    this.#server.on("request", (request, response) => {
      // A client that has gone away needs no answer.
      this.#handle(request, response).catch(() => response.destroy());
    });
  }

  static async start(tls?: Certificate): Promise<UnrulyS3> {
    useS3Credentials();
    const unruly = new UnrulyS3(tls);
    await once(unruly.#server.listen(0, "127.0.0.1"), "listening");
    return unruly;
  }

  get endpoint(): string {
    return `${this.#scheme}://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#server.closeAllConnections();
    await once(this.#server.close(), "close");
  }

  async #handle(message: IncomingMessage, response: ServerResponse): Promise<void> {
    const body = Buffer.concat(await message.toArray());
    const url = new URL(message.url ?? "", this.endpoint);
    const isInHost = this.isVirtualHosted && message.headers.host?.startsWith(`${this.bucket}.`);
    const path = (isInHost ? `/${this.bucket}` : "") + decodeURIComponent(url.pathname);
    const [, bucket, key = ""] = /^\/([^/]*)\/?(.*)$/.exec(path) ?? [];
    const request: S3Request = { method: message.method ?? "", key, query: url.searchParams, headers: message.headers };
    this.requests.push(request);
    if (this.isVirtualHosted && !isInHost) return send(response, s3Error(403, "SecondLevelDomainForbidden"));
    if (this.checksTime) {
      response.setHeader("date", this.clock().toUTCString());
      const signed = String(message.headers["x-amz-date"]).replace(/(....)(..)(..T..)(..)/, "$1-$2-$3:$4:");
      if (Math.abs(Date.parse(signed) - this.clock().getTime()) > 15 * 60_000)
        return send(response, s3Error(403, "RequestTimeTooSkewed"));
    }
    const fault = await this.fault(request);
    const answer = (): Answer => (bucket === this.bucket ? this.#answer(request, body) : s3Error(404, "NoSuchBucket"));
    if (fault === "busy") return send(response, s3Error(503, "SlowDown"));
    if (typeof fault === "object") return send(response, fault);
    if (fault === "twice") answer();
    const good = answer();
    if (fault === "lost") response.destroy();
    else send(response, good, fault === "cut");
  }

  #answer(request: S3Request, body: Buffer): Answer {
    const { method, key, query } = request;
    const refusal = this.amazon.refusal(request, body);
    if (refusal) return refusal;
    if (key === "" && query.has("list-type")) return this.#list(query);
    const answer = this.amazon.answer(request, body);
    if ((method === "PUT" || method === "DELETE") && answer.status < 300) this.#changed(key);
    return answer;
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
    const after = query.get("continuation-token") ?? query.get("start-after") ?? "";
    const keys = [...this.#listed.keys()].filter((key) => key.startsWith(query.get("prefix") ?? "") && key > after);
    const page = keys.sort().slice(0, Math.min(this.amazon.pageSize, Number(query.get("max-keys") ?? 1_000)));
    const contents = page.map((key) => {
      return `<Contents><Key>${key}</Key>${listedFacts(this.#listed.get(key) as Stored)}</Contents>`;
    });
    const more = keys.length > page.length;
    const next = more && !this.omitsTokens ? `<NextContinuationToken>${page.at(-1)}</NextContinuationToken>` : "";
    const xml = `<ListBucketResult><IsTruncated>${more}</IsTruncated>${next}${contents.join("")}</ListBucketResult>`;
    return { status: 200, headers: { "content-type": "application/xml" }, body: xml };
  }
}

function send(response: ServerResponse, { status, headers, body = "" }: Answer, cut = false): void {
  const bytes = Buffer.from(body);
  response.writeHead(status, { ...headers, ...(status === 204 ? {} : { "content-length": bytes.length }) });
  if (!cut) response.end(bytes);
  // The end comes after what was written has left.
  else response.write(bytes.subarray(0, bytes.length >> 1), () => response.destroy());
}
