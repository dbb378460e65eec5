import { createHash } from "node:crypto";

/** File systems allow 255 bytes, and the name of a temporary directory adds up to 52 to that of its target. */
const usualMaxBytes = 203;

/**
 * The name of a stream as the name of a file or directory. It stays as it is, unless it is too long or holds NUL. Then
 * it is cut, and ends with a hash after a dot, which no stream's name has. Pure.
 */
export function fileNameOf(stream: string, maxBytes = usualMaxBytes): string {
  if (Buffer.byteLength(stream) <= maxBytes && !stream.includes("\0")) return stream;
  const hash = createHash("sha256").update(stream).digest("hex").slice(0, 16);
  // A character has up to 4 bytes.
  const begin = [...stream.replaceAll("\0", "_")].slice(0, 32).join("");
  return `${begin}.${hash}`;
}
