import type { IncomingMessage, ServerResponse } from "node:http";
import { pipeline } from "node:stream/promises";
import { promisify } from "node:util";
import { gzip } from "node:zlib";
import { RelightError } from "../../../errors.ts";
import { jsonIn } from "../../../formats/json/server-json.ts";

/** The page loads nothing from other hosts, and no other site can show or read it. */
const safeHeaders = {
  "content-security-policy":
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; font-src 'self'; connect-src 'self'; " +
    "base-uri 'none'; form-action 'self'; frame-ancestors 'none'",
  "x-content-type-options": "nosniff",
  "referrer-policy": "no-referrer",
  "cross-origin-opener-policy": "same-origin",
  "cross-origin-resource-policy": "same-origin",
  "cache-control": "no-store",
} as const;

export interface Answer {
  readonly status?: number;
  readonly type: string;
  readonly content: string | Uint8Array;
  readonly headers?: Readonly<Record<string, string>>;
}

/** Compression does not pay for smaller answers. */
const worthCompressing = 1024;

export async function respond(
  request: IncomingMessage,
  response: ServerResponse,
  { status = 200, type, content, headers = {} }: Answer,
): Promise<void> {
  const bytes = Buffer.from(content);
  const isSmaller = bytes.length > worthCompressing && /\bgzip\b/.test(String(request.headers["accept-encoding"]));
  // The quickest level: an overview of 10,000 streams has some megabytes.
  const sent = isSmaller ? await promisify(gzip)(bytes, { level: 1 }) : bytes;
  response.writeHead(status, {
    ...safeHeaders,
    ...headers,
    "content-type": type,
    "content-length": sent.length,
    ...(isSmaller ? { "content-encoding": "gzip" } : {}),
  });
  response.end(request.method === "HEAD" ? undefined : sent);
}

/** An answer that is a file, and no document. */
export class Download {
  readonly name: string;
  readonly content: AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

  constructor(name: string, content: Download["content"]) {
    this.name = name;
    this.content = content;
  }
}

/** No browser shows it, whatever it holds. If its content throws, the answer breaks off, so that nobody keeps a part. */
export async function sendDownload(response: ServerResponse, { name, content }: Download): Promise<void> {
  const encoded = encodeURIComponent(name.toWellFormed()).replace(
    /['()*]/g,
    (sign) => `%${sign.charCodeAt(0).toString(16)}`,
  );
  response.writeHead(200, {
    ...safeHeaders,
    "content-type": "application/octet-stream",
    "content-disposition": `attachment; filename*=UTF-8''${encoded}`,
  });
  await pipeline(content, response);
}

/** Begins an answer that goes on for long. */
export function beginEvents(response: ServerResponse): void {
  response.writeHead(200, { ...safeHeaders, "content-type": "text/event-stream", "x-accel-buffering": "no" });
  response.flushHeaders();
}

/** The limit for request bodies. Valid requests are much smaller. */
const maxBytes = 64 * 1024;

/** The object that a request carries. Throws USAGE. */
export async function readJson(request: IncomingMessage): Promise<Readonly<Record<string, unknown>>> {
  const parts: Buffer[] = [];
  let bytes = 0;
  for await (const part of request as AsyncIterable<Buffer>) {
    bytes += part.length;
    if (bytes > maxBytes) throw new RelightError("USAGE", `the request body exceeds the limit of ${maxBytes} bytes`);
    parts.push(part);
  }
  if (bytes === 0) return {};
  const content = jsonIn<unknown>(Buffer.concat(parts).toString());
  if (typeof content === "object" && content !== null) return content as Record<string, unknown>;
  throw new RelightError("USAGE", "the request body must be a JSON object");
}
