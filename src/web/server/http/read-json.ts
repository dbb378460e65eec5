import type { IncomingMessage } from "node:http";
import { RelightError } from "../../../errors.ts";

/** The limit for request bodies. Valid requests are much smaller. */
const mostBytes = 64 * 1024;

/** The object that a request carries. Throws USAGE. */
export async function readJson(request: IncomingMessage): Promise<Readonly<Record<string, unknown>>> {
  const parts: Buffer[] = [];
  let bytes = 0;
  for await (const part of request as AsyncIterable<Buffer>) {
    bytes += part.length;
    if (bytes > mostBytes) throw new RelightError("USAGE", `a request may have ${mostBytes} bytes`);
    parts.push(part);
  }
  if (bytes === 0) return {};
  try {
    const content: unknown = JSON.parse(Buffer.concat(parts).toString());
    if (typeof content === "object" && content !== null) return content as Record<string, unknown>;
  } catch {
    // Said below.
  }
  throw new RelightError("USAGE", "the request is no JSON object");
}
