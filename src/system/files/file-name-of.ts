import { createHash } from "node:crypto";

/** File systems allow 255 bytes, and the name of a temporary directory adds up to 52 to that of its target. */
const usualMaxBytes = 203;

/**
 * The name of a stream as the name of a file or directory. It stays as it is, unless it is too long or holds NUL. Then
 * it is cut, and ends with a hash after a dot, which no stream's name has. Pure.
 */
export function fileNameOf(stream: string, maxBytes = usualMaxBytes): string {
  return Buffer.byteLength(stream) <= maxBytes && !stream.includes("\0") ? stream : markedName(stream);
}

/** The beginning of `shown`, a dot, and a hash of the stream's name. Pure. */
export function markedName(stream: string, shown = stream): string {
  const hash = createHash("sha256").update(stream).digest("hex").slice(0, 16);
  // A character has up to 4 bytes.
  const begin = [...shown.replaceAll("\0", "_")].slice(0, 32).join("");
  return `${begin}.${hash}`;
}
